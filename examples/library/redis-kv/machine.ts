import type { DeliveredMessage, SnapshotReader, StateMachine } from 'raft-chaos/raft';
import { parseCommand } from './commands.ts';
import { decodeMessage } from './message.ts';
import { readSnapshot, writeSnapshot } from './snapshot.ts';
import { Store } from './store.ts';

/** The replicated state machine. Applying a message returns the replies to all its commands. */
export class StoreMachine implements StateMachine<string> {
  readonly store = new Store();

  apply({ payload }: DeliveredMessage): string {
    const { wallMs, commands } = decodeMessage(payload);
    this.store.advance(wallMs);
    return commands.map((command) => this.#execute(command)).join('');
  }

  snapshot(): Uint8Array {
    return writeSnapshot(this.store);
  }

  async restore(snapshot: Pick<SnapshotReader, 'bytes'>): Promise<void> {
    readSnapshot(await snapshot.bytes(), this.store);
  }

  #execute(argv: readonly string[]): string {
    const command = parseCommand(argv);
    if (command.kind !== 'write') {
      throw new Error(`invalid log message: ${argv[0]}`);
    }
    return this.store.execute(command.write);
  }
}
