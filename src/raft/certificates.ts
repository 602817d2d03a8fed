import { asChaosError } from '../base/errors.ts';
import { plural } from '../base/format.ts';
import type { Clock, Timer } from '../base/ports/clock.ts';
import { type TlsNetwork, type TlsOptions, tlsKeys } from '../base/ports/network.ts';
import { NoticeFilter, type NoticeListener } from './notices.ts';

/** How often a node reloads and checks its certificates, in milliseconds. */
const certificateReloadIntervalMs = 10_000;

const hourMs = 3_600_000;
const dayMs = 24 * hourMs;
/**
 * Expiry warnings begin when this fraction of a certificate's validity period remains, but never
 * more than `maxExpiryWarningDays` days before expiry.
 */
const expiryWarningFraction = 0.2;
const maxExpiryWarningDays = 30;

/**
 * Manages a node's certificates. They can be replaced while the node is running, and a notice warns
 * when they are about to expire.
 */
export class Certificates {
  readonly #clock: Clock;
  readonly #network: TlsNetwork;
  readonly #notices: NoticeFilter;
  #options: TlsOptions;
  #reloadTimer: Timer | null = null;

  /** `options` holds the certificates that the network is currently using. */
  constructor(clock: Clock, network: TlsNetwork, options: TlsOptions, notify: NoticeListener) {
    this.#clock = clock;
    this.#network = network;
    this.#options = options;
    this.#notices = new NoticeFilter(clock, notify);
  }

  /** Loads the certificates now, and then periodically until `stopReloading` is called. */
  startReloading(load: () => TlsOptions): void {
    // The timer comes first, because `load` or a notice's listener may stop the node.
    this.#reloadTimer = this.#clock.setTimer(certificateReloadIntervalMs, () => this.startReloading(load));
    this.reload(load);
  }

  stopReloading(): void {
    this.#reloadTimer?.cancel();
  }

  /** Switches to the certificates that `load` returns, and warns if they expire soon. */
  reload(load: () => TlsOptions): void {
    try {
      this.#install(load());
    } catch (error) {
      // Keep using the old certificates, and only emit a notice. The error may be temporary: the
      // certificate and key files do not match while an operator replaces them one at a time.
      const { message } = asChaosError(error, 'tls');
      this.#notices.report(`cannot reload certificates, keeping the current ones: ${message}`, 'bad-certificate');
    }
    this.#network.closeExpired(this.#clock.wallMs());
    this.#warnAboutExpiry();
  }

  #install(options: TlsOptions): void {
    if (tlsKeys.every((name) => options[name] === this.#options[name])) {
      return;
    }
    this.#network.renew(options);
    this.#options = options;
    this.#notices.reset();
  }

  #warnAboutExpiry(): void {
    const { fromMs, untilMs } = this.#network.validity;
    const remainingMs = untilMs - this.#clock.wallMs();
    const date = new Date(untilMs).toISOString();
    if (remainingMs <= 0) {
      const message = `certificate expired ${formatHoursOrDays(-remainingMs)} ago, on ${date}: new peer connections will fail until it is renewed`;
      this.#notices.report(message, 'expired-certificate');
    } else if (remainingMs < Math.min(maxExpiryWarningDays * dayMs, expiryWarningFraction * (untilMs - fromMs))) {
      const message = `certificate expires in ${formatHoursOrDays(remainingMs)}, on ${date}: renew it before then`;
      this.#notices.report(message, 'expiring-certificate');
    }
  }
}

/**
 * Formats a duration for a notice, in whole days or hours. A notice is repeated only when its text
 * changes, so this coarse rounding limits an expiry warning to once per day or hour.
 */
function formatHoursOrDays(ms: number): string {
  if (ms < hourMs) {
    return 'less than an hour';
  }
  return ms < 2 * dayMs ? plural(Math.floor(ms / hourMs), 'hour') : plural(Math.floor(ms / dayMs), 'day');
}
