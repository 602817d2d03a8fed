import { spawnSync } from 'node:child_process';
import { asChaosError, ChaosError } from '../../../base/errors.ts';
import { run } from './command.ts';
import { serialQueue } from './in-order.ts';
import { type DroppedCounts, type LinkFaultsAt, noLinkFaults } from './protocol.ts';

/** Drops and duplicates packets by address in this network namespace. Calls take effect in order. */
export interface PacketFilter {
  /** Replaces the current drop and duplication rules with those in `wanted`. Ignores `wanted.degraded`. */
  apply(wanted: LinkFaultsAt): Promise<void>;
  /** Starts or stops dropping all of the pod's packets. Other drop rules are unaffected. */
  silence(isSilent: boolean): Promise<void>;
  dropped(): Promise<DroppedCounts>;
  /** Returns the number of duplicated packets per destination address since the duplication rules last changed. */
  duplicated(): Promise<Readonly<Record<string, number>>>;
}

/** Creates the packet filter. If that fails, every call rejects with the reason. */
export function packetFilter(): PacketFilter {
  let applied = noLinkFaults;
  const ready = run('nft', ['-f', '-'], setUp).catch((thrown: unknown) => {
    throw new ChaosError('no-packet-filter', asChaosError(thrown, 'setting up').message, {
      remedy: 'the kernel of the engine needs nf_tables with sets that count by element (Linux 5.7 or later)',
    });
  });
  ready.catch(() => undefined);
  const queue = serialQueue();
  const onceReady = <T>(work: () => Promise<T>): Promise<T> => queue(() => ready.then(work));
  return {
    apply: (wanted) =>
      onceReady(async () => {
        const changes = [
          ...difference('inbound', applied.inbound, wanted.inbound),
          ...difference('outbound', applied.outbound, wanted.outbound),
          ...duplicatesIn(applied.duplicated, wanted.duplicated),
        ];
        if (changes.length > 0) await run('nft', ['-f', '-'], changes.join('\n'));
        applied = wanted;
      }),
    silence: (isSilent) =>
      onceReady(async () => {
        const policy = isSilent ? 'drop' : 'accept';
        const chains = ['input', 'output'].map((chain) => `add chain ip ${table} ${chain} { policy ${policy}; }`);
        await run('nft', ['-f', '-'], chains.join('\n'));
      }),
    dropped: () =>
      onceReady(async () => {
        const listing = await list();
        return { inbound: countsIn(listing, 'inbound'), outbound: countsIn(listing, 'outbound') };
      }),
    duplicated: () => onceReady(async () => duplicatesOf(await list())),
  };
}

export function nftVersion(): Promise<string> {
  return run('nft', ['--version']).then((line) => line.trim());
}

const table = 'raft_chaos';

export function removePacketFilter(): void {
  spawnSync('nft', ['delete', 'table', 'ip', table]);
}

// The nft script that sets up the packet filter. It first deletes any table that a killed agent left behind. Each blocked address gets its own
// counter of dropped packets, which is unaffected when other addresses are blocked or unblocked.
const setUp = `
add table ip ${table}
delete table ip ${table}
add table ip ${table}
add set ip ${table} inbound { type ipv4_addr; counter; }
add set ip ${table} outbound { type ipv4_addr; counter; }
add chain ip ${table} input { type filter hook input priority 0; policy accept; }
add chain ip ${table} output { type filter hook output priority 0; policy accept; }
add chain ip ${table} duplicates { type filter hook output priority 1; policy accept; }
add rule ip ${table} input ip saddr @inbound drop
add rule ip ${table} output ip daddr @outbound drop
`;

/** Returns the nft commands that update an address set from `before` to `wanted`. Addresses present in both keep their counters. */
function difference(set: keyof DroppedCounts, before: readonly string[], wanted: readonly string[]): string[] {
  const gone = before.filter((address) => !wanted.includes(address));
  const added = wanted.filter((address) => !before.includes(address));
  const command = (verb: 'add' | 'delete', addresses: readonly string[]) =>
    addresses.length === 0 ? [] : [`${verb} element ip ${table} ${set} { ${addresses.join(', ')} }`];
  return [...command('delete', gone), ...command('add', added)];
}

/**
 * Returns the nft commands that replace the duplication rules with those in `wanted`. Each rule is tagged with its destination address in an nft
 * comment, so that its counter can be looked up later.
 */
function duplicatesIn(before: LinkFaultsAt['duplicated'], wanted: LinkFaultsAt['duplicated']): string[] {
  if (JSON.stringify(before) === JSON.stringify(wanted)) return [];
  const rules = Object.entries(wanted).map(([address, ratio]) => {
    const isDrawn = `numgen random mod 1000 < ${Math.ceil(1000 * ratio)}`;
    return `add rule ip ${table} duplicates ip daddr ${address} ${isDrawn} counter dup to ${address} comment "${address}"`;
  });
  return [`flush chain ip ${table} duplicates`, ...rules];
}

/** The part of nft's JSON output that is used here. */
interface Listing {
  readonly nftables: readonly {
    readonly set?: { readonly name: string; readonly elem?: readonly { readonly elem: Element }[] };
    readonly rule?: { readonly comment?: string; readonly expr: readonly { readonly counter?: Counter }[] };
  }[];
}
type Counter = { readonly packets: number };
type Element = { readonly val: string; readonly counter: Counter };

async function list(): Promise<Listing> {
  return JSON.parse(await run('nft', ['-j', 'list', 'table', 'ip', table])) as Listing;
}

function countsIn({ nftables }: Listing, name: keyof DroppedCounts): Record<string, number> {
  const set = nftables.find((item) => item.set?.name === name)?.set;
  return Object.fromEntries((set?.elem ?? []).map(({ elem }) => [elem.val, elem.counter.packets]));
}

function duplicatesOf({ nftables }: Listing): Record<string, number> {
  const rules = nftables.flatMap(({ rule }): [string, number][] => {
    const counter = rule?.expr.find((part) => part.counter !== undefined)?.counter;
    return rule?.comment === undefined || counter === undefined ? [] : [[rule.comment, counter.packets]];
  });
  return Object.fromEntries(rules);
}
