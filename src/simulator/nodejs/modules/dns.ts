import dns from 'node:dns';
import { isIP } from 'node:net';
import { promisify } from 'node:util';
import { bindContext } from '../../../base/bind-context.ts';
import { unknownHostWarning } from '../../../system/stubs.ts';
import { type ModuleExports, overrideModule } from '../override-module.ts';
import type { SimProcess } from '../sim-process.ts';
import { systemError } from '../system-error.ts';
import { isLoopback } from './host-addresses.ts';

/** The duration of a DNS query, in milliseconds of virtual time. */
const queryLatencyMs = 0.02;

type Done = (error: Error | null, ...results: readonly unknown[]) => void;

export interface LookupOptions {
  readonly all?: boolean;
}

export type Lookup = (name: string, options: LookupOptions, done: Done) => void;

/**
 * The `node:dns` functions that always fail with `ENODATA`, because simulated hosts have only A
 * records. Each maps to the query name that Node shows in the error message.
 */
const unsupportedQueries = {
  resolve6: 'queryAaaa',
  resolveCaa: 'queryCaa',
  resolveCname: 'queryCname',
  resolveMx: 'queryMx',
  resolveNaptr: 'queryNaptr',
  resolveNs: 'queryNs',
  resolvePtr: 'queryPtr',
  resolveSoa: 'querySoa',
  resolveSrv: 'querySrv',
  resolveTlsa: 'queryTlsa',
  resolveTxt: 'queryTxt',
  resolveAny: 'queryAny',
  reverse: 'getHostByAddr',
} as const;

/** A version of `node:dns` that resolves only the simulation's host names. */
export function createDnsModule(simProcess: SimProcess): ModuleExports {
  const { lookup, lookupPromise } = createLookup(simProcess);
  const { lookupService, lookupServicePromise } = createLookupService(simProcess);
  const queries = createQueries(simProcess);
  const promises = Object.fromEntries(Object.entries(queries).map(([name, query]) => [name, promisify(query)]));
  const servers = { setServers: () => undefined, getServers: () => [] };
  return overrideModule(dns, {
    ...queries,
    ...servers,
    lookup,
    lookupService,
    Resolver: createResolverClass(queries),
    promises: {
      ...promises,
      ...servers,
      lookup: lookupPromise,
      lookupService: lookupServicePromise,
      Resolver: createResolverClass(promises),
    },
  });
}

/**
 * Resolves a host name to an IP address. Returns undefined, and adds a warning to the run, if the
 * simulation has no such host.
 */
function findAddress({ addresses, machine }: SimProcess, name: string): string | undefined {
  if (name === 'localhost' || name === '') {
    return '127.0.0.1';
  }
  const address = isIP(name) === 0 ? addresses.addressOf(name) : name;
  if (address === undefined) {
    machine.warn?.(unknownHostWarning(name));
  }
  return address;
}

/** Creates `lookup(name, [options], callback)`, which sockets use too, and its promise variant. */
function createLookup(simProcess: SimProcess) {
  function lookup(name: string, ...rest: readonly unknown[]): object {
    // If the callback is missing, call Node's `lookup` so that it throws the usual error.
    if (typeof rest.at(-1) !== 'function') {
      dns.lookup(name, undefined as never);
    }
    const done = bindContext(rest.at(-1) as Done);
    const options: LookupOptions = typeof rest[0] === 'object' && rest[0] !== null ? rest[0] : {};
    const { all = false } = options;
    simProcess.schedule(isIP(name) === 0 ? queryLatencyMs : 0, () => {
      const address = findAddress(simProcess, name);
      if (address === undefined) {
        simProcess.print(`Not simulated: unknown host ${name}\n`);
        done(systemError('ENOTFOUND', 'getaddrinfo', { hostname: name }));
      } else if (all) {
        done(null, [{ address, family: isIP(address) }]);
      } else {
        done(null, address, isIP(address));
      }
    });
    return {};
  }

  const lookupPromise = (name: string, options: LookupOptions = {}): Promise<unknown> =>
    new Promise((resolve, reject) => {
      lookup(name, options, (error: Error | null, address: unknown, family: unknown) => {
        if (error === null) {
          resolve(options.all === true ? address : { address, family });
        } else {
          reject(error);
        }
      });
    });
  Object.defineProperty(lookup, promisify.custom, { value: lookupPromise });
  return { lookup, lookupPromise };
}

/**
 * Creates `lookupService`. Simulated machines have no /etc/services, so it reports the port number
 * as the service's name.
 */
function createLookupService(simProcess: SimProcess) {
  function lookupService(address: string, port: number, callback: Done): void {
    // For invalid arguments, call Node's function so that it throws the usual error. The callback
    // is left out, so that it cannot send a real query.
    if (isIP(address) === 0 || typeof callback !== 'function') {
      dns.lookupService(address, port, undefined as never);
    }
    const done = bindContext(callback);
    simProcess.schedule(queryLatencyMs, () => {
      const hostname = isLoopback(address) ? 'localhost' : simProcess.addresses.hostAt(address);
      if (hostname === undefined) {
        done(systemError('ENOTFOUND', 'getnameinfo', { hostname: address }));
      } else {
        done(null, hostname, String(port));
      }
    });
  }

  const lookupServicePromise = (address: string, port: number): Promise<unknown> =>
    new Promise((resolve, reject) => {
      lookupService(address, port, (error, hostname, service) =>
        error ? reject(error) : resolve({ hostname, service }),
      );
    });
  Object.defineProperty(lookupService, promisify.custom, { value: lookupServicePromise });
  return { lookupService, lookupServicePromise };
}

/** Creates the functions that would ask a name server, such as `resolve4`, keyed by name. */
function createQueries(simProcess: SimProcess) {
  const resolve4 = (name: string, ...rest: readonly unknown[]): void => {
    const done = bindContext(rest.at(-1) as Done);
    const withTtl = (rest[0] as { readonly ttl?: boolean }).ttl === true;
    simProcess.schedule(queryLatencyMs, () => {
      const address = findAddress(simProcess, name);
      if (address === undefined) {
        done(systemError('ENOTFOUND', 'queryA', { hostname: name }));
      } else {
        done(null, [withTtl ? { address, ttl: 60 } : address]);
      }
    });
  };

  const noDataQuery =
    (syscall: string) =>
    (name: string, ...rest: readonly unknown[]): void => {
      const done = bindContext(rest.at(-1) as Done);
      simProcess.schedule(queryLatencyMs, () => done(systemError('ENODATA', syscall, { hostname: name })));
    };
  const resolve = (name: string, ...rest: readonly unknown[]): void => {
    const type = typeof rest[0] === 'string' ? rest[0] : 'A';
    const query = type === 'A' ? resolve4 : noDataQuery(`query${type}`);
    query(name, ...rest.slice(-1));
  };

  const noDataQueries = Object.fromEntries(
    Object.entries(unsupportedQueries).map(([name, call]) => [name, noDataQuery(call)]),
  );
  return { resolve4, resolve, ...noDataQueries };
}

function createResolverClass(calls: object): new () => object {
  class Resolver {
    setServers(): void {}
    getServers(): readonly string[] {
      return [];
    }
    cancel(): void {}
    setLocalAddress(): void {}
  }
  Object.assign(Resolver.prototype, calls);
  return Resolver;
}
