// A probe inside the textbook Raft, which tells whether the situation of a hard case really arose.
// It prints the nodes' private state, and uses neither `status` nor the traces.

import { join } from 'node:path';
import { edit } from '../planted.mjs';
import { mistakes, plant } from './textbook.mjs';

const probeMethod = `#probe(kind, fields) {
    const { term, votedFor, lastIndex, lastTerm } = this.#storage;
    const state = { node: this.#self, role: this.#role, term, votedFor, lastIndex, lastTerm };
    console.log('probe', JSON.stringify({ kind, wallMs: Date.now(), ...state, ...fields }));
  }`;

/**
 * Short timeouts and frequent snapshots let short runs suffice. Pre-vote and check-quorum are off,
 * because they avert the votes and the deposed leaders that the probe looks for.
 */
const settings = [
  ['minElectionTimeoutMs = 600', 'minElectionTimeoutMs = 300'],
  ['heartbeatIntervalMs = 150', 'heartbeatIntervalMs = 75'],
  ['entriesPerSnapshot = 100', 'entriesPerSnapshot = 30'],
  ["this.#campaign('pre-candidate')", "this.#campaign('candidate')"],
  ['!this.#hasMajority(isAlive)', 'false'],
];

/** Each pair has a text of raft.js, and the code to insert after it. */
const insertions = [
  ['export class Raft {', probeMethod],
  [
    '#onRequestVote(candidate, request) {',
    "if (request.term === this.#term) this.#probe('asked', { candidate, request });",
  ],
  ['#become(role) {', "if (this.#role) this.#probe('state', { role });"],
  ['this.#storage.saveVote(this.#term, candidate);', "this.#probe('state');"],
  ["this.#become('leader');", "this.#probe('elected');"],
  ['propose(command, done) {', "this.#probe('request');"],
  ['read(query, done) {', "this.#probe('request');"],
  ['this.#storage.saveEntries(index, entries);', "this.#probe('append');"],
  ['this.#storage.installSnapshot(snapshot);', "this.#probe('install', { sender: this.#leader });"],
  [
    'this.#storage.termAt(index) === this.#term) {',
    `if (index > this.#commitIndex) this.#probe('commit', {
      index,
      firstTerm: this.#storage.termAt(this.#commitIndex + 1),
      replicas: this.#voters.filter((id) => this.#matchIndexOf(id) >= index),
    });`,
  ],
];

/** A paused node handles the messages that wait for it this close to the end of its fault. */
const resumingNs = 50e6;

const classic = (name) => mistakes.find((mistake) => mistake.name === name);
const inRaft = (name, from, to) => ({ name, file: 'raft.js', from, to });

/** Returns the state in which the last fault found its victim, unless that term had a leader. */
function stateInElection({ before, faults }) {
  const { hit, startTime } = faults.at(-1);
  // The probe's clock has whole milliseconds.
  const time = startTime + 1e6;
  const victim = before({ time }, 'state').findLast(({ node }) => hit.includes(node));
  return before({ time }, 'elected').some(({ term }) => term >= victim.term) ? undefined : victim;
}

/**
 * For each hard case of `partition`, the mistake that it aims at, and whether its situation arose
 * in an attempt. `during(kind)` returns the probe's events within the attempt, `before(event,
 * kind)` all those up to that event, and `faults` has the attempt's faults.
 */
const partitionCases = {
  'lagging-candidate': {
    mistake: classic('vote-ignores-index'),
    arose: ({ during, before }) =>
      during('asked').some(
        (voter) =>
          voter.request.lastTerm <= voter.lastTerm &&
          voter.request.index < voter.lastIndex &&
          before(voter, 'commit').at(-1).index > voter.request.index,
      ),
  },
  'outdated-candidate': {
    mistake: inRaft(
      'vote-prefers-length',
      'return request.lastTerm',
      'return request.index > lastIndex || request.lastTerm',
    ),
    arose: ({ during }) =>
      during('asked').some(
        ({ request, lastTerm, lastIndex }) => request.lastTerm < lastTerm && request.index > lastIndex,
      ),
  },
  'deposed-leader': {
    mistake: classic('reads-without-round'),
    arose: ({ during, before }) =>
      during('request').some((old) => old.role === 'leader' && before(old, 'commit').at(-1).term > old.term),
  },
  'bare-majority': {
    mistake: inRaft('vote-ignores-log', 'return request.lastTerm', 'return true || request.lastTerm'),
    arose: ({ during, before }) =>
      during('elected').some((leader) => {
        // Events of its own term may fall into the millisecond of its election.
        const earlier = (kind) => before(leader, kind).filter(({ term }) => term < leader.term);
        const committed = earlier('commit').at(-1).index;
        const lags = (node) => earlier('append').findLast((append) => append.node === node).lastIndex < committed;
        return during('commit').some(({ term, replicas }) => term === leader.term && replicas.some(lags));
      }),
  },
  'rival-logs': {
    mistake: inRaft('keeps-conflicts', 'offset) !== entry.term', 'offset) === undefined'),
    arose: ({ during }) => {
      const isCommitted = (entry) =>
        during('commit').some(({ term, index }) => term === entry.term && index >= entry.lastIndex);
      const stranded = during('append').filter((entry) => entry.role === 'leader' && !isCommitted(entry));
      return during('elected').some(
        (second) =>
          stranded.some(({ term }) => term === second.term) &&
          stranded.some(({ term, lastIndex }) => term < second.term && lastIndex > second.lastIndex),
      );
    },
  },
  'inherited-entries': {
    mistake: inRaft('fails-pending-writes', 'done({ unknown: true });', 'done({ notLeader: null });'),
    arose: ({ during }) => during('commit').some(({ firstTerm, term }) => firstTerm < term),
  },
  'interrupted-catch-up': {
    mistake: inRaft(
      'install-keeps-state',
      'this.#restoreSnapshot();\n    //',
      'this.#commitIndex = snapshot.index;\n    //',
    ),
    arose: ({ during, faults }) =>
      during('install').some(
        ({ node, sender, time }) =>
          faults[0].hit.includes(node) && faults.at(-1).hit.includes(sender) && time <= faults.at(-1).startTime,
      ),
  },
};

