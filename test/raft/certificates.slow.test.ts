import { describe, expect, it } from 'vitest';
import type { RaftConfig } from '../../src/raft/index.ts';
import { makeAuthority } from '../support/certificates.ts';
import { openssl, setUp } from './certificates.fixtures.ts';
import { configs, eventually, started } from './rafts.ts';

setUp();

describe.skipIf(!openssl)('the certificates of a running node', () => {
  it('are read again every 10 seconds if the configuration has a function', async () => {
    const own = makeAuthority().member('n1');
    let isMissing = false;
    const read = () => {
      if (isMissing) {
        throw new Error('no such file');
      }
      return own;
    };
    const notices: string[] = [];
    const onNotice = (description: string) => void notices.push(description);
    const [config] = await configs(1, () => ({ tls: read, onNotice }));
    await started([config as RaftConfig]);
    isMissing = true;
    await eventually(() => notices.length > 0);
    expect(notices).toEqual(['cannot reload certificates, keeping the current ones: tls: no such file']);
  }, 120_000);
});
