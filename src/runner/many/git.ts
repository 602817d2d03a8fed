import { execFileSync } from 'node:child_process';

const maxCommits = 10;

export function currentCommit(): string | null {
  return git('rev-parse', 'HEAD');
}

/**
 * Lists the commits after `good` up to `bad`. If git cannot list them, as in a shallow clone,
 * returns only the range `good...bad`.
 */
export function listCommits(good: string, bad: string): readonly string[] {
  const log = git('merge-base', good, bad) === good ? git('log', '--format=%h %s', `${good}..${bad}`) : null;
  const range = good === bad ? 'none' : `${good.slice(0, 10)}...${bad.slice(0, 10)}`;
  const commits = (log || range).split('\n');
  const rest = commits.splice(maxCommits);
  return rest.length === 0 ? commits : [...commits, `and ${rest.length} more`];
}

function git(...args: readonly string[]): string | null {
  try {
    return execFileSync('git', args, { encoding: 'utf8', stdio: ['ignore', 'pipe', 'ignore'] }).trim();
  } catch {
    return null;
  }
}
