// Returns snapshots in the forms that the library allows, and overwrites their bytes as early as it
// allows. If the library reads them too late, it stores zeros, and a later restore fails.

import { type Clock, sleep } from '../../base/ports/clock.ts';
import { seededRandom } from '../../base/random.ts';
import type { StateMachine } from '../../raft/state-machine.ts';
import type { NodeSettings } from './settings.ts';

/** Messages can queue up behind a snapshot that takes this long to begin. */
const maxBeginMs = 5;

/** `encode` must return a new buffer. `pause` stalls a stream after its first chunk. */
export function variedSnapshots(
  { seed, node, streamDelayMs }: NodeSettings,
  clock: Clock,
  encode: () => Uint8Array,
  pause: () => Promise<void>,
): { readonly take: StateMachine['snapshot']; readonly onApply: () => void } {
  const random = seededRandom(seed).fork(`snapshots of ${node} from ${clock.nowNs()}`);
  const begin = () => sleep(clock, random.fraction() * maxBeginMs);

  // These bytes behave like a view of the state: the next message changes them.
  let view: Uint8Array | null = null;
  const asView = (bytes: Uint8Array): Uint8Array => {
    view = bytes;
    return bytes;
  };
  const split = (): Uint8Array[] => {
    const bytes = encode();
    const cuts = [random.integer(0, bytes.length), random.integer(0, bytes.length)];
    const [first, second] = [Math.min(...cuts), Math.max(...cuts)];
    return [asView(bytes.subarray(0, first)), bytes.subarray(first, second), bytes.subarray(second)];
  };

  // A generator may reuse the buffer of a chunk as soon as it is asked for the next one.
  function* generate(): Generator<Uint8Array> {
    for (const chunk of split()) {
      yield chunk;
      chunk.fill(0);
    }
  }
  async function* stream(): AsyncGenerator<Uint8Array> {
    await begin();
    let count = 0;
    for (const chunk of generate()) {
      if (++count === 2) {
        await pause();
      }
      yield chunk;
    }
  }

  const immediateForms = [() => asView(encode()), split, generate];
  const forms = [
    ...immediateForms,
    ...immediateForms.map((form) => () => begin().then<ReturnType<typeof form>>(form)),
    stream,
  ];
  return {
    take: () => (streamDelayMs > 0 ? stream() : random.pick(forms)()),
    onApply: () => {
      view?.fill(0);
      view = null;
    },
  };
}
