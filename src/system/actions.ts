import type { Action, SystemDefinition } from './definition.ts';

/** The names of the actions that take further arguments, and have nemeses of their own. */
export const clusterChangeNames = ['changeMembers', 'transferLeadership', 'removeMember', 'addMember'];

/** Returns the actions that need only a node, by name. */
export function nodeActionsOf({ actions = {} }: SystemDefinition): ReadonlyMap<string, Action> {
  const entries = Object.entries(actions).filter(([name, action]) => action && !clusterChangeNames.includes(name));
  return new Map(entries as [string, Action][]);
}
