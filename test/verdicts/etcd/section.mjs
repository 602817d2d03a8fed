// The section of docs/found.md about etcd's track record, from the stored results.
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { root } from '../case.mjs';
import { brokenVersions, fixedVersion, rows } from './rows.mjs';

export const resultFile = (version) => join(root, 'docs/found/etcd-results', `${version}.json`);

export function loadNights() {
  const files = [...brokenVersions, fixedVersion].map(resultFile).filter((file) => existsSync(file));
  return files.map((file) => JSON.parse(readFileSync(file, 'utf8')));
}

export const foundRows = (nights) => rows.filter(({ title }) => nights.some(({ finds }) => title in finds));

export function etcdSection() {
  const nights = loadNights();
  return `## etcd's track record

etcd lists [17 bugs](https://github.com/etcd-io/etcd/blob/main/tests/robustness/README.md) that its robustness tests found or reproduce, many with failpoints in a special build. This command finds ${foundRows(nights).length} of them in released code, within 30 minutes for each version:

\`raft-chaos nightly --system systems/etcd.ts --option version=VERSION\`

\`npm run verdicts -- etcd\` runs it, and matches the invalid runs with each bug's [signature](../test/verdicts/etcd/signatures.mjs). No scenario is specific to etcd, but we knew these bugs when we wrote the module, the \`watch\` workload and the scenarios. So the table shows what the harness can reach, not how often it finds an unknown bug.

| version | measured | minutes | valid runs | invalid | invalid without a signature | unknown |
| --- | --- | --- | --- | --- | --- | --- |
${nights.map(({ version, day, minutes, counts, unmatched }) => `| ${version} | ${day} | ${minutes} | ${counts.valid} | ${counts.invalid} | ${unmatched.length} | ${counts.inconclusive} |`).join('\n')}

We stopped 3.4.16 early. Of the runs without a signature, one had early progress notifications on a single node, whose watches are not matched. The other showed a bug that we did not know: a removed member panics if it is asked for its status ([#21966](https://github.com/etcd-io/etcd/issues/21966)). 3.7.5 has the same code, so its runs may show that too.

| bug | fixed in | found in | signature, or what is lacking |
| --- | --- | --- | --- |
${rows.map((row) => lineOf(row, nights)).join('\n')}`;
}

function lineOf({ issue, title, fixedIn = '', signature, lacking }, nights) {
  const finds = nights
    .filter((night) => title in night.finds)
    .map(({ version, finds }) => `${version}, minute ${finds[title].minute} (\`${finds[title].scenario}\`)`);
  const result = finds.length === 0 ? `missed | ${lacking}` : `**${finds.join('; ')}** | ${signature}`;
  return `| [#${issue}](https://github.com/etcd-io/etcd/issues/${issue}) ${title} | ${fixedIn} | ${result} |`;
}
