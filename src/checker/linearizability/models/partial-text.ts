/**
 * The state of an object that grows at its end. `=text` means exactly `text`. `~text` means
 * anything that ends in `text`, and is used when the beginning is unknown.
 */
export type PartialText = `=${string}` | `~${string}`;

export function isExact(state: PartialText): boolean {
  return state.startsWith('=');
}

export function textOf(state: PartialText): string {
  return state.slice(1);
}
