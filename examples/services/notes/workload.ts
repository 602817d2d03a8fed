import { defineWorkload, mix, readAt } from 'raft-chaos';
import { defineInvariant } from 'raft-chaos/checker';

interface NotesClient {
  save(note: string): Promise<unknown>;
  read(): Promise<readonly string[]>;
}

/**
 * Finds notes that were never saved. Notes may be lost: the workload `set` is for services with
 * stronger guarantees.
 */
const intactNotes = defineInvariant((calls) => {
  const saved = new Set(calls.filter(({ f }) => f === 'save').map(({ input }) => input));
  return calls.flatMap((call) => {
    if (call.f !== 'read' || call.outcome !== 'ok') {
      return [];
    }
    const corrupted = (call.output as readonly string[]).find((note) => !saved.has(note));
    if (corrupted === undefined) {
      return [];
    }
    return [{ kind: 'damaged-note', sentence: `Nobody saved the note ${JSON.stringify(corrupted)}.`, calls: [call] }];
  });
});

/**
 * Saves notes and reads them. As in every workload, the service must also recover after each fault.
 */
export default defineWorkload<NotesClient>({
  name: 'whole-notes',
  summary: 'saves and reads notes; checks that no note is corrupted',
  start: () => {
    let last = 0;
    const save = () => ({ f: 'save', value: `note ${++last}` });
    const read = () => ({ f: 'read' });
    return { next: mix([9, save], [1, read]), probe: save, finalReads: (nodes) => readAt(nodes, read()) };
  },
  operations: { save: (client, note: string) => client.save(note), read: (client) => client.read() },
  traits: { read: { access: 'read' } },
  checkers: { 'whole-notes': intactNotes },
});
