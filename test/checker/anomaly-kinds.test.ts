import { expect, it } from 'vitest';
import { anomalyKind } from '../../src/checker/anomaly-kinds.ts';

it.each(['overbooked', 'constructor', 'G2-licence', 'lost-process'])(
  "a user's kind %s gets the default row, whatever its name resembles",
  (kind) => {
    const { family, category, title } = anomalyKind(kind);
    expect([family, category, title(2, kind)]).toEqual([undefined, 'result', `2 ${kind} anomalies`]);
  },
);

it('a cycle that needs real-time order is grouped and ranked like the plain cycle', () => {
  expect(anomalyKind('G1c-realtime')).toMatchObject({ family: 'isolation', rank: anomalyKind('G1c').rank });
});
