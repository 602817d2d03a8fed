import { type ClusterInfo, defineSystem, Refused, type TestedNode } from 'raft-chaos';
import etcd, { encode, read } from './etcd.ts';

/**
 * etcd's lock service. It has a module of its own because some of its runs are rightly invalid: a
 * lease can expire while its owner still acts on the lock.
 */
export default defineSystem({
  ...etcd,
  options: {
    ...etcd.options,
    renew: { summary: 'when a client renews the lease of a lock', default: 'always', values: ['always', 'as-owner'] },
    sets: {
      summary: 'a key for each element, or one key that is changed under a lock; a fenced write checks the lock',
      default: 'keys',
      values: ['keys', 'locked', 'fenced'],
    },
  },
  guarantees: () => ({}),
  clients: {
    lock: lockClient,
    set: (node, cluster) => (cluster.options['sets'] === 'keys' ? setClient(node) : lockedSetClient(node, cluster)),
  },
});

/**
 * Each element is a separate key. `0` is the character after `/`, so the range has all keys of one
 * set.
 */
function setClient(node: TestedNode) {
  return {
    add: (set: string, element: number) => node.post('/v3/kv/put', { key: encode(`${set}/${element}`) }),
    read: async (set: string) => {
      const range = { key: encode(`${set}/`), range_end: encode(`${set}0`) };
      const { kvs = [] } = await node.post<{ kvs?: { key: string }[] }>('/v3/kv/range', range);
      return kvs.map(({ key }) => Number(Buffer.from(key, 'base64').toString().split('/').at(-1)));
    },
  };
}

function lockClient(node: TestedNode, cluster: ClusterInfo) {
  let lease: Lease | undefined;
  return {
    acquire: async (name: string) => {
      lease = new Lease(node, cluster);
      await lease.lock(name);
      return true;
    },
    release: async () => lease?.revoke(),
    close: () => lease?.abandon(),
  };
}

/** Keeps each set in one key, which is read and written back under a lock. */
function lockedSetClient(node: TestedNode, cluster: ClusterInfo) {
  return {
    read: async (set: string) => (await read<number[]>(node, set))?.value ?? null,
    add: async (set: string, element: number) => {
      const lease = new Lease(node, cluster);
      try {
        const isHeld = { key: await lease.lock(`lock-${set}`), target: 'CREATE', result: 'GREATER', createRevision: 0 };
        const value = encode(JSON.stringify([...((await read<number[]>(node, set))?.value ?? []), element]));
        const compare = cluster.options['sets'] === 'fenced' ? [isHeld] : [];
        const success = [{ requestPut: { key: encode(set), value } }];
        const { succeeded } = await node.post<{ succeeded?: boolean }>('/v3/kv/txn', { compare, success });
        if (succeeded !== true) {
          throw new Refused('the lock was lost', 'lock-lost');
        }
      } finally {
        // If this fails, the lease expires.
        lease.revoke().catch(() => undefined);
      }
    },
  };
}

/** The shortest lease that etcd grants with its default election timeout, in seconds. */
const leaseSeconds = 2;

/** A lease for one lock of etcd's lock service. */
class Lease {
  readonly #node: TestedNode;
  readonly #id: Promise<string>;
  readonly #renewsWhileWaiting: boolean;
  #timer: NodeJS.Timeout | undefined;
  #isAbandoned = false;

  constructor(node: TestedNode, { options }: ClusterInfo) {
    this.#node = node;
    this.#renewsWhileWaiting = options['renew'] === 'always';
    this.#id = node.post<{ ID: string }>('/v3/lease/grant', { TTL: leaseSeconds }).then(({ ID }) => ID);
  }

  /** Waits for the lock. Resolves to the key that exists for as long as the lock is held. */
  async lock(name: string): Promise<string> {
    const lease = await this.#id;
    if (this.#renewsWhileWaiting) {
      this.#keepAlive(lease);
    }
    const { key } = await this.#node.post<{ key: string }>('/v3/lock/lock', { name: encode(name), lease });
    if (!this.#renewsWhileWaiting) {
      this.#keepAlive(lease);
    }
    return key;
  }

  /** Stops renewing the lease, so that it expires. */
  abandon(): void {
    this.#isAbandoned = true;
    clearInterval(this.#timer);
  }

  async revoke(): Promise<void> {
    this.abandon();
    await this.#node.post('/v3/lease/revoke', { ID: await this.#id });
  }

  #keepAlive(lease: string): void {
    if (this.#isAbandoned) {
      return;
    }
    const renew = () => void this.#node.post('/v3/lease/keepalive', { ID: lease }).catch(() => undefined);
    renew();
    this.#timer = setInterval(renew, (leaseSeconds * 1000) / 4);
  }
}
