import { closestMatch, UsageError } from '../base/errors.ts';
import { type Fields, foundText, isRecord, isText, isTexts, recordOf } from '../base/value-checks.ts';
import type {
  Administration,
  Dependency,
  ImageSource,
  Readiness,
  SystemDefinition,
  SystemOption,
} from './definition.ts';
import type { SystemObserver } from './observer.ts';
import type { SystemTuning } from './tuning.ts';

/** Validates and returns the definition of a system under test. Throws a UsageError that lists every problem in the definition. */
export function defineSystem<const Options extends string = never>(
  definition: SystemDefinition<Options>,
): SystemDefinition {
  const wrong = wrongInDefinition(definition);
  // The cast only erases the option names from the type. It is safe because the harness always passes the definition's functions exactly the options
  // that the definition declares.
  if (wrong.length === 0) return definition as unknown as SystemDefinition;
  throw new UsageError('bad-system', `the definition of a system is wrong: ${wrong.join('; ')}`, {
    remedy: 'docs/your-own-system.md has an example.',
  });
}

/** The default time limit for a node to start, and for the subsequent `ready.cluster` call, in milliseconds. */
export const defaultReadyTimeoutMs = 60_000;

/** A description of a type, paired with a predicate that tests whether a value has that type. */
export type Shape = readonly [expected: string, is: (value: unknown) => boolean];

export const text: Shape = ['a text', (value) => typeof value === 'string' && value !== ''];
export const aFunction: Shape = ['a function', (value) => typeof value === 'function'];
const duration: Shape = ['a positive number of milliseconds', (value) => Number.isFinite(value) && Number(value) > 0];
export const texts: Shape = ['a list of texts', isTexts];
const expressions: Shape = ['a list of regular expressions', (value) => Array.isArray(value) && value.every(isRegExp)];
export const functions: Shape = [
  'functions by name',
  (value) => isRecord(value) && Object.values(value).every(aFunction[1]),
];

export const aName: Shape = [
  'letters, digits and hyphens',
  (value) => typeof value === 'string' && /^[a-z\d][a-z\d-]*$/i.test(value) && value.length <= 50,
];

const images =
  "the name of an image, or { packages }, { conda }, { files: { '/path/in/image': './source' } }, { dockerfile }, { compose, services } or { container }";

/** Returns what a system's `image` function has returned. Throws a UsageError if that is not an image. */
export function requireImage(image: ImageSource): ImageSource {
  const wrong = isImage(image) ? wrongInImage(image, 'image') : [foundText(image)];
  if (wrong.length === 0) return image;
  throw new UsageError(
    'bad-system',
    `the function \`image\` of a system returned ${isImage(image) ? 'a wrong image: ' : ''}${wrong.join('; ')}`,
    {
      remedy: `Return ${images}.`,
    },
  );
}

const anObject: Shape = ['an object', isRecord];

const fields: Readonly<Record<keyof SystemDefinition, Shape>> = {
  name: aName,
  options: [
    '{ summary, default } by name',
    (value) => isRecord(value) && Object.values(value).every((option) => isRecord(option) && isOption(option)),
  ],
  program: ['the path of a file in JavaScript or TypeScript', text[1]],
  image: [images, (value) => aFunction[1](value) || isImage(value)],
  command: aFunction,
  environment: aFunction,
  files: aFunction,
  port: ['a port from 1 to 65535', (value) => Number.isInteger(value) && Number(value) > 0 && Number(value) < 65_536],
  nodes: ['a whole number above 0', (value) => Number.isInteger(value) && Number(value) > 0],
  dependencies: ['dependencies by name, or a list of services of docker-compose', isDependencies],
  restart: ["'on-failure'", (value) => value === 'on-failure'],
  ready: ['{ node, nodeTimeoutMs, cluster, clusterTimeoutMs }', isRecord],
  status: aFunction,
  version: aFunction,
  keep: ['a regular expression', isRegExp],
  failingLines: expressions,
  harmlessLines: expressions,
  administration: ['{ changeMembers, transferLeadership, upgradeTo }', isRecord],
  simulate: aFunction,
  simulateClients: ['nothing, because the harness sets it', () => false],
  observer: ['an observer', isRecord],
  tuning: anObject,
  promises: aFunction,
  survives: texts,
  failoverMs: duration,
  clients: functions,
};

