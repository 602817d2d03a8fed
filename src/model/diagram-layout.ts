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

/** A message arrow. A `flying` message has not been delivered yet, so its arrow stops short of the receiver's lifeline. */
export interface Arrow {
  readonly kind: 'delivered' | 'lost' | 'flying';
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
export const headHeight = 34;

const firstX = 64;
const lifelineGap = 130;
const lastMargin = 56;
const rowHeight = 32;
const noteHeight = 22;
/** The width of the step-number column, in pixels. */
const numbersWidth = 26;

/** A diagram's dimensions, in pixels, for pages that show the step labels in a separate column beside the diagram. */
export interface WordsBeside {
  readonly firstX: number;
  readonly lifelineGap: number;
  readonly rowHeights: readonly number[];
}

/**
 * Lays out a sequence diagram. Each step's label is placed next to its event. If `beside` is provided, the labels are omitted because the page
 * renders them beside the diagram.
 */
export function layOut(
  lifelines: readonly string[],
  steps: readonly DiagramStep[],
  beside: WordsBeside | null = null,
): DiagramLayout {
  const layout = new Layout(lifelines, beside);
  for (const step of steps) layout.add(step);
  return layout.finish();
}

/** Returns a conservative (high) estimate of the width of `text`, in pixels. */
export function widthOf(text: string, size = 12): number {
  return Math.ceil(text.length * size * 0.525);
}

interface Sent {
  readonly id: number;
  readonly from: number;
  readonly to: number;
  readonly label: string;
  readonly y: number;
  /** The zero-based position of this message among those sent in the same step. */
  readonly place: number;
  arrived: boolean;
}

class Layout {
  readonly #names: readonly string[];
  readonly #rows: { y: number; label: string }[] = [];
  readonly #gaps: { x: number; from: number; to: number }[] = [];
  readonly #arrows: Arrow[] = [];
  readonly #marks: DiagramMark[] = [];
  readonly #labels: Label[] = [];
  readonly #sent: Sent[] = [];
  readonly #downSince = new Map<number, number>();
  readonly #beside: WordsBeside | null;
  #width: number;
  #y = headHeight + 20;

  constructor(names: readonly string[], beside: WordsBeside | null) {
    this.#names = names;
    this.#beside = beside;
    this.#width = this.#x(names.length - 1) + (beside === null ? lastMargin : beside.lifelineGap / 2);
  }

