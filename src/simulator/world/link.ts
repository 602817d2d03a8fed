import { assert } from '../../base/assert.ts';
import {
  type CombinedCondition,
  combineConditions,
  handshakeResponseCount,
  type LinkCondition,
  type LinkTraffic,
  minBulkBytes,
  noTraffic,
  type ResetFault,
} from '../../base/ports/conditions.ts';
import type { Random } from '../../base/random.ts';
import { sampleDelayNs } from './delays.ts';

/** A link with limited bandwidth drops new messages while its queue is longer than this. */
const maxQueueDelayNs = 500e6;
/**
 * The possible upper bounds on a reordered message's delay, in nanoseconds. Each message picks a
 * bound at random, then a delay up to that bound. The largest bound lets a message arrive after a
 * whole Raft election.
 */
const maxReorderDelaysNs = [100e6, 100e6, 100e6, 5e9] as const;
const maxDuplicateDelayNs = 10e6;
/**
 * The maximum delay of an out-of-order TCP segment, in nanoseconds. Longer delays are not
 * simulated, because a real sender would have retransmitted the segment by then.
 */
const maxSegmentDelayNs = 200e6;

/**
 * One direction of a link between two hosts. A fault affects all of its connections or, given a
 * `port`, those whose server listens on that port of either host.
 */
export class HostLink {
  readonly from: string;
  readonly to: string;
  /** The ports on `to` that `from` has connected to. */
  readonly ports = new Set<number>();
  /**
   * The time at which a bandwidth-limited link will have finished sending everything queued so far.
   */
  queueEndNs = 0;
  /** How many connections on this link have been broken by faults such as `drop-responses`. */
  disconnectCount = 0;
  /**
   * This link's random number generator. Each link has its own, so traffic on one link does not
   * perturb another link's random sequence.
   */
  readonly random: Random;
  /** The port of each `cut` without a matching `heal`. */
  readonly #cuts: (number | undefined)[] = [];
  readonly #conditions = new Map<string, { readonly condition: LinkCondition; readonly port: number | undefined }>();
  readonly #byPort = new Map<number, VirtualLink>();

  constructor(from: string, to: string, random: Random) {
    this.from = from;
    this.to = to;
    this.random = random;
  }

  atPort(port: number): VirtualLink {
    return this.#byPort.getOrInsertComputed(port, () => {
      const link = new VirtualLink(this);
      this.#countCuts(link, port);
      this.#combine(link, port);
      return link;
    });
  }

  traffic(port?: number): LinkTraffic {
    const sum: Record<keyof LinkTraffic, number> = { ...noTraffic };
    this.#forEach(port, ({ traffic }) => {
      for (const counter of Object.keys(sum) as (keyof LinkTraffic)[]) {
        sum[counter] += traffic[counter];
      }
    });
    return sum;
  }

  cut(port?: number): void {
    this.#cuts.push(port);
    this.#forEach(port, this.#countCuts);
  }

  heal(port?: number): void {
    assert(this.#cuts.includes(port), () => `cannot heal link ${this.from} to ${this.to}: it is not cut`);
    this.#cuts.splice(this.#cuts.indexOf(port), 1);
    this.#forEach(port, this.#countCuts);
  }

  degrade(fault: string, condition: LinkCondition, port?: number): void {
    assert(!this.#conditions.has(fault), () => `fault ${fault} already degrades link ${this.from} to ${this.to}`);
    validateCondition(condition);
    this.#conditions.set(fault, { condition, port });
    this.#forEach(port, this.#combine);
  }

  restore(fault: string): void {
    const active = this.#conditions.get(fault);
    assert(active !== undefined, () => `fault ${fault} is not active on link ${this.from} to ${this.to}`);
    this.#conditions.delete(fault);
    if (this.#conditions.values().every(({ condition }) => condition.bandwidthBytesPerS === undefined)) {
      this.queueEndNs = 0;
    }
    this.#forEach(active.port, this.#combine);
  }

  isDegradedBy(condition: LinkCondition): boolean {
    return this.#conditions.values().some((active) => active.condition === condition);
  }

  #forEach(scope: number | undefined, visit: (link: VirtualLink, port: number) => void): void {
    for (const [port, link] of this.#byPort) {
      if (covers(scope, port)) {
        visit(link, port);
      }
    }
  }

  readonly #countCuts = (link: VirtualLink, port: number): void => {
    link.cutCount = this.#cuts.filter((scope) => covers(scope, port)).length;
  };

  readonly #combine = (link: VirtualLink, port: number): void => {
    const conditions = [...this.#conditions.values()].flatMap((each) =>
      covers(each.port, port) ? each.condition : [],
    );
    link.degradation = conditions.length === 0 ? null : new Degradation(conditions, link);
  };
}

