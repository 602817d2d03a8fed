// Validates a system's definition, so that no setting is silently ignored. definition-schema.ts
// checks each field alone, and this file finds conflicts between fields. All problems are reported
// at once, so the functions here cannot assume that a field has the right type.
//
// A worker with `intervalMs` is a cron job.
//
// `existingNodes` is a phrase such as "Compose containers" if the system runs on nodes that the
// harness does not start. Otherwise it is null.

import * as v from 'valibot';
import { UsageError } from '../base/errors.ts';
import { findProblems, simpleName } from '../base/schemas.ts';
import { type Fields, isRecord, recordOf } from '../base/value-checks.ts';
import type { SystemDefinition } from './definition.ts';
import { expectedImage, imageSchema, systemSchema } from './definition-schema.ts';
import { isWorker } from './dependencies.ts';
import type { ImageSource } from './image.ts';
import { kindOf } from './kind.ts';

/**
 * Validates and returns the definition of a system under test. Throws a UsageError that lists every
 * problem in the definition.
 */
export function defineSystem<const Options extends string = never>(
  definition: SystemDefinition<Options>,
): SystemDefinition {
  const problems = [...findProblems(systemSchema, definition), ...systemConflicts(definition)];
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

/**
 * Validates and returns the result of a system's `image` function. Throws a UsageError if it is not
 * a valid image.
 */
export function requireImage(image: ImageSource): ImageSource {
  const problems = findProblems(imageSchema, image, 'image');
  if (problems.length === 0) {
    return image;
  }
  const message = `the system's image() returned an invalid image: ${problems.join('; ')}`;
  throw new UsageError('bad-system', message, { remedy: `Return ${expectedImage}.` });
}

/** Linux and certificates limit a host's name to 64 characters. */
const hostName = /^(?=.{1,64}$)([a-z\d]+(-+[a-z\d]+)*\.)+[a-z]+(-*[a-z\d])*$/;

function* systemConflicts(definition: unknown): Iterable<string> {
  if (!isRecord(definition)) {
    return;
  }
  const { image, upgradeTo, dependencies } = definition;
  const existingNodes = describeExisting(image);

  if (!hasProgram(definition)) {
    yield 'program, image or simulate is missing';
  }
  yield* unusedProgramFields(definition, '');
  if (existingNodes !== null && upgradeTo !== undefined) {
    yield `upgradeTo: ${existingNodes} cannot be upgraded`;
  }
  yield* replacementConflicts(definition, existingNodes);
  if (definition['isRaft'] !== undefined && (definition['status'] ?? definition['raftLibrary']) === undefined) {
    yield "isRaft needs status, in which Raft's rules are checked";
  }
  if (definition['raftLibrary'] !== undefined) {
    yield* libraryConflicts(definition, existingNodes);
  }

  if (isRecord(dependencies)) {
    for (const [name, dependency] of Object.entries(dependencies)) {
      yield* dependencyConflicts(name, recordOf(dependency));
      if (recordOf(dependency)['optional'] === true && kindOf(definition) === 'replicated') {
        yield `dependencies.${name}.optional requires kind: 'service', since only a service's errors are checked`;
      }
    }
    yield* workerConflicts(dependencies, existingNodes);
  }
}

/** Checks the actions that replace a member: its node is removed, wiped, and added again. */
function* replacementConflicts({ actions, observer }: Fields, existingNodes: string | null): Iterable<string> {
  const { removeMember, addMember } = recordOf(actions);
  if (removeMember === undefined && addMember !== undefined) {
    yield 'actions.addMember needs actions.removeMember';
  }
  if (removeMember !== undefined && existingNodes !== null) {
    yield `actions.removeMember: ${existingNodes} cannot be wiped`;
  }
  if (removeMember !== undefined && observer !== undefined) {
    yield 'actions.removeMember cannot be combined with an observer: a removed node is wiped, which the observer would report as data loss';
  }
}

/**
 * Checks a system with `raftLibrary`, whose program uses this package's Raft library. The harness
 * preloads a module into such a program, the probe, which reports its status and writes its trace.
 */
function* libraryConflicts({ simulate, observer, actions }: Fields, existingNodes: string | null): Iterable<string> {
  if (simulate !== undefined) {
    yield 'raftLibrary: the probe can be preloaded into a program or an image, but not into simulate';
  }
  if (existingNodes !== null) {
    yield `raftLibrary: the probe cannot be preloaded, because ${existingNodes} are already running`;
  }
  if (observer !== undefined) {
    yield 'observer cannot be combined with raftLibrary, which writes and reads the traces';
  }
  if (recordOf(actions)['removeMember'] !== undefined) {
    yield 'actions.removeMember: the rules of raftLibrary would blame a wiped node for what it has lost';
  }
}

function* dependencyConflicts(name: string, dependency: Fields): Iterable<string> {
  const path = `dependencies.${name}`;
  const { simulate, port, ready, intervalMs } = dependency;

  const isStub = hostName.test(name);
  if (!isStub && !v.is(simpleName, name)) {
    yield `${path}: the name may contain only letters, digits and hyphens, or be a lowercase host name of up to 64 characters, such as api.stripe.com`;
  }
  if (isStub && isWorker(dependency)) {
    yield `${path}: a stub needs a port, and has no instances`;
  }

  yield* unusedProgramFields(dependency, `${path}.`);
  if (hasProgram(dependency) && port === undefined && !isWorker(dependency)) {
    yield `${path}.port is missing (or instances, for a worker)`;
  }
  if (dependency['isRaft'] !== undefined && dependency['status'] === undefined) {
    yield `${path}.isRaft needs status, in which Raft's rules are checked`;
  }
  if (intervalMs !== undefined && (port ?? simulate ?? ready) !== undefined) {
    yield `${path}.intervalMs cannot be combined with port, ready or simulate`;
  }
}

function* workerConflicts(dependencies: Fields, existingNodes: string | null): Iterable<string> {
  for (const [name, dependency] of Object.entries(dependencies)) {
    const { instances = 1, intervalMs } = recordOf(dependency);
    if (existingNodes !== null && (instances !== 1 || intervalMs !== undefined)) {
      yield `dependencies.${name}: instances and intervalMs would have no effect: ${existingNodes} are already configured`;
    } else if (instances !== 1) {
      // The instances of `mailer` are named `mailer-1`, `mailer-2` and so on.
      const clashing = Object.keys(dependencies).filter((other) => /^(.*)-\d+$/.exec(other)?.[1] === name);
      yield* clashing.map((other) => `dependencies.${other}: the name is reserved for the instances of ${name}`);
    }
  }
}

/** Reports the fields of a system or dependency that no backend would use. */
function* unusedProgramFields(definition: Fields, prefix: string): Iterable<string> {
  const { program, image, simulate } = definition;
  if (program !== undefined && simulate !== undefined) {
    yield `${prefix}simulate cannot be combined with ${prefix}program`;
  }

  const existingNodes = describeExisting(image);
  const isStartedByHarness = program !== undefined || (image !== undefined && existingNodes === null);
  if (!isStartedByHarness) {
    const reason = existingNodes === null ? 'it requires program or image' : `${existingNodes} are already configured`;
    const unused = ['command', 'environment', 'files'].filter((name) => definition[name] !== undefined);
    yield* unused.map((name) => `${prefix}${name} would have no effect: ${reason}`);
  }
}

function hasProgram({ program, image, simulate }: Fields): boolean {
  return (program ?? image ?? simulate) !== undefined;
}

/** Describes the running nodes that `image` refers to, or returns null for an ordinary image. */
function describeExisting(image: unknown): string | null {
  if (recordOf(image)['compose'] !== undefined) {
    return 'Compose containers';
  }
  return recordOf(image)['kubernetes'] === undefined ? null : 'Kubernetes pods';
}
