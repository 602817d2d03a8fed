// @module-tag slow

import { describe, it } from 'vitest';
import { needsDocker, needsProgram } from '../support/needs.ts';
import { root } from '../support/pages.ts';
import { followTutorial } from './tutorial.ts';

describe.runIf(await needsDocker()).concurrent('a reader can follow', () => {
  it('your-own-system, with short runs', async () => {
    await followTutorial('your-own-system', {
      environment: { RAFT_CHAOS_TIME_LIMIT: '20', RAFT_CHAOS_SEED: '1' },
      // The page's copy of the module has been saved, but a reader gets it from `init`.
      substitutions: { 'npx raft-chaos init': 'rm system.ts && npx raft-chaos init' },
    });
  });

  // The page's runs take half an hour, and pysyncobj does not fail in each.
  // `npm run verdicts -- found` reproduces its bugs.
  it.runIf(needsProgram('go', 'version') && needsProgram('pip', '--version'))(
    'your-own-raft, with single short runs in Docker, and without faults for pysyncobj',
    async () => {
      const short = '--time-limit 4 --final-restart none';
      const partition = '--nemesis partition:nodes=n1:at=1:for=1';
      await followTutorial('your-own-raft', {
        environment: { RAFT_CHAOS_SEED: '1' },
        substitutions: {
          'hashicorp-raft/system.ts --seed 1': `hashicorp-raft/system.ts ${partition} ${short}`,
          'pysyncobj/system.ts --seeds 5': `pysyncobj/system.ts --nemesis none ${short}`,
          './my-node': `'${root}/test/verdicts/accuracy/maelstrom/ok-proxy.mjs' --nemesis none ${short}`,
        },
      });
    },
  );
});
