// On Kubernetes, each shard runs in its own pod. These schemas validate the results that such a pod
// reports. The pod runs the tested code, so its output is untrusted: paths must stay in their
// folder, and commands must be safe to paste into a shell.

import * as v from 'valibot';
import { situationKinds } from '../../search/swarm/situations.ts';
import { innerPath, manifestCommand, runReferences } from '../folder.ts';
import { signatureSchema } from '../ledger.ts';

const string = v.string();
const strings = v.array(string);
const count = v.pipe(v.number(), v.safeInteger(), v.minValue(0));
const duration = v.pipe(v.number(), v.minValue(0), v.maxValue(2 ** 32));
const timestamp = v.pipe(string, v.isoTimestamp());

/** Something that runs can cover, such as a workload, a kind of fault or a hard case. */
const situation = v.object({ kind: v.picklist(situationKinds), name: string });

/** A planned test, which is run with one or more seeds. `TestCase` documents the fields. */
const test = v.object({
  name: string,
  backend: v.picklist(['docker', 'sim']),
  system: string,
  workload: v.nullable(string),
  nemesis: v.nullable(string),
  nodes: v.nullable(count),
  bug: v.nullable(string),
  options: v.looseObject({}),
  timeLimitMs: duration,
  seed: v.exactOptional(count),
  planned: v.exactOptional(v.array(situation)),
  isRegressionTest: v.exactOptional(v.boolean()),
  failure: v.exactOptional(string),
  configured: v.exactOptional(strings),
  swarmSize: v.exactOptional(count),
});

/** The shard's options and planned tests. `NightlyManifest` documents the fields. */
const manifest = v.object({
  id: v.pipe(string, v.regex(/^\w[\w.]*$/)),
  startedAt: timestamp,
  commit: v.nullable(v.pipe(string, v.hexadecimal())),
  versions: v.record(string, string),
  machines: strings,
  command: manifestCommand,
  seed: count,
  runsPerTest: v.nullable(count),
  missingShards: strings,
  notRetried: v.exactOptional(strings),
  obstacles: v.exactOptional(strings),
  shard: v.object({ number: count, count }),
  budgetMs: duration,
  tests: v.array(test),
  options: v.looseObject({}),
  isFinished: v.boolean(),
});

/** The result of one run. `RunSummary` documents the fields. */
const run = v.object({
  test: string,
  workload: string,
  seed: count,
  valid: v.union([v.boolean(), v.literal('unknown')]),
  summary: string,
  signatures: v.array(signatureSchema),
  faults: strings,
  cause: v.exactOptional(string),
  ...runReferences,
});

/** The results of a group of runs of one test. `BatchRecord` documents the fields. */
const batch = v.object({
  test: string,
  index: count,
  startedAt: timestamp,
  seconds: duration,
  valid: count,
  invalid: count,
  runs: v.array(run),
  inconclusive: v.array(v.object({ code: string, sentence: string, remedy: v.nullable(string), runs: count })),
  warnings: v.exactOptional(strings),
  unknownReason: v.exactOptional(string),
  ineffectiveFaults: v.exactOptional(strings),
  situations: v.exactOptional(v.array(v.object({ ...situation.entries, runs: count }))),
  passed: v.exactOptional(v.array(v.object({ workload: string, faults: strings, runs: count }))),
  recoveryMs: v.array(v.number()),
  duringFaults: v.record(string, v.object({ ok: count, all: count })),
  wasOverloaded: v.boolean(),
  wasInterrupted: v.boolean(),
});

export const shardSchema = v.object({ manifest, batches: v.array(batch) });
export const runFilesSchema = v.object({ path: innerPath, files: v.array(v.tuple([innerPath, string])) });
