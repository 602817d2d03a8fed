/**
 * Sends an engine request by calling `ask`. If it fails, calls `holds` to check whether the desired state has been reached anyway, and retries if
 * not. The check is needed because engines also reject requests for something already done, with error messages that vary.
 *
 * Some requests succeed only on retry. Under cgroup v1, a container cannot be frozen while one of its processes is forking ("unable to freeze"), and
 * runc expects the caller to try again (opencontainers/runc, pull request 4388).
 *
 * Rejects with the last error from `ask` if all attempts fail.
 */
export async function insist(ask: () => Promise<unknown>, holds: () => Promise<boolean>): Promise<void> {
  for (let asked = 1; ; asked++) {
    try {
      await ask();
      return;
    } catch (refusal) {
      if (await comesTrue(holds)) return;
      if (asked === mostAsks) throw refusal;
    }
  }
}

async function comesTrue(holds: () => Promise<boolean>): Promise<boolean> {
  for (let look = 1; look <= looksPerAsk; look++) {
    if (await holds()) return true;
    await new Promise((resolve) => setTimeout(resolve, lookMs));
  }
  return await holds();
}

const mostAsks = 6;
const looksPerAsk = 4;
const lookMs = 50;
