import type { Operation } from '../../src/history/operation.ts';
import { importedTraits } from '../../src/history/operation-traits.ts';

/** The `isRead` of an `AnomalyFocus` on a handwritten history. */
export const isRead = (operation: Operation): boolean => importedTraits.isRead(operation);