  add({ lifeline, others = [], kind, label, message, sent, notes }: DiagramStep): void {
    const y = this.#y;
    this.#rows.push({ y, label });
    if (message !== null) {
      this.#arrive(message, lifeline, kind === 'drop' ? 'lost' : 'delivered', label);
    } else {
      for (const at of [lifeline, ...others]) {
        this.#marks.push({ kind: kind === 'crash' ? 'cross' : 'dot', x: this.#x(at), y });
      }
      // Place the step's label on the side of the lifeline with fewer outgoing arrows.
      const toRight = sent.filter(({ to }) => to > lifeline).length;
      this.#label(lifeline, 2 * toRight > sent.length ? 'left' : 'right', label, -9);
    }
    for (const at of [lifeline, ...others]) {
      if (kind === 'crash') this.#downSince.set(at, y);
      if (kind === 'recover') this.#up(at, y);
    }
    for (const [place, { id, to, label: words }] of sent.entries()) {
      this.#sent.push({ id, from: lifeline, to, label: words, y, place, arrived: false });
    }
    this.#y += this.#beside?.rowHeights[this.#rows.length - 1] ?? rowHeight;
    if (this.#beside !== null) return;
    for (const note of notes) {
      this.#note(lifeline, this.#y - rowHeight + noteHeight + 4, note);
      this.#y += noteHeight;
    }
  }

  finish(): DiagramLayout {
    const bottom = this.#y;
    for (const lifeline of [...this.#downSince.keys()]) this.#up(lifeline, bottom);
    for (const sent of this.#sent) if (!sent.arrived) this.#fly(sent);
    return {
      width: Math.ceil(this.#width),
      height: bottom,
      lifelines: this.#names.map((name, at) => ({ name, x: this.#x(at) })),
      rows: this.#rows,
      gaps: this.#gaps,
      arrows: this.#arrows,
      marks: this.#marks,
      labels: this.#labels,
    };
  }

  /**
   * Draws the arrow for a delivered or lost message. If several identical messages were sent, the arrow starts at the earliest one that has no arrow
   * yet. If all have one, the network has duplicated the message, and the arrow starts at the latest send.
   */
  #arrive(message: NonNullable<DiagramStep['message']>, at: number, kind: 'delivered' | 'lost', label: string): void {
    const alike = this.#sent.filter(({ id, to }) => id === message.id && to === at);
    const sent = alike.find(({ arrived }) => !arrived) ?? alike.at(-1);
    if (sent !== undefined) sent.arrived = true;
    const fromX = this.#x(message.from);
    const lifelineX = this.#x(at);
    const toX = kind === 'lost' ? fromX + 0.7 * (lifelineX - fromX) : lifelineX;
    // A message that no step sent was in flight from the start, so its arrow begins at the top of the diagram.
    const fromY = sent?.y ?? this.#heightOf(message.sentIn ?? -1);
    this.#arrows.push({ kind, fromX, fromY, toX, toY: this.#y, label });
    const words = kind === 'lost' ? `lost: ${label}` : label;
    const below = 12;
    const isShifted = this.#label(at, message.from <= at ? 'right' : 'left', words, below);
    if (isShifted) this.#y += below;
  }

  /** Returns a row's vertical position, in pixels. Row -1 is the top of the diagram, and row 1.5 is halfway between rows 1 and 2. */
  #heightOf(row: number): number {
    const yOf = (at: number): number => this.#rows[at]?.y ?? headHeight;
    return (yOf(Math.floor(row)) + yOf(Math.ceil(row))) / 2;
  }

  /** Draws a short arrow for an undelivered message. Arrows from the same step end at different heights. */
  #fly({ from, to, y, label, place }: Sent): void {
    const fromX = this.#x(from);
    const direction = to < from ? -1 : 1;
    const toY = Math.min(y + 8 + 6 * place, this.#y - 2);
    this.#arrows.push({ kind: 'flying', fromX, fromY: y, toX: fromX + 36 * direction, toY, label });
  }

  #up(lifeline: number, y: number): void {
    const from = this.#downSince.get(lifeline);
    if (from === undefined) return;
    this.#downSince.delete(lifeline);
    this.#gaps.push({ x: this.#x(lifeline), from, to: y });
  }

  /**
   * Places a label on the given side of a lifeline. A label that does not fit on the left moves to the right and is offset vertically by `shift`
   * pixels to clear the arrows there.
   */
  #label(lifeline: number, side: 'left' | 'right', text: string, shift: number): boolean {
    if (this.#beside !== null) return false;
    const width = widthOf(text);
    const isShifted = side === 'left' && this.#x(lifeline) - 22 - width < numbersWidth;
    const y = this.#y + 4 + (isShifted ? shift : 0);
    if (side === 'right' || isShifted) this.#atRight('label', lifeline, y, text);
    else this.#labels.push({ kind: 'label', x: this.#x(lifeline) - 14, y, anchor: 'end', text, width });
    return isShifted;
  }

  #note(lifeline: number, y: number, text: string): void {
    this.#atRight('note', lifeline, y, text);
  }

  /** Places text to the right of a lifeline, widening the diagram if necessary. */
  #atRight(kind: Label['kind'], lifeline: number, y: number, text: string): void {
    const x = this.#x(lifeline) + 14;
    const width = widthOf(text);
    this.#labels.push({ kind, x, y, anchor: 'start', text, width });
    this.#width = Math.max(this.#width, x + width + 8);
  }

  #x(lifeline: number): number {
    return (this.#beside?.firstX ?? firstX) + (this.#beside?.lifelineGap ?? lifelineGap) * lifeline;
  }
}
