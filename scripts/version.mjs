// `npm version` runs this before it commits and tags. It gives the changelog's unreleased changes
// their version, and makes the docs install the packages from npm.
import { execFileSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';

const { version } = JSON.parse(readFileSync('package.json', 'utf8'));
const git = (...args) => execFileSync('git', args, { encoding: 'utf8' });

const changelog = readFileSync('CHANGELOG.md', 'utf8');
const unreleased = /^## Unreleased\n\n(?=[^#])/m;
if (!unreleased.test(changelog)) {
  process.stderr.write(
    'CHANGELOG.md has nothing under "## Unreleased". Run `git restore package*.json`, and describe the changes there.\n',
  );
  process.exit(1);
}
const date = new Date().toISOString().slice(0, 10);
writeFileSync('CHANGELOG.md', changelog.replace(unreleased, `$&## ${version} (${date})\n\n`));

for (const page of git('ls-files', 'README.md', 'docs/*.md').trim().split('\n')) {
  const paragraphs = readFileSync(page, 'utf8').trimEnd().split('\n\n');
  const text = paragraphs
    .filter((paragraph) => !/not\s+on\s+npm\s+yet/.test(paragraph))
    .join('\n\n')
    .replaceAll(/(?:raft-chaos@file:)?[\w./]*raft-chaos-(?:(raft|checker)-)?[\d.*]+\.tgz/g, (_, part) =>
      part === undefined ? 'raft-chaos' : `@raft-chaos/${part}`,
    );
  writeFileSync(page, `${text}\n`);
}
git('add', '--update');
