import { spawnSync } from 'node:child_process';
import { asChaosError, ChaosError } from '../../base/errors.ts';
import { exec } from './command.ts';
import { serialQueue } from './promises.ts';
import { type DroppedCounts, type NodeLinkFaults, noLinkFaults } from './protocol.ts';

/**
 * Drops and duplicates packets by address in this network namespace. Calls take effect in order.
 */
export interface PacketFilter {
  /**
   * Replaces the current drop and duplication rules with those in `desired`. Other link faults,
   * such as delays (`desired.degraded`), are not the filter's job.
   */
  apply(desired: NodeLinkFaults): Promise<void>;
  /** Starts or stops dropping all of the pod's packets. Other drop rules are unaffected. */
  dropAll(enabled: boolean): Promise<void>;
  dropped(): Promise<DroppedCounts>;
  /**
   * Returns the number of duplicated packets per destination address since the duplication rules
   * last changed.
   */
  duplicated(): Promise<Readonly<Record<string, number>>>;
}

/** Creates the packet filter. If that fails, every call that needs it rejects with the reason. */
export function packetFilter(): PacketFilter {
  let applied = noLinkFaults;
  let dropsAll = false;
  const ready = exec('nft', ['-f', '-'], setupScript).catch((thrown: unknown) => {
    throw new ChaosError('no-packet-filter', `cannot filter packets: ${asChaosError(thrown, 'nft').message}`, {
      remedy: 'the kernel of the Docker host needs nf_tables with per-element set counters (Linux 5.7 or later)',
    });
  });
  // Avoid an unhandled rejection. The calls that await `ready` report the error.
  ready.catch(() => undefined);

  const queue = serialQueue();
  const whenReady = <T>(work: () => Promise<T>): Promise<T> => queue(() => ready.then(work));

  return {
    apply: (desired) =>
      queue(async () => {
        const changes = [
          ...setUpdateCommands('inbound', applied.inbound, desired.inbound),
          ...setUpdateCommands('outbound', applied.outbound, desired.outbound),
          ...duplicationCommands(applied.duplicated, desired.duplicated),
        ];
        if (changes.length > 0) {
          await ready;
          await exec('nft', ['-f', '-'], changes.join('\n'));
        }
        applied = desired;
      }),
    dropAll: (enabled) =>
      whenReady(async () => {
        if (enabled === dropsAll) {
          return;
        }
        const policy = enabled ? 'drop' : 'accept';
        const chains = ['input', 'output'].map((chain) => `add chain ip ${table} ${chain} { policy ${policy}; }`);
        await exec('nft', ['-f', '-'], chains.join('\n'));
        dropsAll = enabled;
      }),
    dropped: () =>
      whenReady(async () => {
        const listing = await listCounters([...applied.inbound, ...applied.outbound]);
        return { inbound: droppedCounts(listing, 'inbound'), outbound: droppedCounts(listing, 'outbound') };
      }),
    duplicated: () => whenReady(async () => duplicatedCounts(await listCounters(Object.keys(applied.duplicated)))),
  };
}

export function nftVersion(): Promise<string> {
  return exec('nft', ['--version']).then((line) => line.trim());
}

const table = 'raft_chaos';

export function removePacketFilter(): void {
  spawnSync('nft', ['delete', 'table', 'ip', table]);
}

