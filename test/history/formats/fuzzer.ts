// Fuzzes the readers of histories: `npm run fuzz -- [SECONDS] [SEED]`. It mutates valid files, then
// reads and checks them in a worker thread. Anything but a verdict or a UsageError is a finding, and
// so is an input that exceeds the limit of time or memory. Findings are saved in a temporary folder.

import { copyFileSync, mkdtempSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { isMainThread, parentPort, Worker, workerData } from 'node:worker_threads';
import { xoroshiro128plus } from 'pure-rand/generator/xoroshiro128plus';
import { UsageError } from '../../../src/base/errors.ts';
import { allowingForCut } from '../../../src/checker/cut.ts';
import { checkHistory } from '../../../src/controller/check/check-history.ts';
import { historyFormats } from '../../../src/history/formats/format.ts';
import { readHistory } from '../../../src/history/read-file.ts';
import { layouts, staleRead } from './spellings.ts';

const maxInputMs = 20_000;
const maxHeapMb = 512;
const maxInputBytes = 1 << 18;

const samples = [
  ...Object.values(layouts).map((write) => write(staleRead)),
  '{:type :invoke :f :txn :value [[:append 1 2] [:r 1 nil]]}\n{:type :ok :f :txn :value [[:append 1 2] [:r 1 [2]]]}\n',
  '{"f":"cas","key":"é","value":[null,1],"result":true,"start":"2026-01-05T10:00:00Z","end":"2026-01-05T10:00:01Z"}\n',
].map((text) => Buffer.from(text));

const tokens = [
  ...'{}[]()",:;\\#^\t\r\n \0é\ufeff',
  ...`#_ #{ #" #' #:a ##NaN nil null true 1e999 -0 1.5M 1/0 0x 18446744073709551617 \\u12 __proto__`.split(' '),
  ...':nemesis :info :fail :time "index" "key" "error" #jepsen.independent.Tuple jepsen.util'.split(' '),
].map((text) => Buffer.from(text));

/** `below(n)` is a random integer from 0 to n - 1. */
function mutate(bytes: Buffer, below: (limit: number) => number): Buffer {
  const start = below(bytes.length + 1);
  const end = Math.min(bytes.length, start + below(2 ** below(6)));
  const token = tokens[below(tokens.length)]!;
  const piece = end > start ? bytes.subarray(start, end) : token;
  const replacements = [
    () => Buffer.alloc(0),
    () => token,
    () => Buffer.of(below(256)),
    () => samples[below(samples.length)]!.subarray(below(200)).subarray(0, below(80)),
    () => Buffer.alloc(piece.length * 2 ** below(below(17) + 1), piece),
  ];
  const middle = replacements[below(replacements.length)]!();
  const rest = below(20) === 0 ? [] : [bytes.subarray(end)];
  return Buffer.concat([bytes.subarray(0, start), middle, ...rest]).subarray(0, maxInputBytes);
}

/** Tries inputs until one throws, and posts the outcome of each. */
function fuzz({ path, seed }: { path: string; seed: number }): never {
  const random = xoroshiro128plus(seed);
  const below = (limit: number) => (random.next() >>> 0) % limit;
  for (;;) {
    let bytes: Buffer = samples[below(samples.length)]!;
    for (let count = below(4); count >= 0; count--) {
      bytes = mutate(bytes, below);
    }
    writeFileSync(path, bytes);
    try {
      const { operations, format, cut } = readHistory(path, historyFormats[below(30)] ?? 'auto');
      parentPort!.postMessage(`${allowingForCut(checkHistory(operations, { format, timeMs: 1000 }), cut).valid}`);
    } catch (thrown) {
      if (!(thrown instanceof UsageError)) {
        throw thrown;
      }
      parentPort!.postMessage('refused');
    }
  }
}

async function supervise(seconds: number, firstSeed: number): Promise<void> {
  const path = join(mkdtempSync(join(tmpdir(), 'raft-chaos-fuzzer-')), 'input');
  const deadline = Date.now() + 1000 * seconds;
  const outcomes: Record<string, number> = {};
  for (let seed = firstSeed; Date.now() < deadline; seed++) {
    const resourceLimits = { maxOldGenerationSizeMb: maxHeapMb, stackSizeMb: 1 };
    const worker = new Worker(import.meta.filename, { workerData: { path, seed }, resourceLimits });
    const { promise, resolve } = Promise.withResolvers<unknown>();
    const timer = setTimeout(resolve, maxInputMs, `an input took more than ${maxInputMs} ms`);
    worker.on('error', resolve).on('message', (outcome: string) => {
      outcomes[outcome] = (outcomes[outcome] ?? 0) + 1;
      timer.refresh();
      if (Date.now() >= deadline) {
        resolve(null);
      }
    });
    const finding = await promise;
    await worker.terminate();
    clearTimeout(timer);
    if (finding !== null) {
      copyFileSync(path, `${path}-${seed}`);
      console.error(`finding in ${path}-${seed}:`, finding);
      process.exitCode = 1;
    }
  }
  console.info(`seed ${firstSeed}, ${seconds} s:`, outcomes);
}

if (isMainThread) {
  await supervise(Number(process.argv[2] ?? 60), Number(process.argv[3] ?? Date.now() % 1e9));
} else {
  fuzz(workerData);
}
