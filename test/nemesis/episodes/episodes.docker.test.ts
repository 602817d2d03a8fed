// @module-tag integration

import { expect, it } from 'vitest';
import { Interrupt } from '../../../src/base/interrupt.ts';
import { executeStoredRun } from '../../../src/controller/store/stored-run.ts';
import type { Step } from '../../../src/history/episode.ts';
import { withDirectory } from '../../cli/command-line.ts';
import { needsDocker } from '../../support/needs.ts';
import { expectValidUnlessStalled } from '../../support/real-time.ts';
import { specOf } from '../../support/spec.ts';

const kill: Step = { kind: 'kill', target: 'focus', choice: 0, size: 0 };
const steps: Step[] = [
  { ...kill, wait: { for: 'io', when: 'before', nth: 1, isUnusual: false } },
  { ...kill, kind: 'return' },
  { ...kill, wait: { for: 'time', delayMs: 0 }, forMs: 0 },
];

it.skipIf(!(await needsDocker()))('crashes a container at a breakpoint, and again once it has started', () =>
  withDirectory(async (runsDirectory) => {
    const spec = specOf({ backend: 'docker', nodeCount: 3, episodes: 1, nemeses: ['kill'], finalRestart: 'none' }, 1);
    const told: string[] = [];
    const { results } = await executeStoredRun({
      options: { ...spec, plannedEpisodes: [{ focus: 'follower', choice: 0, electionMs: 2000, steps }] },
      command: '',
      runsDirectory,
      interrupt: new Interrupt(),
      log: () => {},
      onProgress: ({ incidents }) => told.push(...incidents.flatMap((incident) => incident.steps ?? [])),
    });
    expectValidUnlessStalled(results);
    expect(results).toMatchObject({ faults: [{ effective: true }, { effective: true }] });
    // Any file operation or log line may come first.
    expect(told[0]).toMatch(/, just before "/);
  }),
);