const covers = (scope: number | undefined, port: number): boolean => scope === undefined || scope === port;

/** A `HostLink` as the connections to one port see it. */
export class VirtualLink {
  readonly from: string;
  readonly to: string;
  readonly random: Random;
  /** What the connections to all ports share. */
  readonly shared: HostLink;
  /** The number of `cut` calls without a matching `heal`. The link is up when this is 0. */
  cutCount = 0;
  /**
   * The combined conditions of the faults that degrade the link, such as loss or delay. Null if the
   * link is not degraded.
   */
  degradation: Degradation | null = null;
  readonly traffic: Record<keyof LinkTraffic, number> = { ...noTraffic };

  constructor(shared: HostLink) {
    this.from = shared.from;
    this.to = shared.to;
    this.random = shared.random;
    this.shared = shared;
  }
}

/** The delays that a degraded link adds to a message and to its duplicate. */
interface MessageDelays {
  /** The extra delay that lets other messages overtake this one; 0 if the message is on time. */
  readonly reorderDelayNs: number;
  /** The time between the message and its duplicate; 0 if there is none. */
  readonly duplicateDelayNs: number;
}

/** Decides what a degraded link does to each message. */
export class Degradation {
  readonly #condition: CombinedCondition;
  readonly #acknowledgesCommit: LinkCondition['acknowledgesCommit'];
  readonly #link: VirtualLink;

  constructor(conditions: readonly LinkCondition[], link: VirtualLink) {
    this.#condition = combineConditions(conditions);
    this.#acknowledgesCommit = conditions.find((condition) => condition.acknowledgesCommit)?.acknowledgesCommit;
    this.#link = link;
  }

