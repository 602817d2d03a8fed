import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { checkProtocol, uncheckedRules } from '../../../src/checker/protocol.ts';
import { checkTraces } from '../../../src/controller/check/check-traces.ts';
import { StatusRules } from '../../../src/controller/monitors/status-rules.ts';
import { simulateRun } from '../../../src/controller/simulation.ts';
import { systemOf } from '../../../src/controller/spec/definitions.ts';
import { loadSystem } from '../../../src/controller/spec/user-module.ts';
import type { Operation } from '../../../src/history/operation.ts';
import { raftTraces } from '../../../src/system/observer.ts';
import { withDirectory } from '../../cli/command-line.ts';
import { specOf, type TestRequest } from '../../support/spec.ts';

describe('rules from status', () => {
  type Polls = readonly [
    times: number,
    node: string,
    role: 'leads' | 'follows',
    term: number,
    commitIndex?: number,
    boot?: number,
  ];

  /** Each phase lists what the nodes report at the same time. */
  function sentencesOf(phases: readonly (readonly Polls[])[], keepsTerms = true): string[] {
    const sentences: string[] = [];
    const rules = new StatusRules(
      ({ sentence }) => sentences.push(sentence),
      () => keepsTerms,
    );
    let timeNs = 0;
    for (const phase of phases) {
      for (let poll = 0; phase.some(([times]) => poll < times); poll++, timeNs += 5e8) {
        for (const [times, node, role, term, commitIndex = 0, boot = 1] of phase) {
          if (poll < times) {
            rules.add({ node, isLeader: role === 'leads', term, commitIndex }, `${boot}`, timeNs);
          }
        }
      }
    }
    return sentences;
  }

  it.each<[string, Polls[][]]>([
    [
      'n2 and n1 are both leader of term 2, with commit indexes 7 and 5',
      [
        [
          [3, 'n1', 'leads', 2, 5],
          [3, 'n2', 'leads', 2, 7],
        ],
      ],
    ],
    [
      'n2 and n1 are both leader of term 2, with commit indexes 0 and 0',
      [[[9, 'n1', 'leads', 2]], [[10, 'n2', 'leads', 2]]],
    ],
    ['the term of n1 falls from 3 to 2 without a restart', [[[1, 'n1', 'follows', 3]], [[3, 'n1', 'follows', 2]]]],
    [
      'in term 3, the commit index of n1 falls from 9 to 8 without a restart',
      [[[1, 'n1', 'follows', 3, 9]], [[3, 'n1', 'follows', 3, 8]]],
    ],
    ['n1 had acted in term 3, but restarted in term 1', [[[3, 'n1', 'leads', 3]], [[10, 'n1', 'follows', 1, 0, 2]]]],
  ])('finds that %s', (sentence, phases) => {
    expect(sentencesOf(phases)).toEqual([sentence]);
  });

  it.each<[string, Polls[][]]>([
    [
      'leaders without terms',
      [
        [
          [20, 'n1', 'leads', 0],
          [20, 'n2', 'leads', 0],
        ],
      ],
    ],
    [
      'a deposed leader',
      [
        [
          [20, 'n1', 'leads', 1],
          [20, 'n2', 'leads', 2],
        ],
      ],
    ],
    [
      'a stale role with a new term',
      [
        [
          [2, 'n1', 'leads', 2],
          [20, 'n2', 'leads', 2],
        ],
      ],
    ],
    ['a new leader that still reports the applied term', [[[9, 'n1', 'leads', 2]], [[9, 'n2', 'leads', 2]]]],
    ['a commit index that starts again', [[[5, 'n1', 'follows', 2, 9]], [[20, 'n1', 'follows', 2, 1, 2]]]],
    [
      'a node that loads its state',
      [[[5, 'n1', 'leads', 4]], [[20, 'n1', 'follows', 0, 0, 2]], [[5, 'n1', 'follows', 2, 0, 2]]],
    ],
    ['the loss of a term that was never acted on', [[[20, 'n1', 'follows', 4]], [[20, 'n1', 'follows', 3, 0, 2]]]],
  ])('accepts %s', (_, phases) => {
    expect(sentencesOf(phases)).toEqual([]);
  });

  it('lets a system that stores nothing start again', () => {
    const phases: Polls[][] = [
      [[5, 'n1', 'leads', 1]],
      [[5, 'n1', 'leads', 2]],
      [
        [20, 'n1', 'follows', 1, 0, 2],
        [20, 'n2', 'leads', 1],
      ],
    ];
    expect(sentencesOf(phases, false)).toEqual([]);
    expect(sentencesOf(phases, true)).toHaveLength(2);
  });
});

