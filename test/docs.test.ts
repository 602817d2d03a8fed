import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { anomalyNames, sessionAnomalies, snapshotAnomalies } from '../src/checker/elle/anomalies.ts';
import { consistencyModelNames } from '../src/checker/elle/models.ts';
import { invariants } from '../src/checker/invariants/registry.ts';
import { models } from '../src/checker/linearizability/check.ts';
import { runFiles } from '../src/controller/store/run-folder.ts';
import { raftProperties } from '../src/model/raft/properties.ts';
import { defaultScope } from '../src/model/raft/scope.ts';
import { shapes } from '../src/nemesis/faults/partition-shapes.ts';
import { targets } from '../src/nemesis/targets.ts';
import { timingOptions } from '../src/nemesis/timing.ts';
import { routes } from '../src/node/program/client-api.ts';
import { resultFiles } from '../src/runner/many/report/write-report.ts';
import { exitStatus } from '../src/runner/status.ts';
import * as combinators from '../src/workload/generators.ts';
import { workloads } from '../src/workload/workloads.ts';
import { fieldsOf, sourceOf } from './support/modules.ts';
import { among, between, captured, type Listing, namesIn, pageAt, root, rowsOf, table } from './support/pages.ts';

const namesOf = (named: readonly { readonly name: string }[]) => named.map(({ name }) => name);

/** All captures of the pattern in the source files of a folder. */
function matchSources(folder: string, pattern: RegExp): string[] {
  const files = readdirSync(join(root, 'src', folder), { recursive: true, encoding: 'utf8' });
  return files
    .filter((name) => name.endsWith('.ts'))
    .flatMap((name) => captured(sourceOf(join(folder, name)), pattern));
}

const without =
  (others: RegExp, listing: Listing): Listing =>
  (page) =>
    listing(page).filter((name) => !others.test(name));

const wholeScope = { ...defaultScope, reads: 1, retries: 1, snapshots: 1, changes: [[]], transfers: 1 };
const properties = (expectation: string) =>
  namesOf(raftProperties(wholeScope).filter((property) => property.expectation === expectation));
