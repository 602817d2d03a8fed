/**
 * A service that stores notes with unmodified lowdb 7.0.1. After a power cut it sometimes cannot
 * read its file:
 *
 *   npm install --prefix examples/services/notes --ignore-scripts
 *   npx raft-chaos run --system examples/services/notes/system.ts --workload examples/services/notes/workload.ts --backend sim --seeds 100
 *
 * The cause: lowdb writes a new file and renames it, but does not fsync it first. So the disk may
 * have the new name without the contents. The writer node-json-db does the same, and node-persist
 * overwrites its file in place.
 *
 * With `--option writer=write-file-atomic`, the file can always be read. It may still lack the last
 * notes, because its directory is never synced.
 */
import { defineSystem } from 'raft-chaos';

export default defineSystem({
  name: 'notes',
  program: './server.js',
  port: 3000,
  nodes: 1,
  options: {
    writer: {
      summary: 'the package that writes the file',
      default: 'lowdb',
      values: ['lowdb', 'node-json-db', 'node-persist', 'write-file-atomic'],
    },
  },
  environment: (_, { options }) => ({ WRITER: options.writer }),
  survives: ['power'],
  clients: {
    'whole-notes': (node) => ({
      save: (note: string) => node.post('/', note),
      read: () => node.get<string[]>('/'),
    }),
  },
});
