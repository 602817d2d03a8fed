import { it } from 'vitest';
import type { Callback } from '../../src/base/errors.ts';
import { type Clock, sleep, toPromise } from '../../src/base/ports/clock.ts';
import type { Disk, DiskFile } from '../../src/base/ports/disk.ts';
import { Raft, type RaftConfig } from '../../src/raft/index.ts';
import type { Step } from '../../src/raft/protocol/events.ts';
import { encodeFrame, type Frame } from '../../src/raft/transport/frames.ts';
import { type MemoryWorld, memoryWorld } from '../../src/simulator/world/world.ts';
import { port } from './transport/peers.ts';

export const names = ['n1', 'n2', 'n3'];

/**
 * Nodes of one world that can be started again, also at other hosts; their notices are recorded.
 */
export class Nodes {
  readonly world: MemoryWorld = memoryWorld(1);
  readonly notices: string[] = [];
  readonly #running = new Map<string, Raft>();
  #probes = 0;

  get clock(): Clock {
    return this.world.clock;
  }

  /** With the disk of the host `home`, and the network of the host in its address. */
  async start(
    self: string,
    peers: Record<string, string>,
    more: Partial<RaftConfig> = {},
    step?: Step,
    home = self,
  ): Promise<Raft> {
    const host = peers[self]!.split(':')[0]!;
    const ports = this.world.host(home).start();
    const { network } = host === home ? ports : this.world.host(host).start();
    const onNotice = (description: string) => void this.notices.push(`${self} ${description}`);
    const raft = new Raft(
      { peers, self, path: 'data', onNotice, ...more },
      { ...ports, network, ...(step && { step }) },
    );
    this.#running.set(home, raft);
    await raft.start();
    return raft;
  }

  async startAll(peers: Record<string, string>): Promise<Raft[]> {
    return await Promise.all(Object.keys(peers).map((self) => this.start(self, peers)));
  }

  async stop(...homes: string[]): Promise<void> {
    await Promise.all(homes.map((home) => this.#running.get(home)?.stop({ graceful: false })));
    for (const home of homes) {
      this.world.host(home).crash();
    }
  }

  /**
   * Copies the directory of a node that does not run to another host, or keeps it under another
   * path.
   */
  async copy(from: string, to: string, [fromPath, toPath] = ['data', 'data']): Promise<void> {
    const hosts = new Map([...new Set([from, to])].map((name) => [name, this.world.host(name).start().disk]));
    const [source, target] = [hosts.get(from), hosts.get(to)] as [Disk, Disk];
    const done = <T>(call: (callback: Callback<T>) => void) => toPromise<T>(this.clock, call);
    await done<void>((then) => source.makeDirectory(fromPath, then));
    await done<void>((then) => target.makeDirectory(toPath, then));
    for (const name of await done<readonly string[]>((then) => target.list(toPath, then))) {
      await done<void>((then) => target.remove(`${toPath}/${name}`, then));
    }
    for (const name of await done<readonly string[]>((then) => source.list(fromPath, then))) {
      const content = await done<Uint8Array | null>((then) => source.readFile(`${fromPath}/${name}`, then));
      const file = await done<DiskFile>((then) => target.open(`${toPath}/${name}`, then));
      await done<void>((then) => file.writeDurably(0, content ?? new Uint8Array(), then));
      await done<void>((then) => file.close(then));
    }
    for (const name of hosts.keys()) {
      this.world.host(name).crash();
    }
  }

  /** Sends these frames to each node from a separate host. */
  async send(to: readonly string[], frames: (to: string) => readonly Frame[]): Promise<void> {
    const { network } = this.world.host(`elsewhere ${++this.#probes}`).start();
    for (const node of to) {
      const connection = network.connect(
        { host: node, port },
        {
          opened: () => {
            for (const frame of frames(node)) {
              connection.write(encodeFrame(frame));
            }
          },
          received: () => {},
          closed: () => {},
        },
      );
    }
    await sleep(this.clock, 1000);
  }
}

export function at(...selves: string[]): Record<string, string> {
  return Object.fromEntries(selves.map((self) => [self, `${self}:${port}`]));
}

export function scenario(title: string, body: (nodes: Nodes) => Promise<void>): void {
  it(title, async () => {
    const nodes = new Nodes();
    await nodes.world.clock.drive(body(nodes));
  });
}
