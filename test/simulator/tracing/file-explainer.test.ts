import { join } from 'node:path';
import { expect, it } from 'vitest';
import { FileCallExplainer } from '../../../src/simulator/tracing/file-explainer.ts';
import { runSimulated, type SimRunOptions, withProgramFiles } from '../../support/sim-programs.ts';

/**
 * Returns the explanation of a program's file operations. Each row begins with its priority, and
 * the anomaly is about `k7`.
 */
async function explainFileCalls(code: string, run: SimRunOptions = {}): Promise<readonly string[]> {
  const explainer = new FileCallExplainer((text) => text.includes('k7'), []);
  const rows: string[] = [];
  const traced = (line: string): void => {
    const row = explainer.explain(0, JSON.parse(line));
    if (row !== null) {
      rows.push(`${row.priority} ${row.text}`);
    }
  };
  const files = { 'package.json': '{}', 'main.js': `const fs = require('fs'); setInterval(() => {}, 1000); ${code}` };
  await withProgramFiles(files, (folder) => runSimulated({ n1: join(folder, 'main.js') }, { ...run, traced }));
  return rows;
}

it('reports a rename without fsync, and what is read after the restart', async () => {
  const code = `
    fs.readFileSync('package.json');
    if (fs.existsSync('/data/db')) fs.readFileSync('/data/db');
    else fs.promises.writeFile('/data/new', '["k7"]').then(() => fs.promises.rename('/data/new', '/data/db'));`;
  expect(await explainFileCalls(code, { endsMs: { n1: [100, 'crash'] } })).toMatchSnapshot();
});

it('reports syncs and errors, and omits binary data', async () => {
  const code = `
    fs.writeFileSync('/data/new', Buffer.alloc(3), { flush: true });
    fs.renameSync('/data/new', '/data/db');
    fs.readFile('/data/new', () => {});`;
  expect(await explainFileCalls(code)).toMatchSnapshot();
});

it('reports a call that a power loss interrupted', async () => {
  const code = "fs.fsync(fs.openSync('/data/db', 'w'), () => {});";
  const rows = await explainFileCalls(code, { endsMs: { n1: [0.15, 'powerLoss'] } });
  expect(rows[1]).toMatchSnapshot();
});

it.each([
  [true, 2, true],
  [true, 6, undefined],
  [false, 2, undefined],
])('blames a read only if a power cut (%s) has shortened the file (to %i bytes)', (isCut, end, isDataLoss) => {
  const explainer = new FileCallExplainer(() => false, ['n1']);
  const file = { time: 0, what: 'file', node: 'n1', path: '/db' } as const;
  explainer.explain(0, { ...file, call: 'write', bytes: 6 });
  if (isCut) {
    explainer.addPowerLoss('n1');
  }
  expect(explainer.explain(0, { ...file, call: 'read', bytes: 2, end })?.isDataLoss).toBe(isDataLoss);
});
