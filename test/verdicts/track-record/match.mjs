// Reads a nightly run, and matches its failed runs with the signatures of known bugs.
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { gunzipSync } from 'node:zlib';
import { readNightly } from '#dist/runner/nightly/folder.js';

/**
 * The result has the first find of each row, the invalid runs that match none, and the night's own
 * failures. A valid run has failed too if a node logged a programming error.
 */
export function matchNightly(nightlyDir, { version, rows }) {
  const { folder, manifest, records } = readSingleNightly(nightlyDir, version);
  const {
    valid,
    startedAt,
    endedAt,
    tests,
    failures = [],
  } = JSON.parse(readFileSync(join(folder, 'summary.json'), 'utf8'));
  const minutesUntil = (time) => (Date.parse(time) - Date.parse(startedAt)) / 60_000;
  // Every invalid run in Docker has a folder. A swarm stores only a few runs of each signature.
  const failedRuns = [...records]
    .filter((run) => (run.valid === false || run.loggedErrors !== undefined) && run.folder !== null)
    .map((run) => ({ ...run, minute: Math.ceil(minutesUntil(run.startedAt) + run.seconds / 60) }));

  const finds = {};
  const unmatched = [];
  for (const { minute, scenario, workload, seed, summary, command, folder: path, valid } of failedRuns) {
    const where = { minute, scenario, workload, seed, command };
    const run = loadRun(join(folder, path));
    const matches = rows.map(({ title, find }) => [title, find(run)]).filter(([, evidence]) => evidence);
    for (const [title, evidence] of matches) {
      finds[title] ??= { ...where, evidence };
    }
    if (matches.length === 0 && valid === false) {
      unmatched.push({ ...where, summary });
    }
  }

  const total = (verdict) => tests.reduce((sum, test) => sum + test.counts[verdict], 0);
  const counts = { valid: total('valid'), invalid: total('invalid'), inconclusive: total('inconclusive') };
  const minutes = Math.round(minutesUntil(endedAt));
  const signatures = failures.map(({ signature: { id }, failedRuns: runs }) => {
    const first = failedRuns.find((run) =>
      [...run.signatures, ...(run.loggedErrors ?? [])].some((each) => each.id === id),
    );
    return { id, runs, minute: first?.minute };
  });
  const day = startedAt.slice(0, 10);
  return { version, commit: manifest.commit, minutes, day, valid, counts, finds, signatures, unmatched };
}

function readSingleNightly(nightlyDir, version) {
  const refuse = (problem) => {
    throw new Error(`${nightlyDir} ${problem}. To measure anew, delete that folder with its ledger.`);
  };
  // A later nightly run is no default one, because the ledger makes it retest earlier failures.
  const { nights } = JSON.parse(readText(nightlyDir, 'ledger.json') || '{ "nights": [] }');
  if (nights.length !== 1) {
    refuse(`must have one nightly run, but has ${nights.length}`);
  }

  const nightly = readNightly(join(nightlyDir, nights[0].id));
  // A nightly run writes its reports from the start, so they do not show that it has ended.
  if (!nightly.manifest.isFinished) {
    refuse('has an unfinished nightly run: wait for it, or continue it with --resume');
  }
  const [, tested = version] = /\bversion=([\w.-]+)/.exec(nightly.manifest.command) ?? [];
  if (tested !== version) {
    refuse(`has a nightly run of version ${tested}, not of ${version}`);
  }
  return nightly;
}

/** Returns the facts of a stored run that signatures need. */
export function loadRun(folder) {
  const history = parseLines(readText(folder, 'history.jsonl'));
  const { anomalies, checkers } = JSON.parse(readFileSync(join(folder, 'results.json'), 'utf8'));
  return {
    history,
    anomalies,
    checkers,
    nodes: readdirSync(join(folder, 'nodes')),
    crashes: history.flatMap(crashesOf),
    logOf: (node) => ['stdout.log', 'stderr.log'].map((name) => readText(folder, 'nodes', node, name)).join(''),
    traceOf: (node) => parseLines(readText(folder, 'nodes', node, 'trace.jsonl')),
  };
}

function crashesOf({ type, f, value, index }) {
  if (type === 'invoke' && f === 'final-restart') {
    return value.map((node) => ({ node, index }));
  }
  const { action, strike } = value?.target ?? {};
  const fault = strike?.fault ?? f.replace('start-', '');
  const isCrash = type === 'invoke' && ['kill', 'power'].includes(fault);
  return isCrash ? value.hit.map((node) => ({ node, index, action })) : [];
}

function readText(...path) {
  const compressed = `${join(...path)}.gz`;
  if (existsSync(compressed)) {
    return gunzipSync(readFileSync(compressed)).toString();
  }
  return existsSync(join(...path)) ? readFileSync(join(...path), 'utf8') : '';
}

/** Skips lines that a crash has torn. */
function parseLines(text) {
  return text.split('\n').flatMap((line) => {
    try {
      return [JSON.parse(line)];
    } catch {
      return [];
    }
  });
}
