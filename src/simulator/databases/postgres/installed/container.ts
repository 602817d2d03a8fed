import type { Socket } from 'node:net';
import { createInterface } from 'node:readline';
import { PassThrough } from 'node:stream';
import { present } from '../../../../base/assert.ts';
import { shellQuote } from '../../../../base/escape.ts';
import { loadTestcontainers } from '../../../../base/real/testcontainers.ts';
import { minVersion, type PostgresEndpoint, type PostgresHost, type RunningProgram } from './host.ts';

/**
 * The container's ports. Each running server takes one, and the servers of the previous run may
 * still be shutting down.
 */
const ports = [5432, 5433, 5434, 5435, 5436, 5437];

/** Debian's packages put the programs in a folder that is not on the PATH. */
const setUpScript = `for bin in /usr/lib/postgresql/*/bin; do PATH=$PATH:$bin; done; ulimit -c 0; cd /tmp`;

/** A port of the container, and the port of this machine's loopback address that leads to it. */
interface PortMapping {
  readonly port: number;
  readonly published: number;
}

/** The shell reports on each command with a line `ID STATUS TEXT`. */
interface Reply {
  readonly status: number;
  readonly text: string;
}

/**
 * Runs the programs of PostgreSQL in a container, whose main process is a shell that reads commands
 * from this thread. When the thread ends, that input closes and the engine removes the container.
 * So there is no need for testcontainers' cleanup container (Ryuk), which would be another image to
 * pull.
 */
export class ContainerHost implements PostgresHost {
  readonly folder = '/tmp';
  readonly #shell: Socket;
  readonly #freePorts: PortMapping[];
  /** The callbacks for the outstanding replies, by command ID. */
  readonly #waiting = new Map<number, (reply: Reply) => void>();
  #lastId = 0;
  /**
   * The latest `signal` or `overwrite` command. The shell runs commands in order, so once this one
   * has finished, all have.
   */
  #pending: Promise<unknown> = Promise.resolve();

  private constructor(shell: Socket, output: PassThrough, freePorts: PortMapping[]) {
    this.#shell = shell;
    this.#freePorts = freePorts;
    createInterface(output).on('line', (line) => {
      const [id, status, ...words] = line.split(' ');
      this.#settle(Number(id), { status: Number(status), text: words.join(' ') });
    });
    // `close` follows every error.
    shell.on('error', () => undefined);
    shell.on('close', () => {
      for (const id of this.#waiting.keys()) {
        this.#settle(id, containerGone);
      }
    });
  }

  /**
   * Starts a container, and pulls its image if necessary. Rejects if that fails, or if the image
   * has no PostgreSQL that is new enough.
   */
  static async create(image: string): Promise<ContainerHost> {
    const { getContainerRuntimeClient, ImageName } = await loadTestcontainers();
    const client = await getContainerRuntimeClient();
    await client.image.pull(ImageName.fromString(image)).catch(({ message }: Error) => {
      throw new Error(`cannot pull the image ${image}: ${message}`);
    });

    const forEachPort = <Value>(value: Value) => Object.fromEntries(ports.map((port) => [`${port}/tcp`, value]));
    const container = await client.container.create({
      Image: image,
      Entrypoint: ['sh', '-s'],
      User: 'nobody',
      Env: ['TZ=UTC', 'LC_ALL=C'],
      Labels: { 'raft-chaos.postgres': String(process.pid) },
      OpenStdin: true,
      StdinOnce: true,
      ExposedPorts: forEachPort({}),
      HostConfig: { AutoRemove: true, CapDrop: ['ALL'], PortBindings: forEachPort([{ HostIp: '127.0.0.1' }]) },
    });

    try {
      const shell = (await container.attach({ stream: true, hijack: true, stdin: true, stdout: true })) as Socket;
      const output = new PassThrough();
      container.modem.demuxStream(shell, output, output);
      await container.start();
      const { Ports } = (await container.inspect()).NetworkSettings;
      const mappings = ports.map((port) => ({ port, published: Number(Ports[`${port}/tcp`]?.[0]?.HostPort) }));
      const host = new ContainerHost(shell, output, mappings);

      // dockerode sends the options of `attach` as a request body, which ends up in the shell's
      // input. The leading line break keeps that text out of the script's first command.
      const { text } = await host.#run(`\n${setUpScript}`, '$(postgres --version)');
      const majorVersion = Number(/\d+/.exec(text)?.[0]);
      if (majorVersion >= minVersion) {
        return host;
      }
      throw new Error(`the image ${image} needs PostgreSQL ${minVersion} or newer, but has ${text || 'none'}`);
    } catch (error) {
      await container.remove({ force: true, v: true }).catch(() => undefined);
      throw error;
    }
  }