  /**
   * Adds a transmission to the bandwidth queue. Returns the delay that the link's conditions add to
   * the network latency.
   */
  extraDelayNs(nowNs: number, byteCount: number): number {
    let extraNs = this.#queueDelayNs(nowNs, byteCount);
    for (const delays of this.#condition.delays) {
      extraNs += sampleDelayNs(delays, this.#link.random);
    }
    if (byteCount >= minBulkBytes) {
      this.#link.traffic.bulkBytes += byteCount;
    }
    if (extraNs > 0) {
      this.#link.traffic.delayed += 1;
      this.#link.traffic.delayedNs += extraNs;
    }
    return extraNs;
  }

  /** Picks random delays for a message and its duplicate. Returns null if the message is lost. */
  sampleDelays(nowNs: number): MessageDelays | null {
    const { traffic } = this.#link;
    traffic.messages += 1;
    const isQueued = this.#condition.bandwidthBytesPerS !== Infinity;
    const isQueueFull = isQueued && this.#link.shared.queueEndNs - nowNs > maxQueueDelayNs;
    if (isQueueFull || this.#chance(this.#condition.lossRatio)) {
      traffic.sent += 1;
      traffic.lost += 1;
      return null;
    }
    const duplicateDelayNs = this.#chance(this.#condition.duplicateRatio)
      ? this.#link.random.integer(1, maxDuplicateDelayNs)
      : 0;
    if (duplicateDelayNs > 0) {
      traffic.duplicated += 1;
    }
    return {
      reorderDelayNs: this.#chance(this.#condition.reorderRatio) ? this.#sampleReorderDelayNs() : 0,
      duplicateDelayNs,
    };
  }

  /**
   * Decides what a degraded link does to a TCP segment. Returns null if the segment is lost, its
   * extra delay in nanoseconds if it is reordered, and 0 otherwise.
   *
   * A duplicate is counted in the statistics but not delivered, because TCP would discard it. A
   * bandwidth limit never causes a loss, because TCP senders slow down instead.
   */
  sampleSegmentDelayNs(): number | null {
    const { traffic } = this.#link;
    traffic.messages += 1;
    if (this.#chance(this.#condition.lossRatio)) {
      traffic.sent += 1;
      traffic.lost += 1;
      return null;
    }
    if (this.#chance(this.#condition.duplicateRatio)) {
      traffic.duplicated += 1;
    }
    if (!this.#chance(this.#condition.reorderRatio)) {
      return 0;
    }
    traffic.reordered += 1;
    return Math.min(maxSegmentDelayNs, this.#sampleReorderDelayNs());
  }

  /**
   * Decides whether a fault resets a connection while a response is being sent. Returns the number
   * of bytes that arrive before the reset, or null if there is no reset.
   *
   * `earlierCount` is the number of the connection's earlier responses, by which `reset-handshakes`
   * recognizes a handshake. It is 0 for a connection that is older than this degradation, so that
   * such a connection can be reset too and must repeat its handshake.
   */
  sampleResetOffset(response: Uint8Array, earlierCount: number): number | null {
    const { from, random } = this.#link;
    if (this.#resets('drop-responses')) {
      return 0;
    }
    if (earlierCount < handshakeResponseCount && this.#resets('reset-handshakes')) {
      return 0;
    }
    if (this.#acknowledgesCommit?.(from, response) === true && this.#resets('drop-commits')) {
      return 0;
    }
    if (response.length < 2 || !this.#resets('cut-responses')) {
      return null;
    }
    // One time in three, deliver the whole response before the reset. Only then does the client go
    // on to its next request, such as a COMMIT, which is lost on the broken connection.
    return random.integer(1, 3) === 1 ? response.length : random.integer(1, response.length - 1);
  }

  shouldResetIdle(): boolean {
    return this.#resets('reset-idle');
  }

  #resets(fault: ResetFault): boolean {
    if (!this.#chance(this.#condition.resetRatios[fault])) {
      return false;
    }
    this.#link.traffic[fault] += 1;
    return true;
  }

  #sampleReorderDelayNs(): number {
    const { random } = this.#link;
    return random.integer(1, random.pick(maxReorderDelaysNs));
  }

  #queueDelayNs(nowNs: number, byteCount: number): number {
    const { bandwidthBytesPerS } = this.#condition;
    if (bandwidthBytesPerS === Infinity) {
      return 0;
    }
    const link = this.#link.shared;
    link.queueEndNs = Math.max(nowNs, link.queueEndNs) + Math.ceil((byteCount * 1e9) / bandwidthBytesPerS);
    return link.queueEndNs - nowNs;
  }

  #chance(ratio: number): boolean {
    return ratio > 0 && this.#link.random.fraction() < ratio;
  }
}

function validateCondition({ bandwidthBytesPerS, ...condition }: LinkCondition): void {
  const { lossRatio, duplicateRatio, reorderRatio, resetRatios = {} } = condition;
  for (const ratio of [lossRatio, duplicateRatio, reorderRatio, ...Object.values(resetRatios)]) {
    assert(ratio === undefined || (ratio >= 0 && ratio <= 1), () => `ratio must be from 0 to 1, got ${ratio}`);
  }
  assert(bandwidthBytesPerS === undefined || bandwidthBytesPerS > 0, 'bandwidth must be > 0; cut the link instead');
}
