import { cpSync } from 'node:fs';
import { join } from 'node:path';
import { edit, root } from '../../../scripts/mutants/planted.mjs';

/**
 * Writes a correct variant of the textbook Raft, and returns the path of its system. A new leader
 * appends no entry until a client needs one, and confirms a change of members once it has begun.
 *
 * @param {string} folder
 */
export function plantLazyRaft(folder) {
  cpSync(join(root, 'examples/rafts/textbook'), folder, { recursive: true });
  const raft = join(folder, 'raft.js');
  const noOp = 'this.propose({}, () => {});';
  const read = "this.#trace('read', { id });";
  const change = 'this.propose({ members }, (outcome) => {';
  edit(raft, { from: noOp, to: 'this.#heartbeat();' });
  edit(raft, { from: read, to: `if (this.#storage.lastTerm !== this.#term) ${noOp} ${read}` });
  edit(raft, {
    from: change,
    to: `if (later.length === 0 && this.#transfer === null) { done({ result: null }); done = () => {}; } ${change}`,
  });
  const system = join(folder, 'system.ts');
  edit(system, { from: 'noOpEntry: true', to: 'noOpEntry: false' });
  return system;
}
