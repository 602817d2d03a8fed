import { journal } from './journal.js';

const tags = {};
function apply(key, tag) {
  tags[key] ??= [];
  return tags[key].push(tag);
}
const append = journal('tags', apply);
export async function tag(key, value) {
  append([key, value]);
  apply(key, value);
}
export const listTags = (key) => tags[key] ?? [];
