/**
 * Compiles Redis to WebAssembly, for `redis()` in simulations: `npm run redis`. It needs clang, lld
 * and WASI's C library. On Debian these are
 * `apt-get install clang lld wasi-libc libclang-rt-dev-wasm32`. Elsewhere, the variable CLANG names
 * the clang of a WASI SDK. The sources come from Debian, or from the archive that is given as an
 * argument.
 */
import { execFile } from 'node:child_process';
import { createHash } from 'node:crypto';
import { cpSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { availableParallelism, tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { widenLong, widthPatches } from './long64.mjs';

const version = '7.0.15';
const archive = `http://deb.debian.org/debian/pool/main/r/redis/redis_${version}.orig.tar.gz`;
const sha256 = '4b1dc4ee6d622a09fff9c6777191209750fb5e5a725ef78ea012d6eef4c22982';

const sourceFolder = import.meta.dirname;
const target = join(sourceFolder, '../../../../dist/simulator');
const clang = process.env['CLANG'] ?? 'clang';
const run = promisify(execFile);

/** Parts of the server that a simulated machine has no use for, or that machine.c replaces. */
const excludedSources = ['anet', 'bio', 'memtest', 'sentinel', 'setcpuaffinity', 'setproctitle'];

/**
 * Patches for Redis's own files. They replace `fork` with a call that passes the child's purpose,
 * remove the main loop (the simulation runs it instead), and default the time zone to UTC.
 */
const sourcePatches = [
  ['src/server.c', 'if ((childpid = fork()) == 0) {', 'if ((childpid = start_child(purpose)) == 0) {'],
  ['src/server.c', '    aeMain(server.el);\n    aeDeleteEventLoop(server.el);\n', ''],
  ['src/util.c', 'struct timezone tz;', 'struct timezone tz = {0};'],
];

const flags = [
  ...['--target=wasm32-wasi', '-O2', '-std=gnu11', '-w', '-mmutable-globals', '-I.', '-include', 'posix.h'],
  // Since clang 16, these are errors that `-w` does not silence.
  ...['implicit-function-declaration', 'int-conversion', 'incompatible-function-pointer-types'].map(
    (name) => `-Wno-${name}`,
  ),
  ...['-Isrc', '-Ideps/lua/src', '-Ideps/hdr_histogram', '-Ideps/hiredis', '-Ideps/linenoise'],
  ...[
    'NDEBUG',
    'REDIS_STATIC=',
    'ENABLE_CJSON_GLOBAL',
    'LUA_USE_MKSTEMP',
    'HDR_MALLOC_INCLUDE="hdr_redis_malloc.h"',
  ].map((name) => `-D${name}`),
  ...['SIGNAL', 'PROCESS_CLOCKS', 'MMAN', 'GETPID'].map((name) => `-D_WASI_EMULATED_${name}`),
  '-D_GNU_SOURCE',
];

const folder = mkdtempSync(join(tmpdir(), 'redis-'));
try {
  const startMs = performance.now();
  const tarball = process.argv[2] === undefined ? await download() : readFileSync(process.argv[2]);
  if (createHash('sha256').update(tarball).digest('hex') !== sha256) {
    throw new Error(`wrong checksum: ${archive}`);
  }
  writeFileSync(join(folder, 'redis.tar.gz'), tarball);
  await run('tar', ['-xzf', 'redis.tar.gz', '--strip-components=1'], { cwd: folder });
  prepare();
  await compile();
  mkdirSync(target, { recursive: true });
  cpSync(join(folder, 'redis.wasm'), join(target, 'redis.wasm'));
  writeFileSync(join(target, 'redis-licences.txt'), licences());
  process.stdout.write(`Compiled Redis ${version} in ${Math.round((performance.now() - startMs) / 1000)} s\n`);
} catch (error) {
  process.stderr.write(`Redis build failed: ${error.stderr || error.message}\n`);
  process.exitCode = 1;
} finally {
  rmSync(folder, { recursive: true, force: true });
}

async function download() {
  const response = await fetch(archive);
  if (!response.ok) {
    throw new Error(`${archive}: status ${response.status}`);
  }
  return Buffer.from(await response.arrayBuffer());
}

function prepare() {
  for (const name of ['machine.c', 'ae_select.c']) {
    cpSync(join(sourceFolder, name), join(folder, 'src', name));
  }
  cpSync(join(sourceFolder, 'posix.h'), join(folder, 'posix.h'));

  for (const name of ['dlfcn', 'netdb', 'pthread', 'setjmp', 'syslog', 'termios', 'sys/wait']) {
    mkdirSync(join(folder, name, '..'), { recursive: true });
    writeFileSync(join(folder, `${name}.h`), '#include "posix.h"\n');
  }
  const release = ['GIT_SHA1', 'GIT_DIRTY', 'BUILD_ID'].map((name) => `#define REDIS_${name} "0"\n`);
  writeFileSync(join(folder, 'src/release.h'), release.join(''));

  for (const [name, from, to] of [...sourcePatches, ...widthPatches]) {
    const file = join(folder, name);
    const text = readFileSync(file, 'utf8');
    if (!text.includes(from)) {
      throw new Error(`cannot patch ${name}: ${from} not found`);
    }
    writeFileSync(file, text.replaceAll(from, to));
  }

  for (const directory of ['src', 'deps/lua/src']) {
    for (const name of readdirSync(join(folder, directory)).filter((file) => /\.[ch]$/.test(file))) {
      const file = join(folder, directory, name);
      writeFileSync(file, widenLong(readFileSync(file, 'utf8')));
    }
  }
}

async function compile() {
  const [, objects = ''] = /^REDIS_SERVER_OBJ=(.*)$/m.exec(readFileSync(join(folder, 'src/Makefile'), 'utf8')) ?? [];
  const server = objects.split(' ').map((name) => name.replace('.o', ''));
  const lua = readdirSync(join(folder, 'deps/lua/src')).filter((name) => /^(?!luac?\.c|print\.c).*\.c$/.test(name));
  const files = [
    ...[...server.filter((name) => !excludedSources.includes(name)), 'machine'].map((name) => `src/${name}.c`),
    ...lua.map((name) => `deps/lua/src/${name}`),
    'deps/hdr_histogram/hdr_histogram.c',
  ];

  const compiled = files.map((_, number) => `${number}.o`);
  const queue = [...files.entries()];
  const worker = async () => {
    for (let next = queue.shift(); next !== undefined; next = queue.shift()) {
      await run(clang, [...flags, '-c', next[1], '-o', `${next[0]}.o`], { cwd: folder });
    }
  };
  await Promise.all(Array.from({ length: availableParallelism() }, worker));

  const libraries = ['signal', 'process-clocks', 'mman', 'getpid'].map((name) => `-lwasi-emulated-${name}`);
  const exported = ['__main_argc_argv', '__stack_pointer', 'malloc'].map((name) => `-Wl,--export=${name}`);
  const linkerFlags = ['-Wl,--allow-undefined', '-Wl,--export-table', '-Wl,--strip-debug', '-Wl,-z,stack-size=1048576'];
  const targetFlags = ['--target=wasm32-wasi', '-mexec-model=reactor', '-O2'];
  await run(
    clang,
    [
      ...targetFlags,
      ...compiled,
      ...libraries,
      '-lm',
      '-lc-printscan-long-double',
      ...exported,
      ...linkerFlags,
      '-o',
      'redis.wasm',
    ],
    { cwd: folder },
  );
}

/** The licences of everything that is in the compiled program. */
function licences() {
  const headerComment = (path) => /\/\*[\s\S]*?\*\//.exec(readFileSync(join(folder, path), 'utf8'))?.[0] ?? '';
  return [
    `Redis ${version}\n\n${readFileSync(join(folder, 'COPYING'), 'utf8')}`,
    `Lua 5.1\n\n${readFileSync(join(folder, 'deps/lua/COPYRIGHT'), 'utf8')}`,
    `HdrHistogram\n\n${readFileSync(join(folder, 'deps/hdr_histogram/COPYING.txt'), 'utf8')}`,
    `LZF\n\n${headerComment('src/lzf_c.c')}`,
  ].join('\n\n----\n\n');
}
