import { describe, expect, it } from 'vitest';
import { renderReport } from '../../src/report/page.ts';
import { buildTimeline } from '../../src/report/timeline/timeline.ts';
import type { NodeTrace } from '../../src/system/node-trace.ts';
import { reportInput } from './fixture-input.ts';
import { emptyRun, hostileRun, lostRun, NODES, validRun } from './fixture-run.ts';
import { flappingTrace } from './fixture-traces.ts';

/** The part of the page that depends on the run, without scripts and styles. */
function body(page: string): string {
  return page.replaceAll(/<script>[\s\S]*?<\/script>|<style>[\s\S]*?<\/style>/g, '');
}

describe('the report of an invalid run', () => {
  const run = lostRun();
  const page = renderReport(reportInput(run));

  const firstScreen = (text: string): string => text.slice(text.indexOf('<header'), text.indexOf('id="timeline"'));

  it('starts with the verdict, what broke, its cause and its fault, and leaves the settings for later', () => {
    const start = firstScreen(page).split('<summary>Proof')[0];
    for (const fact of ['INVALID', 'broadcast on raft', 'in Docker', 'seed 42', '3,000 operations', 'Cause', 'F2 ']) {
      expect(start).toContain(fact);
    }
    expect(start).toContain(run.results.findings[0]?.title);
    expect(start).not.toContain(run.test.runId);
    const command = /<code id="command">(.*?)<\/code>/.exec(page)?.[1]?.replaceAll(/<[^>]*>/g, '');
    expect(command).toBe(run.test.command.replace('raft-chaos', 'node src/cli/main.ts'));
  });

  it('names the source line of the cause', () => {
    const input = reportInput(run);
    const explanations = input.explanations.map((explanation) => ({
      ...explanation,
      cause: explanation.cause && { ...explanation.cause, source: 'src/server.ts:17' },
    }));
    expect(firstScreen(renderReport({ ...input, explanations }))).toContain('src/server.ts:17');
  });

  it('does not blame a fault that was not active', () => {
    const findings = run.results.findings.map((finding) => ({ ...finding, faults: [] }));
    const input = reportInput({ ...run, results: { ...run.results, findings } });
    const start = firstScreen(renderReport({ ...input, explanations: [] })).split('<summary>Proof')[0];
    expect(start).toMatch(/none was active/i);
    expect(start).not.toContain('F2 ');
  });

  it('reports if two nodes were leader at the time, unless one of them was down', { tags: 'integration' }, () => {
    const leader = (node: string, term: number, gaps: NodeTrace['gaps']): [string, NodeTrace] => {
      const roles = [{ time: term * 1e9, boot: 1, role: 'leader', term } as const];
      return [node, { ...flappingTrace(node), roles, gaps, boots: [] }];
    };
    const test = { ...run.test, traceOffsetsNs: { n1: 0, n2: 0 } };
    const start = (gaps: NodeTrace['gaps']): string =>
      firstScreen(
        renderReport(reportInput({ ...run, test }, { traces: new Map([leader('n1', 1, gaps), leader('n2', 5, [])]) })),
      );
    expect(start([])).toMatch(/<dt>Leaders<.*n1 \(term 1\).*n2 \(term 5\).*from 5\.000 s/);
    expect(start([{ from: 4e9, to: 20e9, restarted: true }])).not.toContain('<dt>Leaders<');
  });

  it('shows the proof at once if there is neither a cause nor a role', () => {
    const start = firstScreen(renderReport(reportInput(run, { traces: new Map(), explanations: [] })));
    expect(start.split('<details class="cited"')[0]).toContain('<table class="log-diagram">');
    for (const index of run.results.anomalies[0]?.operations ?? []) {
      expect(start).toContain(`, #${index}</a>`);
    }
    expect(start).toContain('is not among them');
  });

  it.each([40, 5000])('marks all of %d anomalies on the timeline, listed or not', (count) => {
    const operations = Array.from({ length: count }, (_, rank) => Math.floor((rank * run.operations.length) / count));
    const findings = run.results.findings.slice(0, 1).map((finding) => ({ ...finding, count, operations }));
    const { ticks } = buildTimeline({ ...run, results: { ...run.results, findings } });
    expect(ticks.reduce((sum, tick) => sum + tick.count, 0)).toBe(count);
    expect(ticks.length).toBeLessThanOrEqual(1001);
    expect(ticks.at(-1)?.atNs).toBeGreaterThan(29e9);
  });

  it('gives a kind of fault the same colour in every report', () => {
    const colours = (faults: typeof run.results.faults) =>
      new Map(
        buildTimeline({ ...run, results: { ...run.results, faults } }).bands.map(({ fault, colour }) => [
          fault.nemesis,
          colour,
        ]),
      );
    expect(colours(run.results.faults.toReversed())).toEqual(colours(run.results.faults));
  });

  it('lists every fault with its evidence, or says that it had no effect', () => {
    const faults = page.slice(page.indexOf('<section id="faults"'), page.indexOf('<section id="charts"'));
    for (const fault of run.results.faults) {
      expect(faults).toContain(fault.description);
      for (const sentence of fault.evidence) {
        expect(faults).toContain(sentence);
      }
    }
    expect(faults.match(/no effect seen/g)).toHaveLength(1);
  });

  it('shows checkers, operations with their errors, versions and files', () => {
    for (const name of Object.keys(run.results.checkers)) {
      expect(page).toContain(name);
    }
    expect(page).toMatch(/connection-refused × \d+/);
    expect(page).toContain('20.20.0');
    expect(page).toContain(`sha256:${'ab12'.repeat(16)}`);
    expect(page).toContain('href="./nodes/n1/trace.jsonl"');
  });

  it('is the same for the same input', () => {
    expect(renderReport(reportInput(lostRun()))).toBe(page);
  });

  it('loads nothing from other addresses', () => {
    expect(body(page)).not.toMatch(/(src|href)="(https?:)?\/\//);
    expect(page).toContain('content="default-src &#39;none&#39;;');
    expect(page).not.toContain('sourceMappingURL');
  });
});

describe('the report of other runs', () => {
  it('of a valid run starts with its checks, what was not tested, and the lanes', () => {
    const page = renderReport(reportInput(validRun()));
    expect(page).toContain('✓ valid');
    const start = page.slice(page.indexOf('<header'), page.indexOf('id="faults"'));
    expect(start).toMatch(/✓<\/span> total-order.*recovery.*not tested.*id="lanes"/s);
    expect(page).toMatch(/Not tested.*disk.*faults/);
  });

  it('without a verdict starts with its cause, if there is one', () => {
    const run = validRun();
    const cause = { timeNs: 5e9, kind: 'event', nodes: ['n1'], text: 'n1 rejects entry 190', priority: 1 } as const;
    const explanations = [{ rows: [cause], cause, omitted: { messages: 0, others: 0 } }];
    const page = renderReport(reportInput({ ...run, results: { ...run.results, valid: 'unknown' } }, { explanations }));
    expect(page.slice(page.indexOf('<header'), page.indexOf('id="lanes"'))).toContain(cause.text);
  });

  it('of a few operations on a service without roles has one chart, and no leaders or quorums', () => {
    const run = validRun();
    const faults = run.results.faults.map((fault) => ({ ...fault, leader: null }));
    const input = { ...run, operations: run.operations.slice(0, 46), results: { ...run.results, faults } };
    const page = body(renderReport(reportInput(input, { traces: new Map() })));
    expect(page.match(/<canvas/g)).toHaveLength(1);
    expect(page.slice(page.indexOf('id="faults"'))).not.toMatch(/No leader|majority unaffected|its role/);
  });

  it('of an empty run says what is missing', () => {
    const page = renderReport(reportInput(emptyRun(), { traces: new Map(), files: [] }));
    expect(page).toContain('? unknown');
    expect(page).toContain('The checker crashed: TypeError');
    expect(page).toContain('there is nothing to chart');
  });

  it('of a history without timestamps works', () => {
    const run = lostRun();
    const operations = run.operations.map(({ time: _, ...operation }) => operation);
    expect(renderReport(reportInput({ ...run, operations }))).toContain('INVALID');
  });

  it('reports if an anomaly cites a missing operation', () => {
    const run = lostRun();
    expect(renderReport(reportInput({ ...run, operations: [] }))).toContain('missing in the stored history');
  });

  it('reports an unmeasured clock offset', () => {
    const run = validRun();
    const page = renderReport(reportInput({ ...run, test: { ...run.test, traceOffsetsNs: {} } }));
    expect(page).toMatch(/class="lane-empty">[^<]*clock offset/);
  });
});

describe('escaping', () => {
  const hostile = `</script></style><img src=x onerror="document.title='broken'"><!-- '"&`;

  it('escapes all strings from a run', () => {
    const clean = body(renderReport(reportInput(lostRun())));
    const page = body(renderReport(reportInput(hostileRun(hostile))));
    expect(page).not.toContain('<img');
    expect(page).not.toContain('<!--');
    expect(page).toContain('&lt;/script&gt;&lt;/style&gt;&lt;img');
    const scripts = (text: string): number => text.match(/<\/script/g)?.length ?? 0;
    expect(scripts(page)).toBe(scripts(clean));
  });

  it('also applies to the names of files', () => {
    const page = renderReport(reportInput(validRun(), { files: [{ path: 'javascript:alert(1)', bytes: 1 }] }));
    expect(page).toContain('href="./javascript%3Aalert(1)"');
  });
});

it.each(['constructor', '__proto__'])('reports an anomaly of the kind %s', (kind) => {
  const run = lostRun(5);
  const anomalies = run.results.anomalies.map((anomaly) => ({ ...anomaly, kind }));
  const findings = run.results.findings.map((finding) => ({ ...finding, kind }));
  const page = renderReport(reportInput({ ...run, results: { ...run.results, anomalies, findings } }));
  expect(body(page)).not.toMatch(/native code|\[object /);
});

const MEGABYTE = 1_000_000;

describe('size', { tags: 'slow' }, () => {
  it('stays below 5 MB with 30,000 operations and constantly changing roles', () => {
    const run = lostRun(1000);
    const traces = new Map(NODES.map((node) => [node, flappingTrace(node)]));
    const page = renderReport(reportInput(run, { traces }));
    expect(Buffer.byteLength(page)).toBeLessThan(2 * MEGABYTE);
  });

  it('stays below 5 MB with endless anomalies and enormous values', () => {
    const run = lostRun();
    const operations = run.operations.map((operation) => ({ ...operation, value: 'v'.repeat(20_000) }));
    const all = operations.map((operation) => operation.index);
    const anomalies = Array.from({ length: 5000 }, () => ({
      kind: 'lost',
      sentence: 'Lost.',
      operations: all.slice(0, 300),
    }));
    const findings = run.results.findings
      .slice(0, 1)
      .map((finding) => ({ ...finding, anomalies: [...anomalies.keys()] }));
    const page = renderReport(reportInput({ ...run, operations, results: { ...run.results, anomalies, findings } }));
    expect(page).toContain('And 4,950 further anomalies');
    expect(Buffer.byteLength(page)).toBeLessThan(5 * MEGABYTE);
  });
});
