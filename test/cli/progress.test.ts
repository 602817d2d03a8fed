import { expect, it, vi } from 'vitest';
import { IncidentPrinter } from '../../src/cli/print-incidents.ts';
import { describeStatus, progressPrinter } from '../../src/cli/print-progress.ts';
import { Terminal } from '../../src/cli/terminal.ts';
import { recordOf } from '../runner/many/records.ts';

const event = {
  type: 'phase',
  phase: 'running',
  backend: 'docker',
  timeLimitMs: 3000,
  runsDirectory: 'runs',
  detail: '',
  waitingFor: '',
  elapsedMs: 2000,
  counts: { ok: 0, fail: 0, info: 0 },
  fault: '',
  lastError: '',
  incidents: [],
} as const;

it('shows the time limit only until it has passed', () => {
  expect(describeStatus(event)).toBe('running 2 of at most 3 s');
  expect(describeStatus({ ...event, elapsedMs: 4000 })).toBe('running 4 s');
});

it('counts episodes instead of the time limit', () => {
  expect(describeStatus({ ...event, episode: { number: 1, total: 4 } })).toBe('running 2 s, episode 1 of 4');
});

it('reports what the final reads wait for', () => {
  const status = describeStatus({ ...event, phase: 'final reads', waitingFor: '3 missing values to appear' });
  expect(status).toBe('final reads 2 s: waiting for 3 missing values to appear');
});

it('leaves the final counts of a swarm to its verdict', () => {
  const terminal = new Terminal();
  const setStatus = vi.spyOn(terminal, 'setStatus').mockReturnValue();
  const print = progressPrinter(terminal, false);
  for (const completed of [1, 2]) {
    print({
      type: 'record',
      record: recordOf(''),
      counts: { valid: completed, invalid: 0, inconclusive: 0 },
      requested: 2,
    });
  }
  expect(setStatus.mock.calls.flat()).toEqual(['1 of 2 runs done', '']);
});

it('lets the repeats of a fault share a line, before the next kind of fault', () => {
  const texts: string[] = [];
  const printer = new IncidentPrinter({ logClauses: (_, text) => void texts.push(text) });
  for (const [index, kind] of [...Array<string>(9).fill('kill'), 'pause'].entries()) {
    printer.add(
      [{ startNs: index * 1e9, kind, title: kind, outcome: '', stallNs: 0, isStillStalled: false }],
      index * 1e9,
    );
  }
  const titles = texts.filter((_, index) => index % 2 === 0);
  expect(titles).toEqual(['kill', 'kill', 'kill', expect.stringContaining('6 more times, until 8.0 s'), 'pause']);
});

it('wraps the title of a failure instead of cutting it', () => {
  const write = vi.spyOn(process.stdout, 'write').mockReturnValue(true);
  new Terminal().printCheck(false, 'seed 1', `${'long '.repeat(60)}title`);
  const output = write.mock.calls.join();
  write.mockRestore();
  expect(output).toMatch(/seed 1 .*\n +long.*title\n$/s);
});

it('prints the repeats of a fault every 30 s', () => {
  const texts: string[] = [];
  const printer = new IncidentPrinter({ logClauses: (_, text) => void texts.push(text) });
  for (let startNs = 0; startNs <= 100e9; startNs += 10e9) {
    printer.add([{ startNs, kind: 'kill', title: 'kill', outcome: '', stallNs: 0, isStillStalled: false }], startNs);
  }
  expect(texts.join()).toMatch(/4 more times, until 60.0 s.*4 more times, until 100.0 s/);
});
