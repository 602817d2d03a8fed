import type { EventEmitter } from 'node:events';
import zlib from 'node:zlib';
import { stubFunction } from '../not-simulated.ts';
import { type ModuleExports, overrideModule } from '../override-module.ts';
import type { NodeCallback, SimProcess } from '../sim-process.ts';

type Transform = (chunk: unknown, encoding: string, done: NodeCallback) => void;

type ZlibStream = EventEmitter & { _transform: Transform };

/**
 * The `node:zlib` module for simulated programs. Its streams compress on real threads while virtual
 * time is paused.
 */
export function createZlibModule(simProcess: SimProcess): ModuleExports {
  const real = zlib as unknown as Readonly<Record<string, (...args: readonly unknown[]) => unknown>>;
  const overrides: ModuleExports = {};
  for (const [name, value] of Object.entries(real)) {
    const compute = real[`${name}Sync`];
    if (/^(Zip|zip|createZip)/.test(name)) {
      // ZIP archives may be read from the real disk.
      overrides[name] = stubFunction(`zlib.${name}`);
    } else if (/^create[A-Z]/.test(name)) {
      overrides[name] = (...args: readonly unknown[]) =>
        pauseClockDuringTransform(simProcess, value(...args) as ZlibStream);
    } else if (compute !== undefined) {
      // A function with a callback, such as `gzip`, is computed by its synchronous variant.
      overrides[name] = (...args: readonly unknown[]): void => {
        simProcess.runWithCallback(() => compute(...args.slice(0, -1)), args.at(-1) as NodeCallback);
      };
    }
  }
  return overrideModule(zlib, overrides);
}

/**
 * Pauses virtual time while a compression stream processes each chunk on Node's thread pool. Time
 * resumes when `_transform` invokes its callback, or when the stream closes. The second case is
 * needed because corrupt data closes the stream without invoking the callback.
 */
function pauseClockDuringTransform(simProcess: SimProcess, stream: ZlibStream): ZlibStream {
  const transform = stream._transform;
  stream._transform = (chunk, encoding, done) => {
    const work = (): Promise<Parameters<NodeCallback> | null> =>
      new Promise((resolve) => {
        const close = (): void => resolve(null);
        stream.once('close', close);
        transform.call(stream, chunk, encoding, (...outcome) => {
          stream.off('close', close);
          resolve(outcome);
        });
      });
    simProcess.runInThreadPool(work).then(
      (outcome) => outcome !== null && done(...outcome),
      (error: unknown) => done(error),
    );
  };
  return stream;
}
