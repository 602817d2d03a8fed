// @module-tag slow

import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { connectEngine } from '../../../src/cluster/docker/engine.ts';
import { baseImage } from '../../../src/cluster/docker/images/base-image.ts';
import { run } from '../../cli/command-line.ts';
import { needsDocker } from '../../support/needs.ts';
import { moduleOf, serverOf, withService } from '../../support/tiny-service.ts';

const files = { 'server.cjs': serverOf('const extra = () => {};'), data: 'kept' };
const erasure = 'kill:data=erase:nodes=n2:at=0:for=1';
const flags = '--backend docker --time-limit 2 --final-restart none --json';

describe.skipIf(!(await needsDocker()))('an erasure in Docker', () => {
  it(
    'leaves a mount as it is, and then does not count',
    () =>
      withService(
        files,
        async (args, folder) => {
          const { reference } = await baseImage((await connectEngine()).docker, process.env, () => {});
          const container = `() => new GenericContainer('${reference}')
            .withBindMounts(${JSON.stringify([{ source: folder, target: '/data' }])})
            .withEnvironment({ PORT: '80' })
            .withCommand(['node', '/data/server.cjs'])`;
          const fields = `program: undefined, kind: 'replicated', nodes: 3, image: { container: ${container}, disposable: true }`;
          writeFileSync(
            join(folder, 'system.ts'),
            moduleOf(fields, "import { GenericContainer } from 'testcontainers';"),
          );
          const { stdout, stderr } = await run(args.with(args.indexOf('--nemesis') + 1, erasure));
          const evidence = expect.arrayContaining([expect.stringContaining(`n2 keeps the data in ${folder}`)]);
          expect(JSON.parse(stdout).faults, stdout + stderr).toMatchObject([{ effective: false, evidence }]);
          expect(readFileSync(join(folder, 'data'), 'utf8')).toBe('kept');
        },
        flags,
      ),
    240_000,
  );
});
