import { describe } from 'vitest';
import { AvailabilityMonitor } from '../../../src/node/monitors/availability-monitor.ts';
import { ProtocolMonitor } from '../../../src/node/monitors/protocol-monitor.ts';
import { raftSettings } from '../../../src/node/options.ts';
import { RaftError } from '../../../src/raft/errors.ts';
import type { Message } from '../../../src/raft/protocol/messages.ts';
import type { ActiveFaults } from '../../../src/system/observer.ts';
import { pairsFor, type Report, repeat } from '../../raft-rules/monitors/pairs.ts';
import {
  type Change,
  follower,
  leader,
  message,
  messageEntry,
  preCandidate,
  resetTimer,
  send,
  stateOf,
  stepsOf,
  timeout,
} from '../../raft-rules/monitors/steps.ts';
import { libraryIn } from './library.ts';

// With these settings and latencies of 1 ms, a call may take 390 ms and is retried for 4000 ms. A
// node or link is healthy 1666 ms after its fault.
const timing = { electionTimeoutMs: [300, 600], heartbeatIntervalMs: 75 } as const;
const settings = { ...raftSettings({}), timing, application: 'store', applyDelayMs: 1 } as const;
const caughtUp = { n2: { match: 2 }, n3: { match: 2 } };

/** A cluster that has just become stable: n1 leads, and n2 and n3 have caught up. */
class Cluster {
  readonly #monitor: AvailabilityMonitor;
  #nowMs = 0;
  readonly n1;
  readonly n2;
  readonly n3;

