import { stubCertificate } from '../../base/real/stub-certificate.ts';
import type { SystemDefinition } from '../../system/definition.ts';
import { stubsOf } from '../../system/stubs.ts';
import type { PlannedContainer } from '../containers/planned-container.ts';

const certificateFile = '/etc/raft-chaos/stubs.pem';

/**
 * The variables that name trusted certificates for Node.js, for OpenSSL and Go, and for Python's
 * requests.
 */
const trustVariables = ['NODE_EXTRA_CA_CERTS', 'SSL_CERT_FILE', 'REQUESTS_CA_BUNDLE'];

/**
 * Makes a container trust the TLS certificates of the system's stubs, which stand in for outside
 * hosts. If one of `trustVariables` already points to a file in the definition's `files`, the
 * certificates are appended to that file.
 */
export function trustingStubs(container: PlannedContainer, system: SystemDefinition): PlannedContainer {
  const certificates = stubsOf(system).map((host) => stubCertificate(host).cert);
  if (certificates.length === 0) {
    return container;
  }
  const environment = { ...container.environment };
  const files: Record<string, string> = { ...container.files, [certificateFile]: certificates.join('') };
  for (const name of trustVariables) {
    const path = environment[name] ?? certificateFile;
    environment[name] = path;
    if (path in container.files) {
      files[path] = [container.files[path], ...certificates].join('\n');
    }
  }
  return { ...container, environment, files };
}
