import { constants, getPriority, setPriority } from 'node:os';

/**
 * Raises the priority of this process and of any processes it spawns. On most systems this requires
 * root, and is a no-op for other users. Returns a function that restores the original priority.
 */
export function raisePriority(): () => void {
  const previous = getPriority();
  try {
    setPriority(Math.min(previous, constants.priority.PRIORITY_HIGH));
  } catch {
    return () => undefined;
  }
  return () => setPriority(previous);
}
