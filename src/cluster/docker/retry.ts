import type Docker from 'dockerode';
import { terminationGraceMs } from '../cluster.ts';

/**
 * The requests that change a container's state, each with the test for whether the container is in
 * the new state.
 */
const isInNewState = {
  start: ({ Running }) => Running,
  stop: ({ Running }) => !Running,
  pause: ({ Paused, Running }) => Paused || !Running,
  unpause: ({ Paused }) => !Paused,
} satisfies Record<string, (state: Docker.ContainerInspectInfo['State']) => boolean>;

export type StateChange = keyof typeof isInNewState;

export function changeState(container: Docker.Container, change: StateChange): Promise<void> {
  return retryUntil(
    () => (change === 'stop' ? container.stop({ t: terminationGraceMs / 1000 }) : container[change]()),
    async () => isInNewState[change]((await container.inspect()).State),
  );
}

/**
 * Sends an engine request by calling `request`. If it fails, calls `isDone` to check whether the
 * desired state has been reached anyway, and retries if not. The check is needed because engines
 * also reject requests for something already done, with error messages that vary.
 *
 * Some requests succeed only on retry. Under cgroup v1, a container cannot be frozen while one of
 * its processes is forking ("unable to freeze"), and runc expects the caller to try again
 * (opencontainers/runc, pull request 4388).
 *
 * Rejects with the last error from `request` if all attempts fail.
 */
export async function retryUntil(request: () => Promise<unknown>, isDone: () => Promise<boolean>): Promise<void> {
  for (let attempt = 1; ; attempt++) {
    try {
      await request();
      return;
    } catch (error) {
      if (await pollIsDone(isDone)) {
        return;
      }
      if (attempt === maxAttempts) {
        throw error;
      }
    }
  }
}

async function pollIsDone(isDone: () => Promise<boolean>): Promise<boolean> {
  for (let poll = 1; poll <= pollsPerAttempt; poll++) {
    if (await isDone()) {
      return true;
    }
    await new Promise((resolve) => setTimeout(resolve, pollIntervalMs));
  }
  return await isDone();
}

const maxAttempts = 6;
const pollsPerAttempt = 4;
const pollIntervalMs = 50;
