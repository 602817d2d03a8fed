/**
 * Replaces what differs between runs: numbers, words with digits, UUIDs and lists of them. An HTTP
 * status stays.
 */
export function mask(message: string): string {
  return withoutData(message)
    .replaceAll(/\b[\da-f]{8}(-[\da-f]{4}){3}-[\da-f]{12}\b/gi, '#')
    .replaceAll(/(status [45]\d\d\b)|\w+/g, (word, status) => (status === undefined && /\d/.test(word) ? '#' : word))
    .replaceAll(/-?#([-.,: ]+#)*/g, '#');
}

/** Drops the object or array that a message quotes after a colon. */
export function withoutData(message: string): string {
  return message.replace(/: (\{|\[[\s\d"'[\]{#]).*/, '');
}
