import { closestMatch, UsageError } from '../base/errors.ts';
import { type Fields, foundText, isRecord, isText, isTexts, recordOf } from '../base/value-checks.ts';
import {
  type Administration,
  type Dependency,
  type ImageSource,
  isWorker,
  type Readiness,
  type SystemDefinition,
  type SystemOption,
} from './definition.ts';
import type { SystemObserver } from './observer.ts';
import type { SystemTuning } from './tuning.ts';

/**
 * Validates and returns the definition of a system under test. Throws a UsageError that lists every
 * problem in the definition.
 */
export function defineSystem<const Options extends string = never>(
  definition: SystemDefinition<Options>,
): SystemDefinition {
  const problems = validateDefinition(definition);
  // The cast only erases the option names from the type. It is safe because the harness always
  // passes the definition's functions exactly the options that the definition declares.
  if (problems.length === 0) {
    return definition as unknown as SystemDefinition;
  }
  throw new UsageError('bad-system', `invalid system definition: ${problems.join('; ')}`, {
    remedy: 'See docs/tutorials/your-own-system.md for an example.',
  });
}

/**
 * The default time limit for a node to start, and for the subsequent `ready.cluster` call, in
 * milliseconds.
 */
export const defaultReadyTimeoutMs = 60_000;

/** A description of a type, paired with a predicate that tests whether a value has that type. */
export type FieldRule = readonly [expected: string, is: (value: unknown) => boolean];

export const stringRule: FieldRule = ['a non-empty string', (value) => typeof value === 'string' && value !== ''];
export const functionRule: FieldRule = ['a function', (value) => typeof value === 'function'];
const duration: FieldRule = [
  'a positive number of milliseconds',
  (value) => Number.isFinite(value) && Number(value) > 0,
];
export const stringArray: FieldRule = ['an array of strings', isTexts];
const regExpArray: FieldRule = [
  'an array of regular expressions',
  (value) => Array.isArray(value) && value.every(isRegExp),
];
export const functionMap: FieldRule = [
  'an object of functions',
  (value) => isRecord(value) && Object.values(value).every(functionRule[1]),
];

export const nameRule: FieldRule = [
  'letters, digits and hyphens',
  (value) => typeof value === 'string' && /^[a-z\d][a-z\d-]*$/i.test(value) && value.length <= 50,
];

/** Linux and certificates limit a host's name to 64 characters. */
const hostName = /^(?=.{1,64}$)([a-z\d]+(-+[a-z\d]+)*\.)+[a-z]+(-*[a-z\d])*$/;

const expectedImage =
  "the name of an image, or { packages }, { conda }, { files: { '/path/in/image': './source' } }, { dockerfile }, { compose, services }, { kubernetes, pods } or { container }";

/**
 * Validates and returns the result of a system's `image` function. Throws a UsageError if it is not
 * a valid image.
 */
export function requireImage(image: ImageSource): ImageSource {
  const problems = isImage(image) ? validateImage(image, 'image') : [foundText(image)];
  if (problems.length === 0) {
    return image;
  }
  const message = `the system's image() returned an invalid image: ${problems.join('; ')}`;
  throw new UsageError('bad-system', message, { remedy: `Return ${expectedImage}.` });
}

const objectRule: FieldRule = ['an object', isRecord];

const fields: Readonly<Record<keyof SystemDefinition, FieldRule>> = {
  name: nameRule,
  options: [
    'an object of { summary, default }',
    (value) => isRecord(value) && Object.values(value).every((option) => isRecord(option) && isOption(option)),
  ],
  program: ['the path of a JavaScript or TypeScript file', stringRule[1]],
  image: [expectedImage, (value) => functionRule[1](value) || isImage(value)],
  command: functionRule,
  environment: functionRule,
  files: functionRule,
  port: ['a port from 1 to 65535', (value) => Number.isInteger(value) && Number(value) > 0 && Number(value) < 65_536],
  nodes: ['a positive integer', (value) => Number.isInteger(value) && Number(value) > 0],
  dependencies: ['an object, or an array of Compose service names', (value) => isRecord(value) || isTexts(value)],
  restart: ["'on-failure'", (value) => value === 'on-failure'],
  ready: ['{ node, nodeTimeoutMs, cluster, clusterTimeoutMs }', isRecord],
  status: functionRule,
  version: functionRule,
  keepFiles: ['a regular expression', isRegExp],
  addOns: stringArray,
  optionalCommands: stringArray,
  failurePatterns: regExpArray,
  ignorePatterns: regExpArray,
  finalChecks: functionMap,
  administration: ['{ changeMembers, transferLeadership, upgradeTo }', isRecord],
  simulate: functionRule,
  simulateClients: ['no value (it is set by the harness)', () => false],
  observer: ['an observer', isRecord],
  tuning: objectRule,
  guarantees: functionRule,
  survives: stringArray,
  failoverMs: duration,
  convergenceMs: duration,
  clients: functionMap,
};

