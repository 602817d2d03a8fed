import { journal } from './journal.js';

let last = 0;
const append = journal('ids', (id) => (last = Math.max(last, id)));
export async function nextId() {
  const id = ++last;
  append([id]);
  return id;
}