const dependencyFields: Readonly<Record<keyof Dependency, Shape>> = {
  program: fields.program,
  image: fields.image,
  command: aFunction,
  environment: aFunction,
  files: aFunction,
  port: fields.port,
  ready: ['{ node, nodeTimeoutMs }', isRecord],
  keep: fields.keep,
  simulate: aFunction,
  survives: texts,
};

const nodeReadyFields = { node: aFunction, nodeTimeoutMs: duration };
const readyFields: Readonly<Record<keyof Readiness, Shape>> = {
  ...nodeReadyFields,
  cluster: aFunction,
  clusterTimeoutMs: duration,
};

const administrationFields: Readonly<Record<keyof Administration, Shape>> = {
  changeMembers: aFunction,
  transferLeadership: aFunction,
  upgradeTo: [images, isImage],
};

const observerFields: Readonly<Record<keyof SystemObserver, Shape>> = {
  watch: aFunction,
  rareStates: texts,
  damage: anObject,
  isKnownToPeers: aFunction,
  traces: anObject,
};

const tuningFields: Readonly<Record<keyof SystemTuning, Shape>> = {
  defaults: anObject,
  dockerFaults: aFunction,
  unsafeFaults: aFunction,
  timing: aFunction,
  validate: aFunction,
  skipSetupChecks: ['true', (value) => value === true],
  bugs: ['a list', Array.isArray],
  swarm: anObject,
  simplify: aFunction,
  nightlyTests: aFunction,
};

const optionFields: Readonly<Record<keyof SystemOption, Shape>> = {
  summary: ['a text', isText],
  default: ['a text', isText],
  values: texts,
};

const imageAdditions = { files: anObject, run: texts };

/** The fields of each kind of image. The first field that an image has, in this order, decides its kind. */
const imageFields: Readonly<Record<string, Readonly<Record<string, Shape>>>> = {
  compose: { compose: text, services: texts },
  container: { container: aFunction },
  dockerfile: {
    dockerfile: text,
    context: ['a folder, or sources by path', (value) => isText(value) || isRecord(value)],
    buildArguments: ['texts by name', (value) => isRecord(value) && Object.values(value).every(isText)],
  },
  conda: { conda: texts, ...imageAdditions },
  packages: { packages: texts, ...imageAdditions },
  files: imageAdditions,
};

/** Returns all problems in a definition, such as `port: expected a port from 1 to 65535, found "http"`. */
function wrongInDefinition(definition: unknown): readonly string[] {
  if (!isRecord(definition)) return [`expected an object, found ${foundText(definition)}`];
  const { program, image, simulate, administration, ready, observer, options, dependencies, clients = {} } = definition;
  const missing = ['name', 'port', 'clients'].filter((name) => definition[name] === undefined);
  const { upgradeTo } = recordOf(administration);
  const offersNothing = isRecord(clients) && countOf(clients) === 0;
  return [
    ...missing.map((name) => `${name} is missing`),
    ...((image ?? program ?? simulate) === undefined ? ['program, image or simulate is missing'] : []),
    ...wrongFields(definition, fields, ''),
    ...wrongInProgram(definition, ''),
    ...(upgradeTo !== undefined && recordOf(image)['compose'] !== undefined
      ? ['administration.upgradeTo: containers of docker-compose are not replaced']
      : []),
    ...wrongFields(recordOf(ready), readyFields, 'ready.'),
    ...wrongFields(recordOf(administration), administrationFields, 'administration.'),
    ...wrongInImage(upgradeTo, 'administration.upgradeTo'),
    ...wrongFields(recordOf(observer), observerFields, 'observer.'),
    ...wrongFields(recordOf(definition['tuning']), tuningFields, 'tuning.'),
    ...Object.entries(recordOf(options)).flatMap(([name, option]) =>
      wrongFields(recordOf(option), optionFields, `options.${name}.`),
    ),
    ...(isRecord(dependencies) ? Object.entries(dependencies).flatMap(wrongInDependency) : []),
    ...(offersNothing && !missing.includes('clients') ? ['clients: expected one at least, such as { register }'] : []),
  ];
}

