import { nowMs, sleep } from '../../base/ports/clock.ts';
import { seededRandom } from '../../base/random.ts';
import { setDeadline } from '../../raft/deadline.ts';
import type { Leadership } from '../../raft/driver/leadership.ts';
import type { RaftError } from '../../raft/errors.ts';
import type { Raft } from '../../raft/raft.ts';
import type { ApplicationContext } from './application-context.ts';
import type { ChangeResult } from './commands.ts';
import { nodeTimeouts } from './settings.ts';
import { directAccess, type StateAccess } from './state-access.ts';

type Sender = Pick<Leadership<ChangeResult>, 'apply' | 'broadcast'>;

/**
 * Returns a way to serve clients that also tests `Raft.whileLeading`. The job, that method's
 * callback, gets a `Leadership` object, whose `broadcast` and `apply` fail with `deposed` once
 * another leader has taken over.
 *
 * The clients' messages are sent through that object if there is one. The code is deliberately
 * careless, to test the library: the job is slow to finish or fails, and an outdated `Leadership`
 * stays in use until the library rejects a message with `deposed`.
 */
export function leaderJobAccess(raft: Raft<ChangeResult>, context: ApplicationContext): StateAccess {
  const { clock, observer } = context.ports;
  const { requestMs } = nodeTimeouts(context.settings.timing);
  const direct = directAccess(raft, observer?.application);
  // At most the two latest leaderships, oldest first.
  let leaderships: readonly Leadership<ChangeResult>[] = [];
  runJobs(raft, context, (leadership) => {
    leaderships = [...leaderships.slice(-1), leadership];
  }).catch(context.onFatalError);

  async function send<Sent extends { readonly position: number }>(
    call: (sender: Sender, timeoutMs: number) => Promise<Sent>,
  ): Promise<Sent> {
    const deadlineMs = nowMs(clock) + requestMs;
    const [oldest] = leaderships;
    if (oldest === undefined) {
      return await call(raft, requestMs);
    }
    try {
      const sent = await call(oldest, requestMs);
      observer?.application.onLeaderMessage(oldest.term, sent.position);
      return sent;
    } catch (error) {
      if ((error as RaftError).code !== 'deposed' || !oldest.signal.aborted) {
        throw error;
      }
      leaderships = leaderships.filter((leadership) => leadership !== oldest);
      return await call(raft, Math.max(1, deadlineMs - nowMs(clock)));
    }
  }

  return {
    read: direct.read,
    apply: (payload) => send((sender, timeoutMs) => sender.apply(payload, { timeoutMs })),
    broadcast: async (payload, stamp) => {
      // A stamp places the message in a client session, which `Leadership` does not support.
      if (stamp !== undefined) {
        return await direct.broadcast(payload, stamp);
      }
      const sent = await send(async (sender, timeoutMs) => ({
        position: await sender.broadcast(payload, { timeoutMs }),
      }));
      return sent.position;
    },
  };
}

/** Each failure doubles the library's delay, which would soon outlast a run. */
const maxFailures = 2;

/**
 * Runs a job in each term that this node leads. The observer is told when each job starts and ends,
 * and, through `onInterest`, whether the call of `whileLeading` is still active.
 */
async function runJobs(
  raft: Raft<ChangeResult>,
  { ports: { clock, observer }, settings, state }: ApplicationContext,
  onStart: (leadership: Leadership<ChangeResult>) => void,
): Promise<void> {
  const random = seededRandom(settings.seed).fork(`jobs of ${settings.node} from ${clock.nowNs()}`);
  const [, maxElectionMs] = settings.timing.electionTimeoutMs;
  let failures = 0;
  observer?.leadership.onInterest(true);
  await raft.whileLeading(async (leadership) => {
    const { signal } = leadership;
    observer?.leadership.onJobStart(leadership, state.position);
    onStart(leadership);

    const mayFail = failures < maxFailures && random.integer(1, 4) === 1;
    await clock.promise<void>((resolve) =>
      mayFail
        ? setDeadline(clock, random.fraction() * maxElectionMs, signal, resolve)
        : signal.addEventListener('abort', () => resolve()),
    );
    if (!signal.aborted) {
      failures++;
      observer?.leadership.onJobFailure(maxElectionMs);
      throw new Error('this job fails on purpose');
    }
    await sleep(clock, random.pick([settings.timing.heartbeatIntervalMs, 1.5 * maxElectionMs]));
    observer?.leadership.onJobEnd();
    // Throw after losing leadership, to test that the library still starts the job next time.
    signal.throwIfAborted();
  });
  observer?.leadership.onInterest(false);
}