// The nft script that sets up the packet filter. It first deletes any table that a killed agent
// left behind. Each blocked address gets its own counter of dropped packets, which is unaffected
// when other addresses are blocked or unblocked.
const setupScript = `
add table ip ${table}
delete table ip ${table}
add table ip ${table}
add set ip ${table} inbound { type ipv4_addr; counter; }
add set ip ${table} outbound { type ipv4_addr; counter; }
add set ip ${table} inbound_ports { type ipv4_addr . inet_service; counter; }
add set ip ${table} outbound_ports { type ipv4_addr . inet_service; counter; }
add chain ip ${table} input { type filter hook input priority 0; policy accept; }
add chain ip ${table} output { type filter hook output priority 0; policy accept; }
add chain ip ${table} duplicates { type filter hook output priority 1; policy accept; }
add rule ip ${table} input ip saddr @inbound drop
add rule ip ${table} output ip daddr @outbound drop
add rule ip ${table} input meta l4proto { tcp, udp } ip saddr . th dport @inbound_ports drop
add rule ip ${table} input meta l4proto { tcp, udp } ip saddr . th sport @inbound_ports drop
add rule ip ${table} output meta l4proto { tcp, udp } ip daddr . th dport @outbound_ports drop
add rule ip ${table} output meta l4proto { tcp, udp } ip daddr . th sport @outbound_ports drop
`;

/**
 * Returns the nft commands that update an address set from `current` to `desired`. Addresses
 * present in both keep their counters.
 */
function setUpdateCommands(set: keyof DroppedCounts, current: readonly string[], desired: readonly string[]): string[] {
  const removed = current.filter((address) => !desired.includes(address));
  const added = desired.filter((address) => !current.includes(address));
  const command = (verb: 'add' | 'delete', addresses: readonly string[]) =>
    addresses.map((address) => {
      const name = address.includes(':') ? `${set}_ports` : set;
      return `${verb} element ip ${table} ${name} { ${address.replace(':', ' . ')} }`;
    });
  return [...command('delete', removed), ...command('add', added)];
}

/**
 * Returns the nft commands that replace the duplication rules with those in `desired`. Each rule is
 * tagged with its destination address in an nft comment, so that its counter can be looked up
 * later.
 */
function duplicationCommands(current: NodeLinkFaults['duplicated'], desired: NodeLinkFaults['duplicated']): string[] {
  if (JSON.stringify(current) === JSON.stringify(desired)) {
    return [];
  }
  const rules = Object.entries(desired).map(([address, ratio]) => {
    const randomMatch = `numgen random mod 1000 < ${Math.ceil(1000 * ratio)}`;
    return `add rule ip ${table} duplicates ip daddr ${address} ${randomMatch} counter dup to ${address} comment "${address}"`;
  });
  return [`flush chain ip ${table} duplicates`, ...rules];
}

/** The part of nft's JSON output that is used here. */
interface NftListing {
  readonly nftables: readonly {
    readonly set?: { readonly name: string; readonly elem?: readonly { readonly elem: Element }[] };
    readonly rule?: { readonly comment?: string; readonly expr: readonly { readonly counter?: Counter }[] };
  }[];
}
type Counter = { readonly packets: number };
type Element = { readonly val: string | { readonly concat: readonly [string, number] }; readonly counter: Counter };

/** Only the `addresses` in the rules have counters, so nft need not run if there are none. */
async function listCounters(addresses: readonly string[]): Promise<NftListing> {
  if (addresses.length === 0) {
    return { nftables: [] };
  }
  return JSON.parse(await exec('nft', ['-j', 'list', 'table', 'ip', table])) as NftListing;
}

function droppedCounts({ nftables }: NftListing, name: keyof DroppedCounts): Record<string, number> {
  const elements = nftables.flatMap(({ set }) => (set?.name.startsWith(name) ? (set.elem ?? []) : []));
  const keyOf = ({ val }: Element) => (typeof val === 'string' ? val : val.concat.join(':'));
  return Object.fromEntries(elements.map(({ elem }) => [keyOf(elem), elem.counter.packets]));
}

function duplicatedCounts({ nftables }: NftListing): Record<string, number> {
  const rules = nftables.flatMap(({ rule }): [string, number][] => {
    const counter = rule?.expr.find((part) => part.counter !== undefined)?.counter;
    return rule?.comment === undefined || counter === undefined ? [] : [[rule.comment, counter.packets]];
  });
  return Object.fromEntries(rules);
}