function wrongInDependency([name, dependency]: [string, unknown]): readonly string[] {
  const path = `dependencies.${name}`;
  if (!aName[1](name)) return [`${path}: expected a name of ${aName[0]}`];
  if (!isRecord(dependency)) return [`${path}: expected an object, found ${foundText(dependency)}`];
  const { program, image, simulate, port, ready } = dependency;
  const isMade = (program ?? image ?? simulate) !== undefined;
  return [
    ...wrongFields(dependency, dependencyFields, `${path}.`),
    ...wrongInProgram(dependency, `${path}.`),
    ...wrongFields(recordOf(ready), nodeReadyFields, `${path}.ready.`),
    ...(isMade && port === undefined ? [`${path}.port is missing`] : []),
  ];
}

/** Returns the fields of a system or dependency that no backend would use. */
function wrongInProgram(described: Fields, prefix: string): readonly string[] {
  const { program, image, simulate } = described;
  const isExisting = recordOf(image)['compose'] !== undefined;
  const isStarted = program !== undefined || (image !== undefined && !isExisting);
  const why = isExisting ? 'containers of docker-compose are used as they are' : 'it needs program or image';
  const unused = ['command', 'environment', 'files'].filter((name) => !isStarted && described[name] !== undefined);
  return [
    ...(program !== undefined && simulate !== undefined
      ? [`${prefix}simulate: a simulation runs ${prefix}program`]
      : []),
    ...unused.map((name) => `${prefix}${name} would have no effect: ${why}`),
    ...wrongInImage(image, `${prefix}image`),
  ];
}

function wrongInImage(image: unknown, path: string): readonly string[] {
  const given = recordOf(image);
  const [kind, shapes] = Object.entries(imageFields).find(([name]) => given[name] !== undefined) ?? [];
  if (shapes === undefined) return [];
  return wrongFields(given, shapes, `${path}.`).map((wrong) => `${wrong} (in an image with ${kind})`);
}

/** Returns the problems in a record's fields. `prefix` is prepended to each field name. */
export function wrongFields(
  record: Fields,
  shapes: Readonly<Record<string, Shape>>,
  prefix: string,
): readonly string[] {
  return Object.entries(record).flatMap(([name, value]) => {
    if (value === undefined) return [];
    const shape = Object.hasOwn(shapes, name) ? shapes[name] : undefined;
    if (shape === undefined) {
      const nearest = closestMatch(name, Object.keys(shapes));
      return [`there is no ${prefix}${name}${nearest === null ? '' : `; did you mean ${prefix}${nearest}?`}`];
    }
    const [expected, is] = shape;
    return is(value) ? [] : [`${prefix}${name}: expected ${expected}, found ${foundText(value)}`];
  });
}

function isDependencies(value: unknown): boolean {
  return Array.isArray(value) ? isTexts(value) : isRecord(value);
}

function isImage(value: unknown): boolean {
  if (typeof value === 'string') return /^\w[\w./:@-]*$/.test(value);
  if (!isRecord(value)) return false;
  if (value['compose'] !== undefined) {
    const { compose, services } = value;
    return text[1](compose) && isTexts(services) && services.length > 0 && new Set(services).size === services.length;
  }
  const { files } = value;
  const isCopy = ([place, source]: [string, unknown]): boolean => place.startsWith('/') && text[1](source);
  if (files !== undefined && !(isRecord(files) && Object.entries(files).every(isCopy))) return false;
  return (
    files !== undefined ||
    [value['packages'], value['conda']].some(isTexts) ||
    text[1](value['dockerfile']) ||
    aFunction[1](value['container'])
  );
}

function isOption({ summary, default: initial, values }: Fields): boolean {
  if (typeof summary !== 'string' || typeof initial !== 'string') return false;
  return values === undefined || (isTexts(values) && values.includes(initial));
}

/**
 * Whether the value is a regular expression. Compares the class name, because tests and module loaders may have their own copies of the built-in
 * classes.
 */
function isRegExp(value: unknown): boolean {
  return Object.prototype.toString.call(value) === '[object RegExp]';
}

function countOf(record: Fields): number {
  return Object.keys(record).length;
}
