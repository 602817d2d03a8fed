import type { SystemDefinition } from './definition.ts';

export const systemKinds = ['replicated', 'service'] as const;
export type SystemKind = (typeof systemKinds)[number];

/**
 * Returns the declared kind. The default is `replicated` for a system that reports its leader
 * (through `status`, or because it uses our Raft library), and otherwise `service`, which gets more
 * checks.
 */
export function kindOf({
  kind,
  status,
  raftLibrary,
}: Pick<SystemDefinition, 'kind' | 'status' | 'raftLibrary'>): SystemKind {
  return kind ?? ((status ?? raftLibrary) === undefined ? 'service' : 'replicated');
}

/**
 * Formats the kind for output. A kind that the user did not declare is marked as a default, because
 * the kind decides which checks apply.
 */
export function describeKind(system: Pick<SystemDefinition, 'kind' | 'status'>): string {
  const phrase =
    kindOf(system) === 'service'
      ? 'tested as a service, whose requests must not fail without a fault'
      : 'tested as a replicated system, whose requests may fail without a fault';
  return system.kind === undefined ? `${phrase}; to change that, set \`kind\` in its definition` : phrase;
}
