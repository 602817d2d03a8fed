// Computes where everything in a sequence diagram goes; `sequence-diagram.ts` draws it. Each node
// has a vertical *lifeline*, and each step a row. The layout proceeds from top to bottom, and adds
// a message's arrow when it reaches the step that delivers or loses the message.

import type { DiagramStep } from './model.ts';

/** The positions of all elements in a sequence diagram, in pixels. */
export interface DiagramLayout {
  readonly width: number;
  readonly height: number;
  readonly lifelines: readonly { readonly name: string; readonly x: number }[];
  /** The rows of the diagram, one for each step. */
  readonly rows: readonly { readonly y: number; readonly label: string }[];
  /** The intervals during which a node was down. */
  readonly gaps: readonly { readonly x: number; readonly from: number; readonly to: number }[];
  readonly arrows: readonly Arrow[];
  readonly marks: readonly DiagramMark[];
  readonly labels: readonly Label[];
}

/**
 * A message arrow. An `in-flight` message has not been delivered yet, so its arrow stops short of
 * the receiver's lifeline.
 */
export interface Arrow {
  readonly kind: 'delivered' | 'lost' | 'in-flight';
  readonly fromX: number;
  readonly fromY: number;
  readonly toX: number;
  readonly toY: number;
  readonly label: string;
}

export interface DiagramMark {
  readonly kind: 'dot' | 'cross';
  readonly x: number;
  readonly y: number;
}

export interface Label {
  readonly kind: 'label' | 'note';
  readonly x: number;
  readonly y: number;
  readonly anchor: 'start' | 'end';
  readonly text: string;
  readonly width: number;
}

/** The height of the area above the lifelines, in pixels. */
export const headerHeight = 34;

/** The imaginary row before the first step, where the lifelines begin. */
const topRow = -1;

// Distances are in pixels.
const firstX = 64;
const lifelineGap = 130;
const rightMargin = 56;
const rowHeight = 32;
const noteHeight = 22;
/** The width of the step-number column, in pixels. */
const numbersWidth = 26;
/** The space between a lifeline and its label, and between a label and the diagram's edge. */
const labelGap = 14;
const labelMargin = 8;
/** The distance from the middle of a line of text down to its baseline. */
const baselineOffset = 4;
/**
 * The vertical offset of a label that has to share a side of its lifeline with arrows. An event's
 * label moves above the outgoing arrows, and a message's label below the incoming arrow.
 */
const labelShifts = { event: -9, message: 12 };
/**
 * The shape of an undelivered message's arrow. It is `width` wide and descends by `drop`. Each
 * further arrow from the same step descends by `spread` more.
 */
const inFlightArrow = { width: 36, drop: 8, spread: 6 };
/** How far a lost message ends before its receiver, as a fraction of the gap between lifelines. */
const lostShortfall = 0.3;
/** The width of a character, as a fraction of the font size. */
const characterWidth = 0.525;

/**
 * A diagram's dimensions, in pixels, for pages that show the step labels in a separate column
 * beside the diagram.
 */
export interface CompactDimensions {
  readonly firstX: number;
  readonly lifelineGap: number;
  readonly rowHeights: readonly number[];
}

/**
 * Lays out a sequence diagram. Each step's label is placed next to its event. If `compact` is
 * provided, the labels are omitted because the page renders them beside the diagram.
 */
export function layoutDiagram(
  lifelines: readonly string[],
  steps: readonly DiagramStep[],
  compact: CompactDimensions | null = null,
): DiagramLayout {
  const layout = new Layout(lifelines, compact);
  for (const step of steps) {
    layout.add(step);
  }
  return layout.finish();
}

/** Returns a conservative (high) estimate of the width of `text`, in pixels. */
export function textWidth(text: string, size = 12): number {
  return Math.ceil(text.length * size * characterWidth);
}

interface SentMessage {
  readonly id: number;
  readonly from: number;
  readonly to: number;
  readonly label: string;
  readonly y: number;
  /** The zero-based position of this message among those sent in the same step. */
  readonly index: number;
  hasArrow: boolean;
}

class Layout {
  readonly #names: readonly string[];
  readonly #rows: { y: number; label: string }[] = [];
  readonly #gaps: { x: number; from: number; to: number }[] = [];
  readonly #arrows: Arrow[] = [];
  readonly #marks: DiagramMark[] = [];
  readonly #labels: Label[] = [];
  readonly #sent: SentMessage[] = [];
  /** For each lifeline that is down, the vertical position of its crash. */
  readonly #downSince = new Map<number, number>();
  readonly #compact: CompactDimensions | null;
  #width: number;
  /** The vertical position of the next row. */
  #y = headerHeight + 20;

  constructor(names: readonly string[], compact: CompactDimensions | null) {
    this.#names = names;
    this.#compact = compact;
    this.#width = this.#x(names.length - 1) + (compact === null ? rightMargin : compact.lifelineGap / 2);
  }

  /**
   * Adds the row of a step that happens on `lifeline` and also affects the lifelines `others`.
   * `message` is the message that the step delivers or loses, and `sent` has those that it sends.
   */
  add({ lifeline, others = [], kind, label, message, sent, notes }: DiagramStep): void {
    const y = this.#y;
    this.#rows.push({ y, label });

    if (message !== null) {
      this.#addArrow(message, lifeline, kind === 'drop' ? 'lost' : 'delivered', label);
    } else {
      for (const index of [lifeline, ...others]) {
        this.#marks.push({ kind: kind === 'crash' ? 'cross' : 'dot', x: this.#x(index), y });
      }
      // Place the step's label on the side of the lifeline with fewer outgoing arrows.
      const rightwardCount = sent.filter(({ to }) => to > lifeline).length;
      const side = rightwardCount > sent.length / 2 ? 'left' : 'right';
      this.#placeLabel(lifeline, side, label, labelShifts.event);
    }

    for (const index of [lifeline, ...others]) {
      if (kind === 'crash') {
        this.#downSince.set(index, y);
      }
      if (kind === 'recover') {
        this.#endDowntime(index, y);
      }
    }
    for (const [index, { id, to, label: text }] of sent.entries()) {
      this.#sent.push({ id, from: lifeline, to, label: text, y, index, hasArrow: false });
    }

    if (this.#compact !== null) {
      this.#y += this.#compact.rowHeights[this.#rows.length - 1] ?? rowHeight;
      return;
    }
    this.#y += rowHeight;
    for (const note of notes) {
      this.#addRightLabel('note', lifeline, this.#y - rowHeight + noteHeight + baselineOffset, note);
      this.#y += noteHeight;
    }
  }

