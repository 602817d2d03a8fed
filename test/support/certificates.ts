import { execFileSync } from 'node:child_process';
import { mkdtempDisposableSync, readFileSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { TlsOptions } from '../../src/base/ports/network.ts';

export interface Authority {
  /**
   * The certificate and key of a node. Its name is either an alternative DNS name or only the
   * common name.
   */
  member(name: string, naming?: 'alternative' | 'common'): TlsOptions;
}

/** Creates a certificate authority with openssl. */
export function makeAuthority(): Authority {
  return withTempFolder((openssl, read) => {
    const curve = ['-newkey', 'ec', '-pkeyopt', 'ec_paramgen_curve:P-256', '-nodes'];
    openssl('req', '-x509', ...curve, '-keyout', 'key', '-out', 'certificate', '-days', '1', '-subj', '/CN=authority');
    const authority = read('certificate');
    const authorityKey = read('key');
    return {
      member: (name, naming = 'alternative') =>
        withTempFolder((run, readOutput, write) => {
          write('authority', authority);
          write('authority-key', authorityKey);
          write('extensions', naming === 'alternative' ? `subjectAltName=DNS:${name}` : 'basicConstraints=CA:FALSE');
          const subject = naming === 'alternative' ? '/O=raft-chaos' : `/CN=${name}`;
          run('req', ...curve, '-keyout', 'key', '-out', 'request', '-subj', subject);
          const signed = ['-CA', 'authority', '-CAkey', 'authority-key', '-CAcreateserial', '-days', '1'];
          run('x509', '-req', '-in', 'request', ...signed, '-extfile', 'extensions', '-out', 'certificate');
          return { certificate: readOutput('certificate'), key: readOutput('key'), authority };
        }),
    };
  });
}

function withTempFolder<T>(
  use: (
    openssl: (...args: string[]) => void,
    read: (file: string) => string,
    write: (file: string, text: string) => void,
  ) => T,
): T {
  using folder = mkdtempDisposableSync(join(tmpdir(), 'raft-chaos-certificates-'));
  return use(
    (...args) => void execFileSync('openssl', args, { cwd: folder.path, stdio: 'pipe' }),
    (file) => readFileSync(join(folder.path, file), 'utf8'),
    (file, text) => writeFileSync(join(folder.path, file), text),
  );
}
