// The time zone and the locale of a simulated process follow from its own environment variables,
// and never from the host's. Otherwise a seed would give different runs on different machines.

import process from 'node:process';

type Env = Readonly<Record<string, string | undefined>>;

/**
 * The simulated time zone that is in effect, and the host's original value of TZ. Null while the
 * host's own time zone is in effect.
 */
let timeZones: { readonly simulated: string; readonly host: string | undefined } | null = null;

/**
 * Switches the real process to the time zone of a simulated process. Switching is slow, because it
 * clears V8's date caches, so it is not undone after each event.
 */
export function useTimeZone({ TZ: simulated = 'UTC' }: Env): void {
  if (timeZones?.simulated === simulated) {
    return;
  }
  timeZones = { simulated, host: timeZones === null ? process.env['TZ'] : timeZones.host };
  process.env['TZ'] = simulated;
}

export function restoreTimeZone(): void {
  if (timeZones === null) {
    return;
  }
  if (timeZones.host === undefined) {
    delete process.env['TZ'];
  } else {
    process.env['TZ'] = timeZones.host;
  }
  timeZones = null;
}

/** Turns a POSIX locale, such as `de_DE.UTF-8`, into a language tag, such as `de-DE`. */
function localeFromEnv({ LC_ALL, LC_MESSAGES, LANG }: Env): string {
  const posixLocale = LC_ALL ?? LC_MESSAGES ?? LANG ?? '';
  const match = /^[a-z]{2,3}(_[A-Z]{2})?(?![a-zA-Z])/.exec(posixLocale);
  return match === null ? 'en-US' : match[0].replace('_', '-');
}

/** Returns the simulated process whose code is running, or null. */
type GetProcess = () => { readonly env: Env; readonly machine: { readonly clock: { wallMs(): number } } } | null;

type Callable = (...args: unknown[]) => unknown;

/**
 * Makes the locale-dependent functions of `realm`, a global object, default to the simulated
 * process's locale. Setting environment variables would not work, because Node's
 * internationalization library (ICU) reads them only once. Outside simulated processes, the
 * behaviour is unchanged.
 */
export function patchLocale(realm: typeof globalThis, currentProcess: GetProcess): void {
  const intlClasses = Object.getOwnPropertyNames(realm.Intl).filter((name) => /^[A-Z]/.test(name) && name !== 'Locale');
  patchLocaleArgument(realm.Intl, intlClasses, 0, currentProcess);
  // Some builds of Node.js lack `Temporal`.
  const temporalNames = Object.getOwnPropertyNames(realm.Temporal ?? {}).filter((name) => name !== 'Now');
  const temporalClasses = temporalNames.map((name) => Reflect.get(realm.Temporal, name) as Callable);
  for (const { prototype } of [realm.Date, realm.Number, realm.BigInt, realm.String, ...temporalClasses]) {
    const methods = Object.getOwnPropertyNames(prototype).filter((name) => name.startsWith('toLocale'));
    patchLocaleArgument(prototype, methods, 0, currentProcess);
  }
  patchLocaleArgument(realm.String.prototype, ['localeCompare'], 1, currentProcess);

  patchTimeZoneNames(realm, currentProcess);
  patchDefaultDate(realm, currentProcess);
}

/** Patches functions or classes of `owner` that take their locales as argument `localeIndex`. */
function patchLocaleArgument(
  owner: object,
  names: readonly string[],
  localeIndex: number,
  currentProcess: GetProcess,
): void {
  const withLocale = (args: unknown[]): unknown[] => {
    const env = currentProcess()?.env;
    if (env === undefined) {
      return args;
    }
    // Append the process's default locale as a fallback for unsupported ones. Pass a single
    // string where possible, because V8 has a fast path for it.
    const requested = args[localeIndex];
    const fallback = localeFromEnv(env);
    const locales = requested === undefined || requested === fallback ? fallback : [requested, fallback].flat();
    const patchedArgs = [...args];
    patchedArgs[localeIndex] = locales;
    return patchedArgs;
  };

  for (const name of names.filter((key) => key in owner)) {
    const patched = new Proxy(Reflect.get(owner, name) as Callable, {
      apply: (real, self, args) => Reflect.apply(real, self, withLocale(args)),
      construct: (real, args, newTarget) => Reflect.construct(real, withLocale(args), newTarget),
    });
    Reflect.set(owner, name, patched);
  }
}

/**
 * Makes `toString` and `toTimeString` of dates name the time zone in the process's locale instead
 * of the host's.
 */
function patchTimeZoneNames(realm: typeof globalThis, currentProcess: GetProcess): void {
  for (const name of ['toString', 'toTimeString'] as const) {
    const real = realm.Date.prototype[name];
    realm.Date.prototype[name] = function (this: Date): string {
      if (currentProcess() === null) {
        return real.call(this);
      }
      // The zone's name cannot be formatted alone, so format it with the year, and then drop the
      // year.
      const zoneName = (): string =>
        this.toLocaleString(undefined, { timeZoneName: 'long', year: 'numeric' }).replace(/^\S+ /, '');
      return real.call(this).replace(/\(.*\)$/, () => `(${zoneName()})`);
    };
  }
}

/**
 * Makes `format` and `formatToParts` default to the virtual time. Without an argument they would
 * read the real clock.
 */
function patchDefaultDate(realm: typeof globalThis, currentProcess: GetProcess): void {
  const { DateTimeFormat } = realm.Intl;
  // `format` is not a method, but a getter that returns a bound function.
  const getFormat = Object.getOwnPropertyDescriptor(DateTimeFormat.prototype, 'format')?.get;
  const { formatToParts } = DateTimeFormat.prototype;
  const now = (): number | undefined => currentProcess()?.machine.clock.wallMs();
  Object.defineProperty(DateTimeFormat.prototype, 'format', {
    get(this: Intl.DateTimeFormat) {
      const format = getFormat?.call(this) as Callable;
      return (date: unknown = now()) => format(date);
    },
  });
  DateTimeFormat.prototype.formatToParts = function (
    this: Intl.DateTimeFormat,
    date: number | Date | undefined = now(),
  ) {
    return formatToParts.call(this, date);
  };
}
