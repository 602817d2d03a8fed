// The type of each field of a system's definition. The rules that span several fields are in
// define-system.ts. A field that is added to the types does not compile until it is listed here.
//
// A type named `Hooked...` is a public type plus the internal hooks that only this package sets.

import * as v from 'valibot';
import {
  aFunction,
  anyObject,
  aString,
  dictionary,
  functionsByName,
  integerUpTo,
  nonEmptyString,
  objectOf,
  positiveInteger,
  simpleName,
  stringArray,
  stringMatching,
  stringsByName,
} from '../base/schemas.ts';
import { recordOf } from '../base/value-checks.ts';
import type {
  RaftLibraryOptions,
  Readiness,
  ScenarioDefinition,
  SystemDefinition,
  SystemOption,
} from './definition.ts';
import type { HookedDependency } from './dependencies.ts';
import { systemKinds } from './kind.ts';
import type { HookedObserver } from './observer.ts';
import type { SystemTuning } from './tuning.ts';

const duration = v.message(v.pipe(v.number(), v.finite(), v.gtValue(0)), 'a positive number of milliseconds');
const port = integerUpTo(65_535, 'a port from 1 to 65535');
const program = v.message(v.pipe(v.string(), v.nonEmpty()), 'the path of a JavaScript or TypeScript file');

// `instanceof` would fail for a value from another realm.
const regExp = v.custom((value) => Object.prototype.toString.call(value) === '[object RegExp]', 'a regular expression');
const regExpArray = v.array(regExp, 'an array of regular expressions');

const distinctNames = v.pipe(
  stringArray,
  v.check((names) => names.length > 0 && new Set(names).size === names.length, 'one or more distinct names'),
);

export const expectedImage =
  "the name of an image, or { packages }, { conda }, { go }, { files: { '/path/in/image': './source' } }, { dockerfile }, { compose, services }, { kubernetes, pods } or { container }";

