/**
 * Real servers, which the programs use when they run on Node.js itself. On Debian:
 * `apt-get install postgresql redis-server`.
 */
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { chmodSync, mkdtempSync, rmSync } from 'node:fs';
import { createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

/** PostgreSQL refuses to run as root, so root starts the servers as `nobody`. */
const user = process.getuid() === 0 ? { uid: 65_534, gid: 65_534 } : {};

async function freePort() {
  const server = createServer().listen(0, '127.0.0.1');
  await once(server, 'listening');
  const { port } = server.address();
  await once(server.close(), 'close');
  return String(port);
}

/**
 * Starts a server in an empty folder. `prepare` gets its port and folder, and returns its command.
 * Resolves to the port, and a function to stop it.
 */
async function start(prepare) {
  const port = await freePort();
  const folder = mkdtempSync(join(tmpdir(), 'server-'));
  const remove = () => rmSync(folder, { recursive: true });
  try {
    chmodSync(folder, 0o777);
    const [program, ...args] = prepare(port, folder);
    const server = spawn(program, args, { ...user, cwd: folder });
    const ended = once(server, 'close');

    let output = '';
    const ready = new Promise((resolve) => {
      const take = (text) => {
        output += text;
        if (/ready to accept connections/i.test(output)) {
          resolve();
        }
      };
      for (const stream of [server.stdout, server.stderr]) {
        stream.on('data', take);
      }
    });
    await Promise.race([ready, ended.then(() => Promise.reject(new Error(`${program} has ended:\n${output}`)))]);

    const stop = async () => {
      server.kill('SIGINT');
      await ended;
      remove();
    };
    return { port, stop };
  } catch (error) {
    remove();
    throw new Error('a real server does not start: are postgresql and redis-server installed?', { cause: error });
  }
}

export function startPostgres() {
  return start((port, folder) => {
    const programs = execFileSync('pg_config', ['--bindir'], { encoding: 'utf8' }).trim();
    const args = ['-D', 'data', '-A', 'trust', '-U', 'postgres', '--no-sync'];
    execFileSync(join(programs, 'initdb'), args, { ...user, cwd: folder });
    return [join(programs, 'postgres'), '-D', 'data', '-p', port, '-k', folder, '-h', '127.0.0.1'];
  });
}

export function startRedis() {
  return start((port) => ['redis-server', '--port', port, '--bind', '127.0.0.1']);
}