const statusFields = fieldsOf('node/probe/routes.ts', 'StatusResponse');
const [, effects = ''] = sourceOf('raft/protocol/events.ts').split('export type Effect =');
const traceFields = captured(sourceOf('raft-rules/trace.ts'), /readonly (\w+)\??:/g);
const historyFields = matchSources('history', /const \{ ([\w, ]*) \} = fields;/g).flatMap((fields) =>
  fields.split(', '),
);
const manifest = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8'));
const variables = matchSources('cluster', /environment\['(\w+)'\]/g);
const raftErrors = [
  ...matchSources('raft', /new RaftError\(\s*'([\w-]+)'/g),
  ...captured(sourceOf('raft/errors.ts'), /^ {2}'?([a-z-]+)'?:\s*'/gm),
];

/** The lists that the docs and the code share: the names on the page, and those in the code. */
const lists: Readonly<Record<string, Readonly<Record<string, readonly [Listing, readonly string[]]>>>> = {
  'ARCHITECTURE.md': {
    'source folders': [(page) => captured(page, /^src\/([\w-]+)\/ /gm), foldersIn('src')],
  },
  '.github/CONTRIBUTING.md': {
    dependencies: [table('| dependency |'), Object.keys(manifest.dependencies)],
    'development dependencies': [table('| for development |'), Object.keys(manifest.devDependencies)],
  },
  'docs/concepts/checkers.md': {
    models: [table('| model |'), models.flatMap(({ name, aliases = [] }) => [name, ...aliases])],
    invariants: [
      table('| name | invocation'),
      [...invariants.flatMap(({ name, aliases = [] }) => [name, ...aliases]), 'logs'],
    ],
  },
  'docs/reference/configuration.md': {
    'exit statuses': [(page) => captured(page, /^\| (\d+) \| /gm), Object.values(exitStatus).map(String)],
    'files of a run': [
      (page) => table('| file |')(page).map((file) => file.replace('<name>/', '')),
      Object.values(runFiles).map((file) => (file === 'nodes' ? 'nodes/' : file)),
    ],
    'environment variables': [among(variables), variables],
  },
  'docs/reference/faults.md': {
    targets: [between('`target=` with', ', and `nodes='), targets],
    shapes: [between('`shape=` with', '. '), shapes],
    times: [(page) => captured(page, /^\| `(\w+)=\d+` /gm), Object.keys(timingOptions)],
  },
  'docs/reference/history-format.md': {
    fields: [among(historyFields), historyFields],
  },
  'docs/concepts/isolation.md': {
    models: [
      without(/^strong-/, table('| model |', 2)),
      consistencyModelNames.filter((name) => !/^strong-/.test(name)),
    ],
  },
  'docs/raft/model-checker.md': {
    'properties that always hold': [
      (page) => rowsOf(page, '| always |').map(([name = '']) => name.trim()),
      properties('always'),
    ],
  },
  'docs/guides/nightly.md': {
    'files of a nightly run': [
      table('| file |'),
      Object.values(resultFiles).map((file) => (file === 'runs' ? 'runs/' : file)),
    ],
  },
  'src/node/README.md': {
    routes: [(page) => captured(page, /`((?:GET|POST) \/\w+)/g), Object.keys(routes)],
    'fields of the status': [among(statusFields), statusFields],
    errors: [
      (page) => table('| code |')(page).filter((code) => !raftErrors.includes(code)),
      matchSources('node/program', /(?:rejectionResponse\(\d+,|code:) '([\w-]+)'/g),
    ],
    'events of the trace': [
      table('| event |'),
      captured(captured(sourceOf('raft-rules/trace.ts'), /event: (.*);/g).join(), /'(\w+)'/g),
    ],
    'fields of the trace': [among(traceFields), traceFields],
  },
  'docs/raft/library.md': {
    errors: [table('| code | meaning |'), raftErrors],
  },
  'docs/raft/core.md': {
    effects: [table('| effect |'), captured(effects, /readonly type: '([\w-]+)'/g)],
  },
  'docs/concepts/verdicts.md': {
    'checkers of all runs': [
      (page) => [
        ...table('| check | invalid if |')(page),
        ...table('| check | unknown if |')(page),
        ...captured(page, /^The line `(\w+)` only counts/gm),
      ],
      [
        ...captured(sourceOf('controller/check/check-run.ts'), /applicable\(\{(.*?)^ {4}\}\)/gms).flatMap((table) =>
          captured(table, /^ {6}(\w+):/gm),
        ),
        ...captured(sourceOf('controller/check/check-run.ts'), /checkSettled\('(\w+)'/g),
        ...captured(sourceOf('controller/services/checks/check-service.ts'), /(\w+): (?:result|check)/g),
        ...captured(sourceOf('controller/services/checks/hangs.ts'), /results: \{ (\w+):/g),
        ...captured(sourceOf('checker/analyze.ts'), /\.\.\.checked, (\w+):/g),
      ],
    ],
  },
  'docs/reference/workloads.md': {
    workloads: [table('| workload |'), namesOf(workloads)],
    'methods of the clients': [
      (page) => rowsOf(page, '| workload |').flatMap(([, methods = '']) => namesIn(methods)),
      captured(sourceOf('system/typed-clients.ts'), /^ {2}(?!close)(\w+\??\([^)]*\)): Promise/gm).map((signature) =>
        signature.replaceAll(/<.*>|,?\n */g, '').replaceAll(/\?|: [^,)]+/g, ''),
      ),
    ],
    combinators: [
      (page) => rowsOf(page, '| combinator |').flatMap(([calls = '']) => captured(calls, /`(\w+)\(/g)),
      [...Object.keys(combinators), 'perKey'],
    ],
  },
  'src/checker/elle/README.md': {
    anomalies: [
      (page) => rowsOf(page, '| kind |').map(([name = '']) => name.trim()),
      anomalyNames.filter(
        (name) =>
          !/-(process|realtime|predicate)$|^G1$|^G-.*-item$/.test(name) &&
          ![...sessionAnomalies, ...snapshotAnomalies].includes(name),
      ),
    ],
  },
};

function foldersIn(folder: string): string[] {
  const entries = readdirSync(join(root, folder), { withFileTypes: true });
  return entries.filter((entry) => entry.isDirectory()).map(({ name }) => name);
}

describe.each(Object.entries(lists))('%s', (path, ofPage) => {
  it.each(Object.entries(ofPage))('lists all %s, and no others', (_, [listed, known]) => {
    expect(known).not.toHaveLength(0);
    expect([...new Set(listed(pageAt(path)))].sort()).toEqual([...new Set(known)].sort());
  });
});