const dependencyFields: Readonly<Record<keyof Dependency, FieldRule>> = {
  acknowledgesCommit: functionRule,
  program: fields.program,
  image: fields.image,
  command: functionRule,
  environment: functionRule,
  files: functionRule,
  port: fields.port,
  instances: fields.nodes,
  intervalMs: [
    '1 to 60000 milliseconds (runs are short, so shorten the real schedule)',
    (value) => Number.isInteger(value) && Number(value) > 0 && Number(value) <= 60_000,
  ],
  prepare: functionRule,
  ready: ['{ node, nodeTimeoutMs }', isRecord],
  keepFiles: fields.keepFiles,
  simulate: functionRule,
  survives: stringArray,
  chooseServer: functionRule,
};

const nodeReadyFields = { node: functionRule, nodeTimeoutMs: duration };
const readyFields: Readonly<Record<keyof Readiness, FieldRule>> = {
  ...nodeReadyFields,
  cluster: functionRule,
  clusterTimeoutMs: duration,
};

const administrationFields: Readonly<Record<keyof Administration, FieldRule>> = {
  changeMembers: functionRule,
  transferLeadership: functionRule,
  upgradeTo: [expectedImage, isImage],
};

const observerFields: Readonly<Record<keyof SystemObserver, FieldRule>> = {
  createMonitor: functionRule,
  rareStates: stringArray,
  corruption: objectRule,
  isKnownToPeers: functionRule,
  traces: objectRule,
  traceFile: objectRule,
};

const tuningFields: Readonly<Record<keyof SystemTuning, FieldRule>> = {
  defaults: objectRule,
  dockerFaults: functionRule,
  unsafeFaults: functionRule,
  timing: functionRule,
  validate: functionRule,
  resolveWorkload: functionRule,
  skipSetupChecks: ['true', (value) => value === true],
  bugs: ['an array', Array.isArray],
  swarm: objectRule,
  simplify: functionRule,
  nightlyTests: functionRule,
};

const optionFields: Readonly<Record<keyof SystemOption, FieldRule>> = {
  summary: ['a string', isText],
  default: ['a string', isText],
  values: stringArray,
};

const imageSetupFields = { files: objectRule, run: stringArray };

/**
 * The fields of each kind of image. The first field that an image has, in this order, decides its
 * kind.
 */
const imageFields: Readonly<Record<string, Readonly<Record<string, FieldRule>>>> = {
  compose: { compose: stringRule, services: stringArray },
  kubernetes: { kubernetes: stringRule, pods: stringArray, containerName: stringRule },
  container: { container: functionRule },
  dockerfile: {
    dockerfile: stringRule,
    context: ['a folder, or an object that maps paths to sources', (value) => isText(value) || isRecord(value)],
    buildArgs: ['an object of strings', (value) => isRecord(value) && Object.values(value).every(isText)],
  },
  conda: { conda: stringArray, ...imageSetupFields },
  packages: { packages: stringArray, ...imageSetupFields },
  files: imageSetupFields,
};

/**
 * Returns all problems in a definition, such as
 * `port: expected a port from 1 to 65535, found "http"`.
 */
function validateDefinition(definition: unknown): readonly string[] {
  if (!isRecord(definition)) {
    return [`expected an object, found ${foundText(definition)}`];
  }
  const { program, image, simulate, administration, ready, observer, options, dependencies, clients } = definition;
  const missing = ['name', 'port', 'clients'].filter((name) => definition[name] === undefined);
  const { upgradeTo } = recordOf(administration);
  const existing = describeExisting(image);
  const hasNoClients = isRecord(clients) && Object.keys(clients).length === 0;
  return [
    ...missing.map((name) => `${name} is missing`),
    ...((image ?? program ?? simulate) === undefined ? ['program, image or simulate is missing'] : []),
    ...fieldProblems(definition, fields, ''),
    ...validateProgram(definition, ''),
    ...(upgradeTo !== undefined && existing !== null
      ? [`administration.upgradeTo: ${existing} cannot be upgraded`]
      : []),
    ...fieldProblems(recordOf(ready), readyFields, 'ready.'),
    ...fieldProblems(recordOf(administration), administrationFields, 'administration.'),
    ...validateImage(upgradeTo, 'administration.upgradeTo'),
    ...fieldProblems(recordOf(observer), observerFields, 'observer.'),
    ...fieldProblems(recordOf(definition['tuning']), tuningFields, 'tuning.'),
    ...Object.entries(recordOf(options)).flatMap(([name, option]) =>
      fieldProblems(recordOf(option), optionFields, `options.${name}.`),
    ),
    ...(isRecord(dependencies) ? Object.entries(dependencies).flatMap(validateDependency) : []),
    ...validateWorkers(recordOf(dependencies), existing),
    ...(hasNoClients ? ['clients: expected one or more, such as { register }'] : []),
  ];
}

