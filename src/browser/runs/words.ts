/** Whether `text` contains every word in `words` as a substring. */
export function matchesWords(text: string, words: string): boolean {
  const content = text.toLowerCase();
  return words
    .toLowerCase()
    .split(/\s+/)
    .every((word) => content.includes(word));
}
