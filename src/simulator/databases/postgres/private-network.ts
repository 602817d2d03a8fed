// The user's schema migration tool is run against a temporary PostgreSQL server, and must not reach
// a real database by mistake. So on Linux it runs in a network namespace of its own, whose only way
// out is a Unix socket that leads to the temporary server.

import { spawnSync } from 'node:child_process';

/**
 * A script that prepares the namespaces. It brings up the loopback interface, and hides the Unix
 * sockets of this machine's own PostgreSQL servers.
 */
const setUp = `PATH=$PATH:/usr/sbin:/sbin ip link set lo up || exit
[ ! -d /run/postgresql ] || mount -n -t tmpfs none /run/postgresql || exit`;

/**
 * A Node.js script that forwards the given port and PostgreSQL's default port to a Unix socket.
 * Once it listens, it closes its standard output, which tells the waiting shell to go on.
 */
const forwarder = `const [path, port] = process.argv.slice(1);
const forward = (socket) => stream.pipeline(socket, net.connect(path), socket, () => {});
for (const each of [Number(port), 5432]) net.createServer({ noDelay: true }, forward).listen(each);
fs.closeSync(1);
fs.openSync('/dev/null', 'w');`;

// Ordinary users need a user namespace. Root gets none, because it would lose its access to other
// users' files there.
const userFlags = process.getuid?.() === 0 ? [] : ['--map-root-user'];
const shell = [...userFlags, '--net', '--mount', '/bin/sh', '-c'];

/** Whether this machine lets a script have a network of its own. */
export function hasPrivateNetworks(): boolean {
  return spawnSync('unshare', [...shell, setUp]).status === 0;
}

/**
 * Returns the program and arguments that run a shell script in a private network, where connections
 * to the loopback `port` are forwarded to `socketPath`. The caller must kill the script's process
 * group afterwards. If this machine allows no namespaces, the script runs on the real network, so
 * the caller must listen on `port` too.
 */
export function inPrivateNetwork(script: string, socketPath: string, port: number): [string, string[]] {
  if (!hasPrivateNetworks()) {
    return ['/bin/sh', ['-c', script]];
  }

  // $1 to $4 are the last four arguments below. The command substitution starts the forwarder in
  // the background, and waits until it closes its standard output.
  const start = `${setUp}
: "$(NODE_OPTIONS= "$1" -e "$2" "$3" ${port} 2>/dev/null &)"
exec /bin/sh -c "$4"`;
  return ['unshare', [...shell, start, 'sh', process.execPath, forwarder, socketPath, script]];
}