const imageFiles = dictionary(nonEmptyString, 'an object', stringMatching(/^\//, 'an absolute path in the image'));
const imageSetup = { files: v.optional(imageFiles), run: v.optional(stringArray) };
const disposable = v.optional(v.boolean('true or false'));

/** The fields of each kind of image. The first of these keys that an image has decides its kind. */
const imageKinds = {
  compose: { compose: nonEmptyString, services: distinctNames, disposable },
  kubernetes: {
    kubernetes: nonEmptyString,
    pods: distinctNames,
    containerName: v.optional(nonEmptyString),
    disposable,
  },
  container: { container: aFunction, disposable },
  dockerfile: {
    dockerfile: nonEmptyString,
    context: v.optional(v.union([aString, anyObject()], 'a folder, or an object that maps paths to sources')),
    buildArgs: v.optional(stringsByName),
  },
  conda: { conda: stringArray, ...imageSetup },
  go: {
    go: stringMatching(/^\w\S*@(v\d+\.\d+\.\d\S*|[\da-f]{7,})$/, 'PACKAGE@VERSION, with a full version or a commit'),
    ...imageSetup,
  },
  packages: { packages: stringArray, ...imageSetup },
  files: { ...imageSetup, files: imageFiles },
};

export const imageSchema = v.lazy((image) => {
  for (const [kind, fields] of Object.entries(imageKinds)) {
    if (kind in recordOf(image)) {
      return objectOf(fields, { owner: `an image with ${kind}` });
    }
  }
  return stringMatching(/^\w[\w./:@-]*$/, expectedImage);
});

function orFunction(schema: v.GenericSchema): v.GenericSchema {
  return v.lazy((value) => (typeof value === 'function' ? aFunction : schema));
}

/** The fields that a system and its dependencies have in common. */
const programFields = {
  program: v.optional(program),
  image: v.optional(orFunction(imageSchema)),
  command: v.optional(aFunction),
  environment: v.optional(aFunction),
  files: v.optional(aFunction),
  keepFiles: v.optional(regExp),
  simulate: v.optional(aFunction),
};

const nodeReadinessFields = { node: v.optional(aFunction), nodeTimeoutMs: v.optional(duration) };

const readiness = objectOf<Readiness>(
  { ...nodeReadinessFields, cluster: v.optional(aFunction), clusterTimeoutMs: v.optional(duration) },
  { expected: '{ node, nodeTimeoutMs, cluster, clusterTimeoutMs }' },
);

const raftLibraryOptions = objectOf<RaftLibraryOptions>(
  { digest: v.optional(v.union([v.literal(false), aFunction], 'false or a function')) },
  { expected: 'true or { digest }' },
);

const dependency = objectOf<HookedDependency>({
  ...programFields,
  survives: v.optional(stringArray),
  port: v.optional(port),
  instances: v.optional(positiveInteger),
  status: v.optional(aFunction),
  isRaft: v.optional(v.literal(true, 'true')),
  intervalMs: v.optional(integerUpTo(60_000, '1 to 60000 milliseconds (runs are short, so shorten the real schedule)')),
  optional: v.optional(v.boolean('true or false')),
  prepare: v.optional(aFunction),
  ready: v.optional(objectOf(nodeReadinessFields, { expected: '{ node, nodeTimeoutMs }' })),
  acknowledgesCommit: v.optional(aFunction),
  chooseServer: v.optional(aFunction),
});

const dependencies = v.lazy((value) =>
  Array.isArray(value) ? stringArray : dictionary(dependency, 'an object, or an array of Compose service names'),
);

const option = v.pipe(
  objectOf<SystemOption>(
    { summary: aString, default: aString, values: v.optional(stringArray) },
    { expected: '{ summary, default }' },
  ),
  v.check(allowsItsDefault, 'a default that is one of the values'),
);

function allowsItsDefault(declared: unknown): boolean {
  const { values, default: defaultValue } = declared as SystemOption;
  return values === undefined || values.includes(defaultValue);
}

// An action's name appears in a nemesis's options, so it must not contain separators such as `:`.
const actionName = stringMatching(/^[a-z][\w-]*$/i, 'a name of letters, digits and hyphens');
const actions = dictionary(v.optional(aFunction), 'an object of functions', actionName);

const observer = objectOf<HookedObserver>(
  {
    createMonitor: v.optional(aFunction),
    rareStates: v.optional(stringArray),
    corruption: v.optional(anyObject()),
    isKnownToPeers: v.optional(aFunction),
    traces: v.optional(anyObject()),
    traceFile: v.optional(anyObject()),
  },
  { expected: 'an observer' },
);

const tuning = objectOf<SystemTuning>({
  defaults: v.optional(
    objectOf({
      opTimeoutMs: v.optional(duration),
      recoveryTimeoutMs: v.optional(duration),
      clientsPerNode: v.optional(positiveInteger),
    }),
  ),
  timing: v.optional(aFunction),
  validate: v.optional(aFunction),
  resolveWorkload: v.optional(aFunction),
  skipSetupChecks: v.optional(v.literal(true, 'true')),
  bugs: v.optional(v.array(v.unknown(), 'an array')),
  swarm: v.optional(anyObject()),
  simplify: v.optional(aFunction),
});

const scenario = objectOf<ScenarioDefinition>({
  name: simpleName,
  weight: v.message(v.pipe(v.number(), v.integer(), v.minValue(0), v.maxValue(1000)), 'an integer from 0 to 1000'),
  faults: v.optional(v.array(distinctNames, 'an array of arrays of nemeses')),
  options: v.optional(stringsByName),
  workload: v.optional(nonEmptyString),
  rate: v.optional(integerUpTo(100_000, '1 to 100000 operations per second')),
  clientsPerNode: v.optional(positiveInteger),
  timeLimitMs: v.optional(positiveInteger),
});

export const scenariosSchema = v.array(scenario, 'an array of { name, weight, faults }');

export const systemSchema = objectOf<SystemDefinition>({
  name: simpleName,
  kind: v.optional(v.picklist(systemKinds, "'replicated' or 'service'")),
  port,
  clients: v.pipe(functionsByName, v.minSize(1, 'one or more, such as { register }')),
  ...programFields,
  options: v.optional(dictionary(option, 'an object of { summary, default }')),
  secrets: v.optional(stringArray),
  nodes: v.optional(positiveInteger),
  minNodes: v.optional(positiveInteger),
  dependencies: v.optional(dependencies),
  restart: v.optional(v.literal('on-failure', "'on-failure'")),
  raftLibrary: v.optional(v.lazy((value) => (value === true ? v.any() : raftLibraryOptions))),
  ready: v.optional(readiness),
  status: v.optional(aFunction),
  version: v.optional(aFunction),
  addOns: v.optional(stringArray),
  optionalCommands: v.optional(stringArray),
  failurePatterns: v.optional(regExpArray),
  failOnLoggedErrors: v.optional(v.boolean()),
  ignorePatterns: v.optional(regExpArray),
  expectedErrors: v.optional(regExpArray),
  finalChecks: v.optional(functionsByName),
  actions: v.optional(actions),
  upgradeTo: programFields.image,
  observer: v.optional(observer),
  tuning: v.optional(tuning),
  ballast: v.optional(aFunction),
  guarantees: v.optional(aFunction),
  survives: v.optional(orFunction(stringArray)),
  scenarios: v.optional(orFunction(scenariosSchema)),
  failoverMs: v.optional(duration),
  convergenceMs: v.optional(duration),
  noOpEntry: v.optional(v.boolean('true or false')),
  isRaft: v.optional(v.literal(true, 'true')),
});
