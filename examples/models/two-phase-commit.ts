import { type Model, plainModel } from 'raft-chaos/model';

/**
 * A model of two-phase commit, as Gray and Lamport specify it in "Consensus on Transaction Commit"
 * (2006). Messages stay on the network. The number of states is known: 288 for three resource
 * managers, 8832 for five.
 *
 *   raft-chaos model check --model examples/models/two-phase-commit.ts
 */
export interface TwoPhaseState {
  readonly managers: readonly ManagerState[];
  readonly coordinator: 'waiting' | 'committed' | 'aborted';
  /** Whether the coordinator has received "prepared" from each manager. */
  readonly prepared: readonly boolean[];
  /** Whether each manager has sent "prepared". */
  readonly sentPrepared: readonly boolean[];
  readonly sentDecision: 'none' | 'commit' | 'abort';
}

type ManagerState = 'working' | 'prepared' | 'committed' | 'aborted';

export type TwoPhaseAction =
  | { readonly kind: 'hear-prepared' | 'prepare' | 'abort-alone' | 'hear-decision'; readonly manager: number }
  | { readonly kind: 'commit' | 'abort' };

export interface TwoPhaseParameters {
  readonly managers: number;
  /** Treats states as equal if they only differ in the order of the managers. */
  readonly symmetry: boolean;
}

export function twoPhaseCommit({ managers, symmetry }: TwoPhaseParameters): Model<TwoPhaseState, TwoPhaseAction> {
  const managerIds = Array.from({ length: managers }, (_, manager) => manager);
  return plainModel<TwoPhaseState, TwoPhaseAction>({
    name: `two-phase commit, ${managers} resource managers`,
    properties: [
      {
        name: 'Consistency',
        expectation: 'always',
        holds: (state) => !(state.managers.includes('committed') && state.managers.includes('aborted')),
      },
      {
        name: 'Commit',
        expectation: 'sometimes',
        holds: (state) => state.managers.every((manager) => manager === 'committed'),
      },
      {
        name: 'Abort',
        expectation: 'sometimes',
        holds: (state) => state.managers.every((manager) => manager === 'aborted'),
      },
    ],
    initialStates: () => [
      {
        managers: managerIds.map(() => 'working'),
        coordinator: 'waiting',
        prepared: managerIds.map(() => false),
        sentPrepared: managerIds.map(() => false),
        sentDecision: 'none',
      },
    ],
    actions: () => [
      { kind: 'commit' },
      { kind: 'abort' },
      ...managerIds.flatMap((manager) =>
        (['prepare', 'hear-prepared', 'abort-alone', 'hear-decision'] as const).map((kind) => ({ kind, manager })),
      ),
    ],
    next,
    ...(symmetry ? { representative } : {}),
    describeAction: (action) =>
      'manager' in action
        ? `${action.kind}, manager ${action.manager + 1}`
        : `the coordinator decides to ${action.kind}`,
    describeState,
  });
}

function describeState({ managers, coordinator, prepared, sentPrepared, sentDecision }: TwoPhaseState): string[] {
  const decision = sentDecision === 'none' ? 'has sent no decision' : `has sent ${sentDecision}`;
  return [
    `coordinator: ${coordinator}, ${decision}`,
    ...managers.map((manager, index) => {
      const line = `manager ${index + 1}: ${manager}`;
      if (prepared[index]) {
        return `${line}, has notified the coordinator`;
      }
      return sentPrepared[index] ? `${line}, its message is in flight` : line;
    }),
  ];
}

function next(state: TwoPhaseState, action: TwoPhaseAction): TwoPhaseState | null {
  const { managers, coordinator, prepared, sentPrepared, sentDecision } = state;
  switch (action.kind) {
    case 'commit':
      if (coordinator !== 'waiting' || prepared.includes(false)) {
        return null;
      }
      return { ...state, coordinator: 'committed', sentDecision: 'commit' };
    case 'abort':
      if (coordinator !== 'waiting') {
        return null;
      }
      return { ...state, coordinator: 'aborted', sentDecision: 'abort' };
    case 'hear-prepared':
      if (coordinator !== 'waiting' || !sentPrepared[action.manager] || prepared[action.manager]) {
        return null;
      }
      return { ...state, prepared: prepared.with(action.manager, true) };
    case 'prepare':
      if (managers[action.manager] !== 'working') {
        return null;
      }
      return {
        ...state,
        managers: managers.with(action.manager, 'prepared'),
        sentPrepared: sentPrepared.with(action.manager, true),
      };
    case 'abort-alone':
      if (managers[action.manager] !== 'working') {
        return null;
      }
      return { ...state, managers: managers.with(action.manager, 'aborted') };
    case 'hear-decision': {
      if (sentDecision === 'none') {
        return null;
      }
      const outcome = sentDecision === 'commit' ? 'committed' : 'aborted';
      if (managers[action.manager] === outcome) {
        return null;
      }
      return { ...state, managers: managers.with(action.manager, outcome) };
    }
  }
}

/** The same state with the managers sorted, so that equivalent states become identical. */
function representative(state: TwoPhaseState): TwoPhaseState {
  const { managers, prepared, sentPrepared } = state;
  const records = managers.map((manager, index) => ({
    manager,
    prepared: prepared[index],
    sent: sentPrepared[index],
  }));
  const order = records
    .map((record, index) => ({ index, text: JSON.stringify(record) }))
    .sort((a, b) => (a.text < b.text ? -1 : 1))
    .map(({ index }) => index);
  const permuted = <T>(items: readonly T[]): T[] => order.map((index) => items[index] as T);
  return { ...state, managers: permuted(managers), prepared: permuted(prepared), sentPrepared: permuted(sentPrepared) };
}

export default twoPhaseCommit({ managers: 3, symmetry: false });