  start(script: string, args: readonly string[]): RunningProgram {
    // The program runs in the background. One reply has its process ID, and a second one its exit
    // status and the end of its error output.
    const started = this.#expectReply();
    const ended = this.#expectReply();
    const log = `${ended.id}.log`;
    const command = ['sh', '-c', script, 'sh', ...args].map(shellQuote).join(' ');
    const launch = `${command} </dev/null >/dev/null 2>${log}`;
    const replyWithPid = `echo ${started.id} 0 $!`;
    const lastOutput = `$(tail -c 1000 ${log} | tr '\\n' ' ')`;
    const replyWithStatus = `printf '%s\\n' "${ended.id} $? ${lastOutput}"`;
    this.#shell.write(`(${launch} & ${replyWithPid}; wait $!; ${replyWithStatus}; rm ${log}) &\n`);

    /** Null while the program runs. */
    let output: string | null = null;
    const exited = ended.reply.then(({ status, text }) => {
      output = text.trim();
      return status;
    });
    return {
      exited,
      hasExited: () => output !== null,
      lastOutput: () => output ?? 'its port on 127.0.0.1 does not respond',
      stop: async (signal) => {
        if (output === null) {
          const { text: pid } = await started.reply;
          this.signal(Number(pid), signal);
        }
        await exited;
      },
    };
  }

  reserveEndpoint(): PostgresEndpoint {
    const { port, published } = present(this.#freePorts.shift(), `a container has room for ${ports.length} servers`);
    return {
      settings: { listen_addresses: '*', port: String(port) },
      address: { host: '127.0.0.1', port: published, noDelay: true },
      release: () => void this.#freePorts.push({ port, published }),
    };
  }

  signal(pid: number, signal: NodeJS.Signals): void {
    this.#pending = this.#run(`kill -s ${signal.slice('SIG'.length)} ${pid}`);
  }

  overwrite(path: string, text: string): void {
    // `1<>` writes without truncating, so the file is never empty.
    this.#pending = this.#run(`printf %s ${shellQuote(text)} 1<>${shellQuote(path)}`);
  }

  afterPending(action: () => void): void {
    void this.#pending.then(action);
  }

  async remove(directory: string): Promise<void> {
    await this.#run(`rm -rf ${shellQuote(directory)}`);
  }

  /** Runs a command after all earlier ones. The reply's text is the shell's expansion of `text`. */
  #run(command: string, text = ''): Promise<Reply> {
    const { id, reply } = this.#expectReply();
    this.#shell.write(`${command}; echo ${id} $? ${text}\n`);
    return reply;
  }

  /**
   * Allocates an ID, and returns a promise of the shell's reply with that ID. The connection to the
   * shell keeps this thread alive only while a reply is outstanding.
   */
  #expectReply(): { readonly id: number; readonly reply: Promise<Reply> } {
    const id = ++this.#lastId;
    if (this.#shell.destroyed) {
      return { id, reply: Promise.resolve(containerGone) };
    }
    this.#shell.ref();
    return { id, reply: new Promise((resolve) => this.#waiting.set(id, resolve)) };
  }

  #settle(id: number, reply: Reply): void {
    this.#waiting.get(id)?.(reply);
    this.#waiting.delete(id);
    if (this.#waiting.size === 0) {
      this.#shell.unref();
    }
  }
}

const containerGone: Reply = { status: 1, text: 'the container has ended' };