  constructor(report: Report) {
    const context = { options: {}, nowMs: () => this.#nowMs, maxLatencyMs: { link: 1, disk: 1 } };
    this.#monitor = new AvailabilityMonitor(settings, context, report);
    this.n1 = this.start('n1', { role: leader(caughtUp) });
    this.n2 = this.start('n2');
    this.n3 = this.start('n3');
    this.wait(2000);
    this.n1.step();
  }

  /** Starts the process of a node, which has yet to read its files and listen. */
  launch(node: string) {
    const unchecked = new ProtocolMonitor(() => {}).observer(node, () => this.#nowMs);
    const observer = this.#monitor.observer(node, unchecked);
    observer.onConfigured({ ...settings, node, members: [], clusterId: '', seed: 1, dataDirectory: '' });
    return observer;
  }

  start(node: string, initial: Change = { role: follower('n1') }) {
    const observer = this.launch(node);
    observer.onStarted(libraryIn(stateOf()));
    const step = stepsOf(
      { stepped: ({ before, after, events, effects }) => observer.onStep(before, after, events, effects) },
      { commitIndex: 2, config: { id: node }, ...initial },
    );
    step();
    return { ...observer, step };
  }

  wait(ms: number): void {
    this.#nowMs += ms;
  }

  /** Sets the active faults. `n1` names a node, and `n1-n2` a link. */
  faults(...names: readonly string[]): void {
    const faults: ActiveFaults = {
      nodes: names.filter((name) => !name.includes('-')),
      links: names.filter((name) => name.includes('-')).map((name) => ({ from: name.slice(0, 2), to: name.slice(3) })),
    };
    this.#monitor.onFaultsChanged(faults);
  }

  /** Makes a call to n2 that ends after `ms`. */
  call(route: string, ms: number, error: RaftError | null = null): void {
    const end = this.n2.onCall(route);
    this.wait(ms);
    end(error);
  }

  /** Sends or receives a message from n1 to n2. */
  transmit(event: 'send' | 'receive', id: string, content: Message = message('commit')): void {
    this.n1.onMessage(event, 'n1', 'n2', content, id);
  }
}

const pair = pairsFor((report) => new Cluster(report));

const definite = (code: string) => new RaftError(code, '', true);
const unknown = (code: string) => new RaftError(code, '', false);
const stableFor = (ms: number, nodes = 'n1 n2 n3') =>
  `, although a majority has been healthy and connected to its leader for ${ms} ms (healthy now: ${nodes})`;

describe('elections', () => {
  pair(
    `spurious-election: n2 has an election timeout in term 2${stableFor(0, 'n1 n2')}`,
    { wrong: 'n3', allowed: ['n1', 'n2', 'n2-n1'] },
    (cluster, fault) => {
      cluster.faults(fault);
      cluster.n2.step({ role: preCandidate }, timeout);
    },
  );
  pair(
    `spurious-election: n2 has an election timeout in term 2${stableFor(1666)}`,
    { wrong: 1666, allowed: [1665] },
    (cluster, healedMs) => {
      cluster.faults('n2');
      cluster.faults();
      cluster.wait(healedMs);
      cluster.n1.step();
      cluster.n2.step({ role: preCandidate }, timeout);
    },
  );
  pair(
    `spurious-election: n1 steps down in term 2 without a successor${stableFor(0)}`,
    { wrong: [], allowed: [[send('n2', 'timeout-now')]] },
    (cluster, effects) => cluster.n1.step({ role: follower(null) }, ...effects),
  );
  pair(
    'election-timer: n2 waits 602 ms for pre-votes, although the maximum election timeout is 600 ms',
    {
      wrong: { ms: 602, fault: 'n1' },
      allowed: [
        { ms: 601, fault: 'n1' },
        { ms: 602, fault: 'n2' },
      ],
    },
    (cluster, { ms, fault }) => {
      cluster.faults(fault);
      cluster.n2.step({ role: preCandidate }, timeout, resetTimer);
      cluster.wait(ms);
      cluster.n2.step({}, timeout, resetTimer);
    },
  );
});

describe('messages', () => {
  const lost =
    'stalled: a message (commit) from n1 to n2 has not arrived after 391 ms, although both nodes and their link are healthy';
  pair(
    lost,
    {
      wrong: { ms: 391, fault: 'n3' },
      allowed: [
        { ms: 390, fault: 'n3' },
        { ms: 391, fault: 'n1-n2' },
      ],
    },
    (cluster, { ms, fault }) => {
      cluster.transmit('send', 'first');
      cluster.faults(fault);
      cluster.wait(ms);
      cluster.transmit('send', 'second');
    },
  );
  pair(lost, { wrong: 'other', allowed: ['first'] }, (cluster, received) => {
    cluster.transmit('send', 'first');
    cluster.transmit('receive', received);
    cluster.wait(391);
    cluster.transmit('send', 'second');
  });
  describe('to a node with a slow start', () => {
    // Peers may take 416 ms to connect to a node that has begun to listen.
    pair(lost, { wrong: 416, allowed: [415, 'not yet'] }, (cluster, listeningMs) => {
      const observer = cluster.launch('n2');
      cluster.wait(5000);
      if (listeningMs !== 'not yet') {
        observer.onStarted(libraryIn(stateOf()));
        cluster.wait(listeningMs);
      }
      cluster.transmit('send', 'first');
      cluster.wait(391);
      cluster.transmit('send', 'second');
    });
  });

  pair(
    'bounded-resources: n1 has kept a message in memory for 1667 ms, while n2 was down',
    { wrong: 1667, allowed: [1666] },
    (cluster, downMs) => {
      cluster.faults('n2');
      cluster.transmit('send', 'first');
      cluster.wait(downMs);
      cluster.start('n2');
      cluster.transmit('receive', 'first');
    },
  );
  pair(
    'stalled: n1 is leader of term 2, but follower n2 has made no progress for 2057 ms, although it is behind and both nodes and their link are healthy',
    {
      wrong: { ms: 2057, match: 0 },
      allowed: [
        { ms: 2056, match: 0 },
        { ms: 2057, match: 1 },
      ],
    },
    (cluster, { ms, match }) => {
      cluster.wait(100);
      cluster.n1.step({ role: leader({ ...caughtUp, n2: { match: 0 } }) });
      cluster.wait(ms);
      cluster.n1.step({ role: leader({ ...caughtUp, n2: { match } }) });
    },
  );
});

describe('reads and writes', () => {
  const slow = `stalled: POST /write on n2 takes 391 ms${stableFor(391)}`;
  pair(slow, { wrong: 391, allowed: [390] }, (cluster, ms) => cluster.call('POST /write', ms));
  pair(slow, { wrong: 32_768, allowed: [32_769] }, (cluster, bytes) => {
    cluster.transmit('receive', 'first', message('append-entries', { entries: [messageEntry(bytes)] }));
    cluster.call('POST /write', 391);
  });

  pair(
    `spurious-error: POST /write on n2 ends with an unknown outcome (leadership-lost) after 10 ms${stableFor(10)}`,
    { wrong: [], allowed: [['n1'], ['n1-n2']] },
    (cluster, faults) => {
      cluster.faults(...faults);
      cluster.call('POST /write', 10, unknown('leadership-lost'));
    },
  );
  // A node refuses writes for its own slow state machine, or for the leader's.
  pair(
    `spurious-error: POST /write on n2 fails (overloaded) after 10 ms${stableFor(10)}`,
    { wrong: 'n3', allowed: ['n1', 'n2'] },
    (cluster, slowNode) => {
      const end = cluster.n2.onCall('POST /write');
      cluster.wait(10);
      cluster[slowNode].application.onApplied({ position: 1, payload: new Uint8Array(1) }, undefined);
      end(definite('overloaded'));
    },
  );
  pair(
    'spurious-error: POST /write on n2 fails (no-leader) after 3998 ms, although it could be retried for 4000 ms',
    {
      wrong: { ms: 3998, fault: 'n1' },
      allowed: [
        { ms: 3999, fault: 'n1' },
        { ms: 3998, fault: 'n2' },
      ],
    },
    (cluster, { ms, fault }) => {
      cluster.faults(fault);
      cluster.call('POST /write', ms, definite('no-leader'));
    },
  );
  pair(
    'spurious-error: POST /write on n2 fails (already-acknowledged), although the client had not acknowledged that message',
    { wrong: 'POST /write', allowed: ['POST /broadcast'] },
    (cluster, route) => cluster.call(route, 10, definite('already-acknowledged')),
  );
  pair(
    'stalled: n2 ends 31 of 31 writes with an unknown outcome, instead of refusing what cannot be applied in time',
    { wrong: [], allowed: [['n3']] },
    (cluster, faults) => {
      cluster.faults(...faults);
      const write = { payload: new Uint8Array(1), stamp: null };
      repeat(31, () => cluster.n2.onRequest(write)({ ok: false, definite: false }, 0));
    },
  );
});

describe('admin calls', () => {
  const failed = `spurious-error: POST /transfer on n2 fails (transfer-failed)${stableFor(10)}`;
  pair(failed, { wrong: [], allowed: [['n3']] }, (cluster, faults) => {
    cluster.faults(...faults);
    cluster.call('POST /transfer', 10, definite('transfer-failed'));
  });
  pair(failed, { wrong: 'POST /write', allowed: ['POST /members'] }, (cluster, concurrent) => {
    cluster.n3.onCall(concurrent);
    cluster.call('POST /transfer', 10, definite('transfer-failed'));
  });
});
