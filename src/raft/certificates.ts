import { asChaosError, type Outcome } from '../base/errors.ts';
import type { Clock } from '../base/ports/clock.ts';
import { type TlsNetwork, type TlsOptions, tlsKeys } from '../base/ports/network.ts';
import { Notices, type Tell } from './notices.ts';

/** How often a node reloads and checks its certificates, in milliseconds. */
export const certificatesEveryMs = 10_000;

const hourMs = 3_600_000;
const dayMs = 24 * hourMs;
/** Expiry warnings begin when this fraction of a certificate's validity period remains, but never more than `lastDays` days before expiry. */
const lastPart = 0.2;
const lastDays = 30;

/** Manages a node's certificates. They can be replaced while the node is running, and a notice warns when they are about to expire. */
export class Certificates {
  readonly #clock: Clock;
  readonly #network: TlsNetwork;
  readonly #notices: Notices;
  #options: TlsOptions;

  /** `options` holds the certificates that the network is currently using. */
  constructor(clock: Clock, network: TlsNetwork, options: TlsOptions, tell: Tell) {
    this.#clock = clock;
    this.#network = network;
    this.#options = options;
    this.#notices = new Notices(clock, tell);
  }

  /**
   * Switches to new certificates, if any, and warns about certificates that expire soon. Called every `certificatesEveryMs`. `read` is the result of
   * reloading the certificates.
   */
  keep(read: Outcome<TlsOptions>): void {
    try {
      if (!read.ok) throw read.error;
      this.#use(read.value);
    } catch (error) {
      // Keep using the old certificates, and only emit a notice. The error may be temporary: the certificate and key files do not match while an
      // operator replaces them one at a time.
      const { message } = asChaosError(error, 'tls');
      this.#notices.notice(`goes on with the earlier certificates: ${message}`, 'bad-certificate');
    }
    this.#network.endOutdated(this.#clock.wallMs());
    this.#tellEnd();
  }

  #use(options: TlsOptions): void {
    if (tlsKeys.every((name) => options[name] === this.#options[name])) return;
    this.#network.renew(options);
    this.#options = options;
    this.#notices.forget();
  }

  #tellEnd(): void {
    const { fromMs, untilMs } = this.#network.validTime;
    const leftMs = untilMs - this.#clock.wallMs();
    const date = new Date(untilMs).toISOString();
    if (leftMs <= 0) {
      const what = `has a certificate that expired ${shownTime(-leftMs)} ago, on ${date}: no node accepts a new connection to or from this one until it is renewed`;
      this.#notices.notice(what, 'expired-certificate');
    } else if (leftMs < Math.min(lastDays * dayMs, lastPart * (untilMs - fromMs))) {
      const what = `has a certificate that expires in ${shownTime(leftMs)}, on ${date}: renew it before`;
      this.#notices.notice(what, 'ending-certificate');
    }
  }
}

/**
 * Formats a duration for a notice, in whole days or hours. A notice is repeated only when its text changes, so this coarse rounding limits an expiry
 * warning to once per day or hour.
 */
function shownTime(ms: number): string {
  const [count, unit] = ms < 2 * dayMs ? [Math.floor(ms / hourMs), 'hour'] : [Math.floor(ms / dayMs), 'day'];
  if (count === 0) return 'less than an hour';
  return `${count} ${unit}${count === 1 ? '' : 's'}`;
}
