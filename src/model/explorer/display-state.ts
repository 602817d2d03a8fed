// Prepares states for the explorer, the web page on which a user steps through a model.

import type { Model } from '../model.ts';
import type { LogBox, NodeCard, StateView } from '../state-view.ts';

/**
 * A state as shown on the page: a graphical view if the model provides one, or lines of text
 * otherwise.
 */
export type DisplayState =
  ({ readonly kind: 'view' } & StateView) | { readonly kind: 'lines'; readonly lines: readonly string[] };

export function toDisplayState<State, Action>(model: Model<State, Action>, state: State): DisplayState {
  const view = model.viewState?.(state) ?? null;
  return view === null ? { kind: 'lines', lines: model.describeState(state) } : { kind: 'view', ...view };
}

/**
 * Describes the differences between two states as text for screen readers. `lifelines` has the
 * names of the senders and receivers, to which messages refer by index.
 */
export function describeChanges(before: DisplayState, after: DisplayState, lifelines: readonly string[]): string[] {
  if (before.kind === 'lines' || after.kind === 'lines') {
    return newLines(linesOf(before), linesOf(after));
  }

  const changes = after.nodes.flatMap((node, index) => {
    const previous = before.nodes[index];
    return previous === undefined ? [] : cardChanges(previous, node).map((change) => `${node.name}: ${change}`);
  });
  return [...changes, ...sentMessages(before, after, lifelines), ...newLines(before.notes, after.notes)];
}

/** Describes the messages of which more copies are in flight than before. */
function sentMessages(before: StateView, after: StateView, lifelines: readonly string[]): string[] {
  const counts = new Map<string, number>();
  const countMessages = ({ messages }: StateView, sign: 1 | -1): void => {
    for (const { from, to, label, count } of messages) {
      const text = `${lifelines[from]} → ${lifelines[to]}: ${label}`;
      counts.set(text, (counts.get(text) ?? 0) + sign * count);
    }
  };
  countMessages(before, -1);
  countMessages(after, 1);

  return [...counts]
    .filter(([, count]) => count > 0)
    .map(([text, count]) => `sent ${text}${count === 1 ? '' : `, ${count} times`}`);
}

function cardChanges(before: NodeCard, after: NodeCard): string[] {
  const changes: string[] = [];
  if (before.status !== after.status) {
    changes.push(`${before.status} → ${after.status}`);
  }
  for (const { name, value } of after.fields) {
    const previous = before.fields.find((fact) => fact.name === name)?.value;
    if (previous !== value) {
      changes.push(previous === undefined ? `${name} ${value}` : `${name} ${previous} → ${value}`);
    }
  }
  if (before.log !== null && after.log !== null) {
    changes.push(...logChanges(before, after));
  }
  return changes;
}

function logChanges(before: NodeCard, after: NodeCard): string[] {
  const { logOffset = 0 } = after;
  const lost = numberedLog(before).find(([index, box]) => index > logOffset && !hasEntry(after, index, box));
  const added = numberedLog(after).filter(
    ([index, box]) => index >= (lost?.[0] ?? Infinity) || !hasEntry(before, index, box),
  );
  return [
    ...(lost === undefined ? [] : [`log truncated from entry ${lost[0]} on`]),
    ...added.map(([index, { term, label }]) => `entry ${index} added: ${label}, term ${term}`),
  ];
}

/** Returns a node's entries with their indexes, which count from 1. */
export function numberedLog({ log, logOffset = 0 }: NodeCard): (readonly [index: number, box: LogBox])[] {
  return (log ?? []).map((box, position) => [logOffset + position + 1, box]);
}

export function hasEntry({ log, logOffset = 0 }: NodeCard, index: number, { term, label }: LogBox): boolean {
  const box = log?.[index - logOffset - 1];
  return box?.term === term && box.label === label;
}

function linesOf(state: DisplayState): readonly string[] {
  return state.kind === 'lines' ? state.lines : state.notes;
}

function newLines(before: readonly string[], after: readonly string[]): string[] {
  return after.filter((line) => !before.includes(line));
}
