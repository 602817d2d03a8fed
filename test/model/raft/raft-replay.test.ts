import { describe, expect, it, type TestOptions } from 'vitest';
import { present } from '../../../src/base/assert.ts';
import { seededRandom } from '../../../src/base/random.ts';
import type { SystemState } from '../../../src/model/actors/state-hash.ts';
import type { ActorAction } from '../../../src/model/actors/transitions.ts';
import { searchBreadthFirst } from '../../../src/model/breadth-first.ts';
import type { Path, PathStep } from '../../../src/model/path.ts';
import { type RaftModel, raftModel } from '../../../src/model/raft/raft-model.ts';
import { defaultScope, type RaftScope, raftLiteScope } from '../../../src/model/raft/scope.ts';
import { recover, step } from '../../../src/raft/protocol/step.ts';
import { scaled } from '../../support/scale.ts';
import { mutantNamed } from '../mutants/mutants.ts';
import { membersOf } from '../mutants/planting.ts';
import { replayOnDrivers } from '../replay/replay.ts';

/** More walks are added until every situation under test has occurred. */
const minWalks = scaled(3, 30);
const maxWalks = 300;

function randomPath(model: RaftModel, seed: number, length: number): Path<SystemState, ActorAction> {
  const random = seededRandom(seed);
  const [initial] = model.initialStates();
  if (initial === undefined) {
    throw new Error('there is an initial state');
  }
  const steps: PathStep<SystemState, ActorAction>[] = [];
  let state = initial;
  while (steps.length < length) {
    const any = random.shuffle(model.actions(state));
    // Keep faults rare, or few operations would complete.
    const isFaultFree = random.fraction() < 0.9;
    const step = (isFaultFree ? [...any.filter(isQuiet), ...any] : any)
      .map((action) => ({ action, state: model.next(state, action) }))
      .find((candidate) => candidate.state !== null);
    if (step === undefined || step.state === null) {
      break;
    }
    steps.push({ action: step.action, state: step.state });
    state = step.state;
  }
  return { initial, steps };
}

function isQuiet({ kind }: ActorAction): boolean {
  return kind !== 'timeout' && kind !== 'crash' && kind !== 'drop';
}

const rich: RaftScope = {
  ...defaultScope,
  broadcasts: 3,
  reads: 2,
  crashes: 3,
  maxTerm: 5,
  heartbeats: 3,
  lossy: true,
};

const changing: RaftScope = {
  ...rich,
  nodes: 4,
  members: 2,
  changes: [membersOf('n2', 'n3'), membersOf('n1', 'n2', 'n3', 'n4~'), membersOf('n4')],
  transfers: 2,
  crashes: 1,
};
const snapshots: RaftScope = { ...rich, snapshots: 4, crashes: 1, maxTerm: 3 };
const careful: RaftScope = { ...rich, preVote: true, checkQuorum: true, transfers: 2 };

const scopes: [string, RaftScope, string[]][] = [
  ['crashes, lost writes, lost messages', rich, ['Lost Write Recovered']],
  ['disks that take no time', { ...rich, lostWrites: false }, ['Deposed Leader Overwritten']],
  ['an ordered network', { ...rich, network: 'ordered', lossy: false }, ['Log Liveness']],
  ['messages that come again', { ...rich, network: 'unordered-duplicating' }, ['Log Liveness']],
  ['one entry a message', { ...rich, entriesPerMessage: 1 }, ['Log Liveness']],
  ['snapshots in pieces', { ...snapshots, lossy: false }, ['Snapshot Installed']],
  ['snapshots, on disks that take no time', { ...snapshots, lostWrites: false }, ['Snapshot Installed']],
  ['some of the log kept before a snapshot', { ...snapshots, keptEntries: 1 }, ['Snapshot Installed']],
  ['members that come and go', { ...changing, lossy: false }, ['Membership Changed', 'Leadership Transferred']],
  ['members that come and go, snapshots, losses', { ...changing, snapshots: 3 }, ['Snapshot Installed']],
  ['PreVote and CheckQuorum', careful, ['Log Liveness', 'Leadership Transferred']],
  ['sessions', { ...rich, retries: 2, snapshots: 2, lossy: false }, ['Retry Committed']],
  ["raft-lite's nondeterminism", raftLiteScope(3, 'unordered-nonduplicating', false), ['Log Liveness']],
];

function testRandomWalks(cases: typeof scopes, options: TestOptions = {}): void {
  it.each(cases)('%s', options, async (_, scope, covered) => {
    const model = raftModel(scope);
    const seen = new Set<string>();
    const isCovered = (): boolean => covered.every((name) => seen.has(name));
    for (let seed = 0; seed < maxWalks && !(seed >= minWalks && isCovered()); seed++) {
      const path = randomPath(model, seed, 100);
      await replayOnDrivers(model, scope, { step, recover }, path);
      for (const { name, expectation, holds } of model.properties) {
        if (expectation === 'sometimes' && path.steps.some(({ state }) => holds(state))) {
          seen.add(name);
        }
      }
    }
    // Otherwise the test would be vacuous.
    expect([...seen]).toEqual(expect.arrayContaining(covered));
  });
}

function testDeliveryMismatches(cases: readonly string[], options: TestOptions = {}): void {
  it.each(cases)('detects a delivery mismatch: %s', options, async (name) => {
    const scope: RaftScope = { ...defaultScope, crashes: 0, lostWrites: false, maxTerm: 1 };
    const model = raftModel(scope);
    const delivery = searchBreadthFirst(model).findings.find(({ property }) => property.name === 'Log Liveness');
    const path = present(delivery?.path, 'something is delivered');
    await replayOnDrivers(model, scope, { step, recover }, path);
    await expect(replayOnDrivers(model, scope, mutantNamed(name).protocol, path)).rejects.toThrow(
      /delivers as the model has it/,
    );
  });
}

describe("the library's driver reaches the same states as the model", () => {
  testRandomWalks(
    scopes.filter((_, index) => index % 6 === 2),
    { tags: 'integration' },
  );
  testRandomWalks(
    scopes.filter((_, index) => index % 6 !== 2),
    { tags: 'slow' },
  );

  it('detects a state mismatch', async () => {
    const model = raftModel({ ...defaultScope, lostWrites: false });
    const path = randomPath(model, 1, 40);
    const other = mutantNamed('two-votes').protocol;
    const forgetful = {
      ...other,
      step: (...state: Parameters<typeof step>) => {
        const next = step(...state);
        return { ...next, state: { ...next.state, votedFor: null } };
      },
    };
    await expect(replayOnDrivers(model, defaultScope, forgetful, path)).rejects.toThrow(/as the model has it/);
  });

  testDeliveryMismatches(['nothing-delivered']);
  testDeliveryMismatches(['other-delivered', 'delivered-twice'], { tags: 'slow' });
});
