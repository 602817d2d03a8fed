export function formatCount(count: number): string {
  // The first call of `toLocaleString` loads locale data, which takes a fifth of a small check's
  // time.
  return Number.isSafeInteger(count) ? String(count).replace(/\B(?=(\d{3})+$)/g, ',') : count.toLocaleString('en-US');
}

/** Formats a count with a singular or plural noun, such as `3 faults` or `1 fault`. */
export function plural(count: number, noun: string, nouns = `${noun}s`): string {
  return `${formatCount(count)} ${count === 1 ? noun : nouns}`;
}

/** Truncates `text` to `limit` characters and appends the number of characters omitted. */
export function truncateText(text: string, limit: number): string {
  if (text.length <= limit) {
    return text;
  }
  return `${text.slice(0, limit)}… (${formatCount(text.length - limit)} more characters)`;
}

/** A duration in a suitable unit: `0.35 ms`, `120 ms`, `4.2 s`, `12 min`. */
export function formatDuration(ns: number): string {
  const ms = ns / 1e6;
  if (ms < 1) {
    return `${formatDecimal(ms, 3)} ms`;
  }
  if (ms < 1000) {
    return `${formatDecimal(ms, ms < 10 ? 2 : 0)} ms`;
  }
  if (ms < 120_000) {
    return `${formatDecimal(ms / 1000, ms < 10_000 ? 2 : 1)} s`;
  }
  return `${formatDecimal(ms / 60_000, 1)} min`;
}

/** Formats seconds without trailing zeros, such as `12.345 s` or `12 s`. */
export function formatSeconds(seconds: number, maxDecimals = 3): string {
  return `${formatDecimal(seconds, maxDecimals)} s`;
}

/** Formats the time since the start of a run to a tenth of a second, such as `15.0 s`. */
export function formatElapsed(ns: number): string {
  return `${(ns / 1e9).toFixed(1)} s`;
}

export function formatBytes(bytes: number): string {
  if (bytes < 1000) {
    return `${bytes} B`;
  }
  if (bytes < 1e6) {
    return `${formatDecimal(bytes / 1000, 1)} kB`;
  }
  return `${formatDecimal(bytes / 1e6, 1)} MB`;
}

/** Descriptions of the roles that members have only during a joint-consensus membership change. */
const jointRoles: ReadonlyMap<string, string> = new Map([
  ['incoming', 'voter in the new configuration only'],
  ['outgoing', 'voter in the old configuration only'],
  ['demoted', 'becoming a learner'],
]);

/** Formats a member of a cluster, such as `n1` for a voter, or `n3 (learner)`. */
export function formatMember({ id, role }: { readonly id: string; readonly role: string }): string {
  return role === 'voter' ? id : `${id} (${jointRoles.get(role) ?? role})`;
}

function formatDecimal(value: number, digits: number): string {
  return String(Number(value.toFixed(digits)));
}

/** Joins items into an English list, such as `n1, n3 and n4`. */
export function formatList(items: readonly string[]): string {
  const last = items.at(-1) ?? '';
  return items.length < 2 ? last : `${items.slice(0, -1).join(', ')} and ${last}`;
}

/** Formats the first `max` items. If there are more, adds an entry such as `3 more`. */
export function abbreviate<Item>(items: readonly Item[], max: number, format: (item: Item) => string): string[] {
  const listed = items.slice(0, max).map((item) => format(item));
  return items.length > max ? [...listed, `${items.length - max} more`] : listed;
}

/**
 * Turns a reason or an error message into a sentence by capitalizing it and adding a period. A
 * first word with a digit, such as `n3`, is a name and keeps its case.
 */
export function asSentence(text: string): string {
  return `${/^\S*\d/.test(text) ? text : capitalize(text)}.`;
}

export function capitalize(text: string): string {
  return `${text.slice(0, 1).toUpperCase()}${text.slice(1)}`;
}

/** Shortens a long string for use in a message by eliding its middle. */
export function truncateMiddle(text: string, maxLength = 60): string {
  if (text.length <= maxLength) {
    return text;
  }
  const half = Math.floor((maxLength - 3) / 2);
  return `${text.slice(0, half)}...${text.slice(text.length - half)}`;
}
