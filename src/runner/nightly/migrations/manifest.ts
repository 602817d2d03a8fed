// Migrates the manifest of a nightly run of bb935655. Its tests keep their names, because its
// batches and the ledger refer to them.

import { type Fields, isRecord } from '../../../base/value-checks.ts';
import { mapField } from './map-field.ts';
import { migrateCommand, migrateOptions } from './options.ts';

export function migrateManifest(document: Fields): Fields {
  const { notRetried, ...kept } = document;
  const { tests, command, seed } = document;
  const isCurrent = notRetried === undefined && [tests].flat().every((test) => !isRecord(test) || 'kind' in test);
  if (isCurrent) {
    return document;
  }
  const manifest = {
    ...kept,
    ...(notRetried !== undefined && { warnings: notRetried }),
    ...(typeof command === 'string' && { command: migrateCommand(command) }),
  };
  return mapField(mapField(manifest, 'options', migrateOptions), 'tests', (test) => migrateTest(test, seed));
}

function migrateTest({ swarmSize, ...stored }: Fields, nightlySeed: unknown): Fields {
  const test = {
    // These were not stored. They only word advice and errors, which batches do not have.
    kind: stored['system'] === 'raft' ? 'replicated' : 'service',
    servers: [],
    canChangeMembers: false,
    skippedScenarios: [],
    ...stored,
    // `run --seeds` as a Kubernetes Job began at the seed of its manifest.
    ...(swarmSize !== undefined && { seedCount: swarmSize, firstSeed: stored['firstSeed'] ?? nightlySeed }),
  };
  return mapField(mapField(test, 'options', migrateOptions), 'queue', migrateVariant);
}

/** A run with the user's own faults had no scenario. */
export function migrateVariant(variant: Fields): Fields {
  return variant['scenario'] === null ? { ...variant, scenario: 'standard' } : variant;
}
