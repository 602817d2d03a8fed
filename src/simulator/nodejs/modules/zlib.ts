import type { EventEmitter } from 'node:events';
import zlib from 'node:zlib';
import type { HostedProcess, NodeCallback } from '../hosted-process.ts';
import { type ModuleExports, replacedModule } from '../replaced-module.ts';

type Transform = (chunk: unknown, encoding: string, done: NodeCallback) => void;

type ZlibStream = EventEmitter & { _transform: Transform };

/** The `node:zlib` module for simulated programs. Its streams compress on real threads while virtual time is paused. */
export function hostedZlib(hosted: HostedProcess): ModuleExports {
  const real = zlib as unknown as Readonly<Record<string, (...given: readonly unknown[]) => unknown>>;
  const own: ModuleExports = {};
  for (const [name, value] of Object.entries(real)) {
    const compute = real[`${name}Sync`];
    if (/^create[A-Z]/.test(name)) {
      own[name] = (...given: readonly unknown[]) => inOneTurn(hosted, value(...given) as ZlibStream);
    } else if (compute !== undefined) {
      const withCallback = (...given: readonly unknown[]): void => {
        hosted.answer(() => compute(...given.slice(0, -1)), given.at(-1) as NodeCallback);
      };
      own[name] = withCallback;
    }
  }
  return replacedModule(zlib, own);
}

/**
 * Pauses virtual time while a compression stream processes each chunk on Node's thread pool. Time resumes when `_transform` invokes its callback, or
 * when the stream closes. The second case is needed because corrupt data closes the stream without invoking the callback.
 */
function inOneTurn(hosted: HostedProcess, stream: ZlibStream): ZlibStream {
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
    hosted.inThread(work).then(
      (outcome) => outcome !== null && done(...outcome),
      (error: unknown) => done(error),
    );
  };
  return stream;
}