function validateDependency([name, dependency]: [string, unknown]): readonly string[] {
  const path = `dependencies.${name}`;
  if (!nameRule[1](name) && !hostName.test(name)) {
    return [
      `${path}: the name may contain only ${nameRule[0]}, or be a lowercase host name of up to 64 characters, such as api.stripe.com`,
    ];
  }
  if (!isRecord(dependency)) {
    return [`${path}: expected an object, found ${foundText(dependency)}`];
  }
  const { program, image, simulate, port, ready } = dependency;
  if (hostName.test(name) && isWorker(dependency)) {
    return [`${path}: a stub needs a port, and has no instances`];
  }
  const hasProgram = (program ?? image ?? simulate) !== undefined;
  return [
    ...fieldProblems(dependency, dependencyFields, `${path}.`),
    ...validateProgram(dependency, `${path}.`),
    ...fieldProblems(recordOf(ready), nodeReadyFields, `${path}.ready.`),
    ...(hasProgram && port === undefined && !isWorker(dependency)
      ? [`${path}.port is missing (or instances, for a worker)`]
      : []),
    ...(dependency['intervalMs'] !== undefined && (port ?? simulate ?? ready) !== undefined
      ? [`${path}.intervalMs cannot be combined with port, ready or simulate`]
      : []),
  ];
}

function validateWorkers(dependencies: Fields, existing: string | null): readonly string[] {
  return Object.entries(dependencies).flatMap(([name, dependency]) => {
    const { instances = 1, intervalMs } = recordOf(dependency);
    if (existing !== null && (instances !== 1 || intervalMs !== undefined)) {
      return [
        `dependencies.${name}: instances and intervalMs would have no effect: ${existing} are already configured`,
      ];
    }
    return Object.keys(dependencies)
      .filter((other) => instances !== 1 && /^(.*)-\d+$/.exec(other)?.[1] === name)
      .map((other) => `dependencies.${other}: the name is reserved for the instances of ${name}`);
  });
}

/** Returns the fields of a system or dependency that no backend would use. */
function validateProgram(definition: Fields, prefix: string): readonly string[] {
  const { program, image, simulate } = definition;
  const existing = describeExisting(image);
  const isStarted = program !== undefined || (image !== undefined && existing === null);
  const reason = existing === null ? 'it requires program or image' : `${existing} are already configured`;
  const unused = ['command', 'environment', 'files'].filter((name) => !isStarted && definition[name] !== undefined);
  return [
    ...(program !== undefined && simulate !== undefined
      ? [`${prefix}simulate cannot be combined with ${prefix}program`]
      : []),
    ...unused.map((name) => `${prefix}${name} would have no effect: ${reason}`),
    ...validateImage(image, `${prefix}image`),
  ];
}

/** Names the kind of nodes that an image stands for, if the harness does not start them. */
function describeExisting(image: unknown): string | null {
  if (recordOf(image)['compose'] !== undefined) {
    return 'Compose containers';
  }
  return recordOf(image)['kubernetes'] === undefined ? null : 'Kubernetes pods';
}

function validateImage(image: unknown, path: string): readonly string[] {
  const record = recordOf(image);
  const [kind, rules] = Object.entries(imageFields).find(([name]) => record[name] !== undefined) ?? [];
  if (rules === undefined) {
    return [];
  }
  return fieldProblems(record, rules, `${path}.`).map((problems) => `${problems} (in an image with ${kind})`);
}

/** Returns the problems in a record's fields. `prefix` is prepended to each field name. */
export function fieldProblems(
  record: Fields,
  rules: Readonly<Record<string, FieldRule>>,
  prefix: string,
): readonly string[] {
  return Object.entries(record).flatMap(([name, value]) => {
    if (value === undefined) {
      return [];
    }
    const rule = Object.hasOwn(rules, name) ? rules[name] : undefined;
    if (rule === undefined) {
      const suggestion = closestMatch(name, Object.keys(rules));
      return [`unknown field ${prefix}${name}${suggestion === null ? '' : `; did you mean ${prefix}${suggestion}?`}`];
    }
    const [expected, isValid] = rule;
    return isValid(value) ? [] : [`${prefix}${name}: expected ${expected}, found ${foundText(value)}`];
  });
}

function isImage(value: unknown): boolean {
  if (typeof value === 'string') {
    return /^\w[\w./:@-]*$/.test(value);
  }
  if (!isRecord(value)) {
    return false;
  }
  if (describeExisting(value) !== null) {
    const [group, names] =
      'compose' in value ? [value['compose'], value['services']] : [value['kubernetes'], value['pods']];
    return stringRule[1](group) && isTexts(names) && names.length > 0 && new Set(names).size === names.length;
  }
  const { files } = value;
  const isValidCopy = ([target, source]: [string, unknown]): boolean => target.startsWith('/') && stringRule[1](source);
  if (files !== undefined && !(isRecord(files) && Object.entries(files).every(isValidCopy))) {
    return false;
  }
  return (
    files !== undefined ||
    [value['packages'], value['conda']].some(isTexts) ||
    stringRule[1](value['dockerfile']) ||
    functionRule[1](value['container'])
  );
}

function isOption({ summary, default: defaultValue, values }: Fields): boolean {
  if (typeof summary !== 'string' || typeof defaultValue !== 'string') {
    return false;
  }
  return values === undefined || (isTexts(values) && values.includes(defaultValue));
}

/** Whether a value is a RegExp. Avoids `instanceof`, which fails for values from another realm. */
function isRegExp(value: unknown): boolean {
  return Object.prototype.toString.call(value) === '[object RegExp]';
}
