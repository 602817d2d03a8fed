import type { SystemDefinition } from './definition.ts';

export const systemKinds = ['replicated', 'service'] as const;
export type SystemKind = (typeof systemKinds)[number];

/** A service gets more checks, so it is the default for a system that reports no leader. */
export function kindOf({
  kind,
  status,
  raftLibrary,
}: Pick<SystemDefinition, 'kind' | 'status' | 'raftLibrary'>): SystemKind {
  return kind ?? ((status ?? raftLibrary) === undefined ? 'service' : 'replicated');
}

/** Either kind lacks some tests of the other, so a default is marked as one. */
export function describeKind(system: Pick<SystemDefinition, 'kind' | 'status'>): string {
  return system.kind ?? `${kindOf(system)} (default \`kind\`)`;
}