  finish(): DiagramLayout {
    const bottom = this.#y;
    for (const lifeline of [...this.#downSince.keys()]) {
      this.#endDowntime(lifeline, bottom);
    }
    for (const sent of this.#sent) {
      if (!sent.hasArrow) {
        this.#addInFlightArrow(sent);
      }
    }

    return {
      width: Math.ceil(this.#width),
      height: bottom,
      lifelines: this.#names.map((name, index) => ({ name, x: this.#x(index) })),
      rows: this.#rows,
      gaps: this.#gaps,
      arrows: this.#arrows,
      marks: this.#marks,
      labels: this.#labels,
    };
  }

  /**
   * Draws the arrow for a delivered or lost message. If several identical messages were sent, the
   * arrow starts at the earliest one that has no arrow yet. If all have one, the network has
   * duplicated the message, and the arrow starts at the latest send.
   */
  #addArrow(
    message: NonNullable<DiagramStep['message']>,
    receiver: number,
    kind: 'delivered' | 'lost',
    label: string,
  ): void {
    const duplicates = this.#sent.filter(({ id, to }) => id === message.id && to === receiver);
    const sent = duplicates.find(({ hasArrow }) => !hasArrow) ?? duplicates.at(-1);
    if (sent !== undefined) {
      sent.hasArrow = true;
    }

    const fromX = this.#x(message.from);
    const direction = Math.sign(receiver - message.from);
    // A lost message ends in a cross just before the receiver, so the cross is never on a lifeline.
    const shortfall = kind === 'lost' ? lostShortfall : 0;
    const toX = this.#x(receiver - shortfall * direction);
    // A message that no step sent was in flight from the start, so its arrow begins at the top of
    // the diagram, unless `sentIn` names a row.
    const fromY = sent?.y ?? this.#rowY(message.sentIn ?? topRow);
    this.#arrows.push({ kind, fromX, fromY, toX, toY: this.#y, label });

    const text = kind === 'lost' ? `lost: ${label}` : label;
    const farSide = message.from <= receiver ? 'right' : 'left';
    const isShifted = this.#placeLabel(receiver, farSide, text, labelShifts.message);
    if (isShifted) {
      this.#y += labelShifts.message;
    }
  }

  /**
   * Returns a row's vertical position, in pixels. Row -1 is the top of the diagram, and row 1.5 is
   * halfway between rows 1 and 2.
   */
  #rowY(row: number): number {
    const yOf = (index: number): number => this.#rows[index]?.y ?? headerHeight;
    return (yOf(Math.floor(row)) + yOf(Math.ceil(row))) / 2;
  }

  /**
   * Draws a short arrow for an undelivered message. Arrows from the same step end at different
   * heights.
   */
  #addInFlightArrow({ from, to, y, label, index }: SentMessage): void {
    const fromX = this.#x(from);
    const direction = to < from ? -1 : 1;
    const toX = fromX + inFlightArrow.width * direction;
    // Keep the arrow's tip above the bottom of the diagram.
    const toY = Math.min(y + inFlightArrow.drop + inFlightArrow.spread * index, this.#y - 2);
    this.#arrows.push({ kind: 'in-flight', fromX, fromY: y, toX, toY, label });
  }

  #endDowntime(lifeline: number, y: number): void {
    const from = this.#downSince.get(lifeline);
    if (from === undefined) {
      return;
    }
    this.#downSince.delete(lifeline);
    this.#gaps.push({ x: this.#x(lifeline), from, to: y });
  }

  /**
   * Places a label on the given side of a lifeline. A label that does not fit on the left moves to
   * the right and is offset vertically by `shift` pixels to clear the arrows there.
   * Returns whether it moved.
   */
  #placeLabel(lifeline: number, side: 'left' | 'right', text: string, shift: number): boolean {
    if (this.#compact !== null) {
      return false;
    }

    const width = textWidth(text);
    const fitsLeft = this.#x(lifeline) - labelGap - width - labelMargin >= numbersWidth;
    const isShifted = side === 'left' && !fitsLeft;
    const y = this.#y + baselineOffset + (isShifted ? shift : 0);
    if (side === 'right' || isShifted) {
      this.#addRightLabel('label', lifeline, y, text);
    } else {
      this.#labels.push({ kind: 'label', x: this.#x(lifeline) - labelGap, y, anchor: 'end', text, width });
    }
    return isShifted;
  }

  /** Places text to the right of a lifeline, widening the diagram if necessary. */
  #addRightLabel(kind: Label['kind'], lifeline: number, y: number, text: string): void {
    const x = this.#x(lifeline) + labelGap;
    const width = textWidth(text);
    this.#labels.push({ kind, x, y, anchor: 'start', text, width });
    this.#width = Math.max(this.#width, x + width + labelMargin);
  }

  #x(lifeline: number): number {
    return (this.#compact?.firstX ?? firstX) + (this.#compact?.lifelineGap ?? lifelineGap) * lifeline;
  }
}
