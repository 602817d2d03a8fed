// @module-tag integration

import { expect, it } from 'vitest';
import { Interrupt } from '../../../src/base/interrupt.ts';
import { executeStoredRun } from '../../../src/controller/store/stored-run.ts';
import type { RoleStep } from '../../../src/history/episode.ts';
import { withDirectory } from '../../cli/command-line.ts';
import { needsDocker } from '../../support/needs.ts';
import { expectValidUnlessStalled } from '../../support/real-time.ts';
import { episodeAbout, plannedSpecOf } from './planned.ts';

const kill: RoleStep = { kind: 'kill', target: 'focus', choice: 0, size: 0 };
const steps: RoleStep[] = [
  { ...kill, wait: { for: 'io', when: 'before', nth: 1, isUnusual: false } },
  { ...kill, kind: 'return' },
  { ...kill, wait: { for: 'time', delayMs: 0 }, forMs: 0 },
];

it.skipIf(!(await needsDocker()))('crashes a container at a breakpoint, and again once it has started', () =>
  withDirectory(async (runsDirectory) => {
    const request = { backend: 'docker', nodeCount: 3, nemeses: ['kill'], finalRestart: 'none' } as const;
    const told: string[] = [];
    const { results } = await executeStoredRun({
      options: plannedSpecOf(request, [episodeAbout('follower', steps, 2000)]),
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