/** With `pause`, `bare-majority` is never claimed. */
const pauseCases = {
  'deposed-leader': {
    ...partitionCases['deposed-leader'],
    // It handles the requests only when the fault has ended, and may read the new term first.
    arose: ({ during, onResuming, before, faults: [{ hit, startTime }] }) => {
      const old = before({ time: startTime }, 'elected').at(-1);
      const isReplaced = hit.includes(old.node) && during('commit').some(({ term }) => term > old.term);
      return isReplaced && onResuming('request').some(({ node }) => node === old.node);
    },
  },
  'rival-candidates': {
    mistake: classic('votes-twice'),
    // The case needs this nemesis, which must then play a case of its own.
    otherNemeses: ['partition:case=deposed-leader'],
    arose: ({ during }) =>
      during('asked').some((first, _, all) =>
        all.some(
          ({ node, term, candidate }) => node === first.node && term === first.term && candidate !== first.candidate,
        ),
      ),
  },
  'interrupted-election': {
    mistake: inRaft('counts-late-votes', "this.#role === 'candidate' && term === this.#term", '!this.#isLeader'),
    arose: (attempt) => stateInElection(attempt)?.role === 'candidate',
  },
};

const killCases = {
  'lagging-candidate': partitionCases['lagging-candidate'],
  'interrupted-election': {
    mistake: classic('vote-not-persisted'),
    arose: (attempt) => Boolean(stateInElection(attempt)?.votedFor),
  },
  'bare-majority': partitionCases['bare-majority'],
  'interrupted-catch-up': {
    ...partitionCases['interrupted-catch-up'],
    arose: ({ during, faults }) =>
      during('install').some(({ node, time }) => faults.at(-1).hit.includes(node) && time <= faults.at(-1).startTime),
  },
};

/** @type {Record<string, Record<string, { mistake: { name: string }, arose: Function, otherNemeses?: string[] }>>} */
export const probedCases = { partition: partitionCases, pause: pauseCases, kill: killCases };

/** Like `plant`, but with the probe and the `settings`. The system states its election timeout. */
export function plantProbed(folder, variants) {
  const system = plant(folder, variants);
  const tuning = 'tuning: { timing: () => ({ electionTimeoutMs: [300, 600], heartbeatIntervalMs: 75 }) },';
  edit(system, { from: '...example,', to: `...example, ${tuning}` });
  for (const name of ['none', ...variants.map((variant) => variant.name)]) {
    const file = join(folder, name, 'raft.js');
    edit(join(folder, name, 'server.js'), { from: 'maxSilenceMs = 3000', to: 'maxSilenceMs = 1000' });
    for (const [from, to] of settings) {
      edit(file, { from, to });
    }
    for (const [from, code] of insertions) {
      edit(file, { from, to: `${from}\n${code}` });
    }
  }
  return system;
}

/**
 * Runs `simulate`, which passes its argument on to `simulateRun`. Resolves to the verdict, and to
 * the attempts at hard cases. `isConfirmed` marks those that were reached, as the probe agrees.
 */
export async function probeRun(simulate) {
  let events;
  const inspect = ({ nodes, inspector, clock }, originNs) => {
    const originMs = clock.wallMs() - (clock.nowNs() - originNs) / 1e6;
    events = nodes
      .flatMap((node) => [...inspector.output(node)].flatMap((line) => line.match(/(?<=^probe ).*/) ?? []))
      .map((line) => JSON.parse(line))
      .map((event) => ({ ...event, time: (event.wallMs - originMs) * 1e6 }))
      .sort((a, b) => a.time - b.time);
  };
  const { results } = await simulate({ inspect });

  const between = (fromNs, toNs, kind) =>
    events.filter((event) => event.kind === kind && event.time >= fromNs && event.time <= toNs);
  const before = ({ time }, kind) => between(Number.NEGATIVE_INFINITY, time, kind);

  const attempts = results.hardCases.map((attempt) => {
    if (!attempt.reached) {
      return { ...attempt, isConfirmed: false };
    }
    const faults = attempt.faults.map((index) => results.faults[index]);
    const endNs = Math.max(...faults.map(({ endTime }) => endTime));
    const during = (kind) => between(faults[0].startTime, endNs, kind);
    const onResuming = (kind) => between(endNs - resumingNs, endNs + resumingNs, kind);
    const { arose } = faults.map(({ nemesis }) => probedCases[nemesis][attempt.name]).find(Boolean);
    return { ...attempt, isConfirmed: arose({ during, onResuming, before, faults }) };
  });
  return { valid: results.valid, attempts };
}
