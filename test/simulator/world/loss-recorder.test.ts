import { expect, it } from 'vitest';
import { StoredDirectory, StoredFile } from '../../../src/simulator/world/file-tree.ts';
import { LossRecorder } from '../../../src/simulator/world/loss-recorder.ts';

it('forgets old versions of a file that is often replaced, but not the old write of another', () => {
  const root = new StoredDirectory();
  let nowNs = 0;
  const recorder = new LossRecorder(root, () => nowNs);
  const bytes = new Uint8Array(4096);
  for (; nowNs <= 5000; nowNs++) {
    const name = nowNs === 0 ? 'quiet' : 'busy';
    const file = new StoredFile();
    recorder.addWrite(file, '/new', { kind: 'write', position: 0, bytes });
    root.applyChange({ operation: 'create', path: `/${name}` }, (entries) => entries.set(name, file));
    recorder.endCall({ kind: 'rename', path: '/new', newPath: `/${name}`, byteCount: 0 }, true);
  }
  recorder.beginCut();
  root.losePower(new Set());
  recorder.endCut([]);

  const [quiet, ...busy] = recorder.lostWrites();
  expect(quiet).toMatchObject({ path: '/quiet', entry: { change: 'rename' } });
  expect(busy[0]?.timeNs).toBeGreaterThan(1000);
  expect(busy.length).toBeLessThan(2000);
});

it.each([
  ['forgets the old synced writes of a file with a durable name', true, 3001],
  ['remembers all synced writes of a file whose name can be lost', false, 5000],
])('%s', (_, isNameSynced, remembered) => {
  const [root, file] = [new StoredDirectory(), new StoredFile()];
  const recorder = new LossRecorder(root, () => file.changeCount);
  root.applyChange({ operation: 'create', path: '/log' }, (entries) => entries.set('log', file));
  root.markSynced(isNameSynced ? root.changeCount : 0);
  for (let position = 0; position < 5000; position++) {
    const change = { kind: 'write', position, bytes: Uint8Array.of(1) } as const;
    file.applyChange(change);
    recorder.addWrite(file, '/log', change);
    file.markSynced(file.changeCount);
  }
  // A lost rename reveals all that the recorder knows of the file.
  root.applyChange({ operation: 'rename', path: '/log', newPath: '/renamed' }, (entries) =>
    entries.set('renamed', file).delete('log'),
  );
  recorder.endCall({ kind: 'rename', path: '/log', newPath: '/renamed', byteCount: 0 }, true);
  recorder.beginCut();
  root.losePower(new Set());
  recorder.endCut([]);
  expect(recorder.lostWrites()).toHaveLength(remembered);
});
