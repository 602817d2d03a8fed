import { execFileSync, spawnSync } from 'node:child_process';
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, describe, expect, it } from 'vitest';
import { processors, readSyscallNumbers } from '../../../src/cluster/agent/system-calls.ts';
import { architectures } from '../../../src/cluster/agent/vdso.ts';
import { launcherFile } from '../../../src/cluster/docker/launcher.ts';
import { needsLinux, needsProgram } from '../../support/needs.ts';

const folder = 'node-image/machine-code';
const made = mkdtempSync(join(tmpdir(), 'raft-chaos-machine-code-'));
afterAll(() => rmSync(made, { recursive: true }));

const canAssemble = ['x86_64-linux-gnu-as', 'aarch64-linux-gnu-as'].every((name) => needsProgram(name, '--version'));

describe.skipIf(!canAssemble)('the machine code for containers', () => {
  it('matches its assembly source', () => {
    execFileSync(`${folder}/assemble.sh`, [made]);
    const names = readdirSync(folder).filter((name) => name.endsWith('.bin'));
    expect(names).toEqual(readdirSync(made));
    for (const name of names) {
      expect(readFileSync(join(folder, name)), name).toEqual(readFileSync(join(made, name)));
    }
  });

  it.skipIf(!needsProgram('qemu-aarch64', '--version'))('shifts clocks on arm64, as an emulator runs it', () => {
    const shifts = 'shifts:\n  .quad 0, 3600000000000, 0\n  .quad 0, 0, 0x80000000\n';
    const code = readFileSync(`${folder}/clock-arm64.s`, 'utf8').replace(/shifts:\n.*\n.*\n/, shifts);
    expect(code).toContain(shifts);
    // The program prints five times, 16 bytes each: the real wall clock, the shifted one, the same
    // for a monotonic clock, and gettimeofday.
    const program = `
${code}
.global _start
_start:
  adr x19, buffer
  ${call('mov x8, #113\n  svc #0', 0, 0)}
  ${call('bl clock_gettime', 0, 16)}
  ${call('mov x8, #113\n  svc #0', 1, 32)}
  ${call('bl clock_gettime', 1, 48)}
  add x0, x19, #64
  mov x1, #0
  bl gettimeofday
  mov x0, #1
  mov x1, x19
  mov x2, #80
  mov x8, #64
  svc #0
  mov x0, #0
  mov x8, #93
  svc #0
.balign 16
buffer: .fill 80, 1, 0
`;
    const [source, object, executable] = ['test.s', 'test.o', 'test'].map((name) => join(made, name)) as [
      string,
      string,
      string,
    ];
    writeFileSync(source, program);
    execFileSync('aarch64-linux-gnu-as', ['-o', object, source]);
    execFileSync('aarch64-linux-gnu-ld', ['-N', '-o', executable, object], { stdio: 'pipe' });
    const printed = execFileSync('qemu-aarch64', [executable]);
    const timeAt = (index: number, unitS: number): number =>
      Number(printed.readBigInt64LE(index)) + Number(printed.readBigInt64LE(index + 8)) * unitS;
    expect(timeAt(16, 1e-9) - timeAt(0, 1e-9)).toBeCloseTo(3600, 0);
    expect(timeAt(48, 1e-9) / timeAt(32, 1e-9)).toBeCloseTo(1.5, 2);
    expect(timeAt(64, 1e-6) - timeAt(0, 1e-9)).toBeCloseTo(3600, 0);
  });
});

describe.skipIf(!needsProgram('qemu-aarch64', '--version'))('the launcher for arm64, as an emulator runs it', () => {
  const launch = (bytes: Buffer, ...args: readonly string[]) => {
    const path = join(made, 'launch');
    writeFileSync(path, bytes, { mode: 0o755 });
    const env = { PATHS: '/', PATH: `/nowhere:${process.env['PATH']}`, WORD: 'kept' };
    const { status, stdout } = spawnSync('qemu-aarch64', [path, ...args], { env, encoding: 'utf8' });
    rmSync(path);
    return [status, stdout];
  };

  // The emulator has no seccomp.
  it('does not start the program without its filter', async () => {
    expect(launch(await launcherFile('arm64', { disks: true, clocks: true }), 'true')).toEqual([125, '']);
  });

  it('finds the program, and passes its arguments and environment on', async () => {
    const bytes = await launcherFile('arm64', { disks: true, clocks: true });
    // Lets the call `getpid` succeed in place of `seccomp`.
    const movX8 = (number: number) => Buffer.from(new Uint32Array([0xd2800008 + number * 32]).buffer);
    movX8(172).copy(bytes, bytes.indexOf(movX8(277)));
    expect(launch(bytes, 'sh', '-c', 'echo $WORD $0', 'too')).toEqual([0, 'kept too\n']);
    expect(launch(bytes, '/bin/sh', '-c', 'exit 3')).toEqual([3, '']);
    expect(launch(bytes, 'no-such-program')).toEqual([127, '']);
  });
});

describe.skipIf(!canAssemble)('the jump into the clock code of arm64', () => {
  const assemble = (source: string) => {
    const [object, binary] = [join(made, 'jump.o'), join(made, 'jump.bin')];
    execFileSync('aarch64-linux-gnu-as', ['-march=armv8.5-a', '-o', object], { input: `${source}\n` });
    execFileSync('aarch64-linux-gnu-objcopy', ['-O', 'binary', object, binary]);
    return readFileSync(binary);
  };

  it.each([
    ['bti c', 'start: bti c; b start + 512'],
    ['paciasp', 'start: bti c; b start + 512'],
    ['mov x8, 113', 'start: b start + 512'],
  ])('replaces %s with %s', (original, replacement) => {
    expect(architectures['arm64']?.jump(512, assemble(original))).toEqual(assemble(replacement));
  });
});

// arm64 uses the generic system call numbers of Linux.
const headers = { 'x86-64': 'asm/unistd_64.h', arm64: 'asm-generic/unistd.h' };

it
  .skipIf(process.arch !== 'x64' || !needsLinux("Linux's headers") || !needsProgram('cpp', '--version'))
  .each(processors)('has the same system call numbers as the Linux headers for %s', (processor) => {
  const numbers = [...readSyscallNumbers('node-image', processor)];
  const input = `#include <${headers[processor]}>\n${numbers.map(([name]) => `__NR_${name}`).join(' ')}`;
  const found = execFileSync('cpp', ['-P', '-D__ARCH_WANT_RENAMEAT'], { input, encoding: 'utf8' });
  expect(numbers.length).toBeGreaterThan(20);
  expect(found.trim().split('\n').at(-1)).toBe(numbers.map(([, number]) => number).join(' '));
});

/** Calls a clock function with a clock ID and the buffer offset for its result. */
function call(instructions: string, clock: number, index: number): string {
  return `mov x0, #${clock}\n  add x1, x19, #${index}\n  ${instructions}`;
}
