import type { ChaosError } from '../../base/errors.ts';
import type { Clock, Timer } from '../../base/ports/clock.ts';
import { descriptorRemedies } from '../errors.ts';
import type { NoticeCode } from '../notices.ts';
import { outageMs } from './limits.ts';

/** The reason why this node has no connection to a peer. */
export interface Trouble {
  /** A sentence about this node with the subject omitted, such as "cannot reach n2 at 10.0.0.2:7000: nothing listens there". */
  readonly what: string;
  /** Advice for the operator. Null if a notice has already reported this problem. */
  readonly remedy: string | null;
}

interface Reason {
  readonly why: string;
  readonly remedy: string;
}

const path = 'See whether that machine runs, and whether a firewall or a wrong address is in the way.';
const lookUp = 'See whether the name servers answer, or give the IP address.';

/** The reasons reported while a connection attempt is still in progress. */
export const unfinished = {
  lookingUp: { why: 'its name is still being looked up', remedy: lookUp },
  connecting: { why: 'there is no answer yet', remedy: path },
} satisfies Record<string, Reason>;

const reasons: Readonly<Record<string, Reason>> = {
  ECONNREFUSED: { why: 'nothing listens there', remedy: 'Start that node, or correct its address.' },
  ENOTFOUND: { why: 'there is no host of that name', remedy: 'Correct the name, or add it to the DNS.' },
  EAI_AGAIN: { why: 'the name servers do not answer', remedy: lookUp },
  EHOSTUNREACH: { why: 'no way leads to that host', remedy: path },
  ENETUNREACH: { why: 'no way leads to that network', remedy: path },
  EMFILE: { why: 'this process has no free file descriptor', remedy: descriptorRemedies.EMFILE },
  ENFILE: { why: 'this machine has no free file descriptor', remedy: descriptorRemedies.ENFILE },
};

/**
 * Explains why a connection closed. If this node closed it because the peer was silent, `silentMs` is the timeout that expired. Otherwise, `silentMs`
 * is null.
 */
export function reasonOf(isConnected: boolean, silentMs: number | null, error: ChaosError | null): Reason {
  if (silentMs !== null && !isConnected) {
    const remedy = `${path} If the nodes are far apart, raise \`params.electionTimeoutMs\`.`;
    return { why: `no answer within ${silentMs} ms`, remedy };
  }
  if (silentMs !== null) {
    const remedy = 'See whether that node hangs, or whether another program listens there.';
    return { why: `it takes connections, but has not answered for ${silentMs} ms`, remedy };
  }
  const known = reasons[error?.code ?? ''];
  const remedy =
    'See the notices of that node, and whether another program listens there. Either all nodes have `tls` or none.';
  return known ?? { why: `the connection has ended${error === null ? '' : ` with ${error.code}`}`, remedy };
}

/** A period during which a peer is disconnected. A long outage triggers one notice with the reasons, and another when it ends. */
export class Outage {
  readonly #clock: Clock;
  readonly #peer: string;
  readonly #tell: (what: string, code: NoticeCode) => void;
  /** The reason the current connection attempt has not succeeded yet; null if no attempt has been made. */
  #attempt: Trouble | null = null;
  /** The last failure at each address. */
  readonly #failures = new Map<string, Trouble>();
  #isRefused = false;
  #timer: Timer | null = null;
  #isTold = false;

  constructor(clock: Clock, peer: string, tell: (what: string, code: NoticeCode) => void) {
    this.#clock = clock;
    this.#peer = peer;
    this.#tell = tell;
  }

  get troubles(): readonly Trouble[] {
    if (this.#failures.size > 0) return [...this.#failures.values()];
    return this.#attempt === null ? [] : [this.#attempt];
  }

  attempts(address: string, reason: Reason): void {
    this.#attempt = this.#trouble(address, reason);
    this.#isRefused = false;
    this.#timer ??= this.#clock.setTimer(outageMs, () => {
      this.#isTold = true;
      for (const { what, remedy } of this.troubles) {
        if (remedy !== null) this.#tell(`${what}. ${remedy}`, 'unreachable');
      }
    });
  }

  failed(address: string, reason: Reason): void {
    if (!this.#isRefused) this.#failures.set(address, this.#trouble(address, reason));
  }

  /** Records that either side refused the connection. The refusal is reported in a separate notice. */
  refused(address: string, what: string): void {
    this.#isRefused = true;
    this.#failures.set(address, { what, remedy: null });
  }

  #trouble(address: string, { why, remedy }: Reason): Trouble {
    return { what: `cannot reach ${this.#peer} at ${address}: ${why}`, remedy };
  }

  /** Clears the recorded failures. Called when the peer's addresses change. */
  forget(): void {
    this.#failures.clear();
  }

  /** Ends the outage. Called once the peer is connected. */
  end(): void {
    if (this.#isTold) this.#tell(`reaches ${this.#peer} again`, 'reachable');
    this.stop();
  }

  stop(): void {
    this.#timer?.cancel();
    this.#timer = null;
    this.#isTold = false;
    this.#attempt = null;
    this.forget();
  }
}