describe('traces of other systems', () => {
  const options = specOf({ backend: 'sim', nodeCount: 2 }, 1);
  const role = (name: string, term: number) => ({ event: 'role', role: name, term });
  const recovered = { event: 'recovered', term: 0, votedFor: null, index: 0, terms: [[0, 0]] };

  async function check(traces: Record<string, readonly (object | string)[]>) {
    const history: Operation[] = [];
    const format = (line: object | string) => (typeof line === 'string' ? line : JSON.stringify({ time: 1, ...line }));
    await checkTraces(
      (node) => [(traces[node] ?? []).map(format)],
      {
        record: (operation) => history.push({ index: history.length, ...operation }),
        test: { options, traceOffsetsNs: { n1: 0, n2: 0 } },
        damagedNodes: () => new Set(),
      },
      raftTraces(),
    );
    return { ...checkProtocol(history), warnings: uncheckedRules(history) };
  }

  it('need only roles to show two leaders', async () => {
    const { anomalies } = await check({ n1: [role('leader', 1)], n2: [role('leader', 1)] });
    expect(anomalies).toMatchObject([{ sentence: 'n2 and n1 are both leader of term 1.' }]);
  });

  it('name the rules that were not checked, and may end in a torn line', async () => {
    const result = await check({ n1: [role('leader', 1), role('leader', 1)], n2: [role('follower', 1), '{"ti'] });
    expect(result).toMatchObject({ valid: true, reason: 'the traces of 2 nodes show no violation of election-safety' });
    expect(result.warnings).toEqual([
      expect.stringContaining('not checked in the traces: one-vote, election-restriction'),
    ]);
  });

  it('decide no rule from messages without their optional fields', async () => {
    const members = { event: 'members', members: ['n1', 'n2'].map((id) => ({ id, role: 'voter' })) };
    const stored = [
      { event: 'append', index: 1, entries: [{ term: 1 }] },
      { event: 'durable', index: 1 },
    ];
    const accepted = { kind: 'append-accepted', term: 1 };
    const commit = { event: 'commit', term: 1, commitIndex: 1 };
    const sent = [{ kind: 'vote', term: 1 }, accepted].map((message) => ({ event: 'send', to: 'n1', ...message }));
    const result = await check({
      n1: [recovered, members, role('leader', 1), ...stored, { event: 'receive', from: 'n2', ...accepted }, commit],
      n2: [recovered, members, role('follower', 1), ...stored, ...sent],
    });
    expect(result).toMatchObject({ valid: true, warnings: [expect.stringMatching(/one-vote.*commit-majority/)] });
  });

  it.each<[string, (object | string)[]]>([
    ['is missing, or has no line of JSON', []],
    ['is missing, or has no line of JSON', ['became leader']],
    ['has a line with missing or wrong fields: {"time":1,"event":"role","role":"Leader"', [role('Leader', 1)]],
    ['has times outside the run', [{ ...role('follower', 1), time: 1e15 }]],
  ])('give no verdict if one %s', async (problem, n2) => {
    const reason = expect.stringContaining(`/data/trace.jsonl of n2 ${problem}`);
    expect(await check({ n1: [role('leader', 1)], n2 })).toMatchObject({ valid: 'unknown', reason });
  });

  it.each([
    ['members', '1', 'n2', 'n1'],
    ['members', 'n1:7000', 'n2', 'n1'],
    ['from', 'n1', '2', 'n1'],
    ['to', 'n1', 'n2', '1'],
  ])('give no verdict if `%s` has another name for a node', async (_, id, from, to) => {
    const members = { event: 'members', members: [id, 'n2'].map((each) => ({ id: each, role: 'voter' })) };
    const stored = [
      { event: 'append', index: 1, entries: [{ term: 1 }] },
      { event: 'durable', index: 1 },
    ];
    const accepted = { kind: 'append-accepted', term: 1, index: 1 };
    const commit = { event: 'commit', time: 2, term: 1, commitIndex: 1 };
    const result = await check({
      n1: [recovered, members, role('leader', 1), ...stored, { event: 'receive', from, ...accepted }, commit],
      n2: [recovered, members, role('follower', 1), ...stored, { event: 'send', to, ...accepted }],
    });
    const reason = expect.stringMatching(/calls a node "(1|2|n1:7000)", but must use the run's names: n1, n2$/);
    expect(result).toMatchObject({ valid: 'unknown', reason });
  });

  it('are expected only with the options that `when` accepts', async () => {
    const system = await loadSystem(join(import.meta.dirname, '../../../examples/rafts/hashicorp-raft/system.ts'));
    const observerWith = (traces: string) =>
      systemOf(specOf({ backend: 'docker', system, systemOptions: { traces } }, 1), { system: system.definition })
        .observer;
    expect(observerWith('yes')).toBeDefined();
    expect(observerWith('no')).toBeUndefined();
    expect(() => raftTraces({ when: false as never })).toThrow('raftTraces: expected');
  });

  it('reject an unknown clock', () => {
    expect(() => raftTraces({ clock: 'utc' as 'wall' })).toThrow('raftTraces: expected');
  });
});

describe('the textbook Raft', { tags: 'slow' }, () => {
  const root = join(import.meta.dirname, '../../..');
  const withoutFaults = { nemeses: [], timeLimitMs: 3000 };

  async function simulate(module: string, request: Partial<TestRequest>) {
    const system = await loadSystem(module);
    const spec = specOf({ backend: 'sim', system, rate: 10, timeLimitMs: 20_000, ...request }, 1);
    return (await simulateRun(spec, { system: system.definition })).results;
  }

  async function simulateEdited(edit: { file: string; from: string; to: string }, request: Partial<TestRequest> = {}) {
    const { plant } = await import(join(root, 'scripts/mutants/subjects/textbook.mjs'));
    return withDirectory((folder) =>
      simulate(plant(folder, [{ name: 'edited', ...edit }]), { systemOptions: { mistake: 'edited' }, ...request }),
    );
  }

  it('is valid with its traces turned off', async () => {
    const module = join(root, 'examples/rafts/textbook/system.ts');
    const { checkers } = await simulate(module, { systemOptions: { traces: 'no' }, ...withoutFaults });
    expect(checkers['protocol']?.reason).not.toContain('traces');
    expect(checkers['protocol']).toMatchObject({ valid: true });
  });

  it('is invalid if all nodes claim to lead term 1', async () => {
    const module = join(root, 'test/verdicts/accuracy/systems/raft-status.mjs');
    const { anomalies } = await simulate(module, { systemOptions: { style: 'bad-two-leaders' }, ...withoutFaults });
    expect(anomalies.slice(0, 2).map(({ kind }) => kind)).toEqual(['election-safety', 'state-machine-safety']);
  });

  it('is invalid if its trace shows a commit without a majority', async () => {
    const from = 'this.#pendingWrites.set(this.#storage.lastIndex, done);';
    const to = `${from} return this.#commitTo(this.#storage.lastIndex);`;
    const { anomalies } = await simulateEdited({ file: 'raft.js', from, to }, withoutFaults);
    expect(anomalies[0]?.kind).toBe('commit-majority');
  });

  it.each(['.*', 'role', 'role|send', 'recovered|role|append|commit', 'recovered|role|send|commit|members'])(
    'gets no false alarm if it traces the events %s',
    async (events) => {
      const edit = { file: 'server.js', from: 'writeSync(file', to: `/^(${events})$/.test(event) && writeSync(file` };
      const { checkers, faults } = await simulateEdited(edit);
      expect(faults.map(({ effective }) => effective)).toContain(true);
      expect(checkers['protocol']).toMatchObject({ valid: true, reason: expect.stringContaining('the traces of') });
    },
  );
});
