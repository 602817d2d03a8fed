// Runs the benchmarks of runner/sections.mjs, prints their figures, and writes bench/results.json
// and the table of speeds in docs/evidence.md. Exits with 1 if one could not be measured. Takes up
// to half an hour, and needs Linux, Go, Rust, etcd, Chromium and GNU time.
//
// `--only` measures one section, and keeps the results of the others. `--against` names the commit
// that the simulator is compared with. `--nightly` also compares with the committed results, and
// exits with 1 on a regression. FILE is what one nightly run leaves for the next.
//
//   npm run bench -- [--against REF] [--only TITLE]
//   npm run bench -- --nightly FILE
import { spawnSync } from 'node:child_process';
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { availableParallelism, cpus, loadavg } from 'node:os';
import { dirname, join } from 'node:path';
import { parseArgs } from 'node:util';
import { git, root } from './runner/commands.mjs';
import { compareWithBaseline } from './runner/regressions.mjs';
import { sections } from './runner/sections.mjs';
import { linesOf, withSpeedTable } from './runner/tables.mjs';

const pageFile = 'docs/evidence.md';
const resultsFile = 'bench/results.json';
const { values } = parseArgs({
  options: { against: { type: 'string' }, nightly: { type: 'string' }, only: { type: 'string' } },
});
const isNightly = values.nightly !== undefined;
if (isNightly && values.against !== undefined) {
  throw new Error('--nightly chooses the commit itself: remove --against');
}
if (isNightly && values.only !== undefined) {
  throw new Error('--nightly compares all sections: remove --only');
}
if (values.only !== undefined && !sections.some(({ title }) => title === values.only)) {
  throw new Error(`--only must be one of: ${sections.map(({ title }) => `'${title}'`).join(', ')}`);
}
// Beside the previous commit, a slower simulator would be its own peer a day later.
const against = isNightly ? git('log', '-1', '--format=%H', '--', resultsFile) : (values.against ?? 'HEAD~1');
if (isNightly && (against === '' || git('rev-parse', '--is-shallow-repository') === 'true')) {
  throw new Error(`--nightly needs the whole git history, and ${resultsFile} in it`);
}

const conditions = {
  date: new Date().toISOString().slice(0, 10),
  commit: git('rev-parse', '--short', 'HEAD'),
  isModified: git('status', '--porcelain', '--', 'src', 'bench', `:!${resultsFile}`) !== '',
  cores: availableParallelism(),
  processor: cpus()[0].model,
  node: process.versions.node,
  load: Number(loadavg()[0].toFixed(1)),
};
const results =
  values.only === undefined ? { ...conditions, sections: sections.map(measure) } : measureOnly(values.only);
writeFileSync(join(root, resultsFile), `${JSON.stringify(results, null, 2)}\n`);
writeFileSync(join(root, pageFile), withSpeedTable(readFileSync(join(root, pageFile), 'utf8'), results));
print(`Wrote ${pageFile} and ${resultsFile}`);
for (const { title, problem } of results.sections) {
  if (problem !== undefined) {
    fail(`${title}: ${problem}`);
  }
}
if (isNightly) {
  checkForRegressions(values.nightly);
}

/** The section records its own conditions, because those of the whole file do not apply to it. */
function measureOnly(title) {
  const earlier = JSON.parse(readFileSync(join(root, resultsFile), 'utf8'));
  const updated = sections.map((section) =>
    section.title === title
      ? { ...measure(section), conditions }
      : (earlier.sections.find((it) => it.title === section.title) ?? {
          title: section.title,
          figures: [],
          problem: 'this benchmark has not run yet',
        }),
  );
  return { ...earlier, sections: updated };
}

function measure(section) {
  const { title, tools } = section;
  const missing = Object.keys(tools).find((tool) => spawnSync('sh', ['-c', `command -v ${tool}`]).status !== 0);
  if (missing !== undefined) {
    return { title, figures: [], problem: `${tools[missing]} is not installed` };
  }
  print(`${title} (after ${Math.round(process.uptime())} s)`);
  try {
    const measured = { title, ...section.measure({ against }) };
    linesOf(measured).forEach(print);
    return measured;
  } catch (error) {
    process.stderr.write(`${error.stack}\n`);
    return {
      title,
      figures: [],
      problem: 'the benchmark or the build of its peer failed; the log of the run says why',
    };
  }
}

function checkForRegressions(stateFile) {
  const baseline = JSON.parse(git('show', `${against}:${resultsFile}`));
  const { worse, state } = compareWithBaseline({
    baseline: baseline.sections,
    baselineCommit: against,
    tonight: results.sections,
    lastNight: existsSync(stateFile) ? JSON.parse(readFileSync(stateFile, 'utf8')) : null,
  });
  mkdirSync(dirname(stateFile), { recursive: true });
  writeFileSync(stateFile, JSON.stringify(state));

  if (worse.length === 0) {
    print('No ratio is worse by half than its baseline');
  } else if (baseline.cores !== results.cores) {
    print(
      `warning: the baseline is from ${baseline.cores} cores and this run from ${results.cores}, which changes ratios. To take the baseline from this machine, commit ${resultsFile} and ${pageFile}`,
    );
  }
  for (const { name, ratio, expected, isRepeated } of worse) {
    const finding = `${name}: ${ratio === 0 ? 'no ratio' : `ratio ${ratio}`}, baseline ${expected}`;
    if (isRepeated) {
      fail(`${finding}; worse by half twice in a row`);
    } else {
      print(`warning: ${finding}; the next nightly run fails if this recurs`);
    }
  }
}

function fail(message) {
  process.stderr.write(`error: ${message}\n`);
  process.exitCode = 1;
}

function print(line) {
  process.stdout.write(`${line}\n`);
}
