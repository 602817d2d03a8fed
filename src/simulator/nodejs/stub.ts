// A stub is the user's stand-in for an outside service, such as a payment API, and speaks plain
// HTTP. A proxy in the same process takes ports 80 and 443 in front of it, to terminate TLS and to
// inject the errors of the nemesis `http-errors`.

import type http from 'node:http';
import type https from 'node:https';
import { success } from '../../base/errors.ts';
import type { Sockets } from '../../base/ports/sockets.ts';
import { stubCertificate } from '../../base/real/stub-certificate.ts';
import { createStubProxy } from '../../base/real/stub-proxy.ts';
import type { HookedMachine } from '../../system/machine-hooks.ts';
import type { Program } from './program.ts';

/** The port on which a stub really listens if it asks for one of the proxy's ports. */
const movedPort = 10_080;

/**
 * Returns the machine on which to run a stub that listens on `port`, and a function that starts the
 * proxy. Call that function once the stub is listening.
 */
export function prepareStub(machine: HookedMachine, port: number) {
  const stubPort = port === 80 || port === 443 ? movedPort : port;

  // The stub believes that it has got the port it asked for. Only the proxy really gets 80 and 443.
  let isProxy = false;
  const sockets: Sockets = {
    connect: (...args) => machine.sockets.connect(...args),
    listen: (requested, ...rest) => {
      if (isProxy || requested !== port) {
        return machine.sockets.listen(requested, ...rest);
      }
      const outcome = machine.sockets.listen(stubPort, ...rest);
      return outcome.ok ? success({ port, close: () => outcome.value.close() }) : outcome;
    },
  };

  const certificate = stubCertificate(machine.node);
  const startProxy = (program: Program): void => {
    // The harness's clients run on the host `clients`. Their requests get no injected errors.
    const isHarness = (address = '') => program.process.addresses.hostAt(address) === 'clients';
    const { plain, secure } = createStubProxy({
      http: program.builtin('http') as typeof http,
      https: program.builtin('https') as typeof https,
      certificate,
      stubPort,
      nextStatus: (when, caller) => (isHarness(caller) ? null : (machine.nextHttpError?.(when) ?? null)),
    });
    // Without a `data` listener, Node's parser reads from the TLS handle directly, and the trace
    // would miss the requests.
    secure.on('secureConnection', (socket) => socket.on('data', () => {}));

    isProxy = true;
    plain.listen(80).unref();
    secure.listen(443).unref();
    isProxy = false;
  };

  return { machine: Object.create(machine, { sockets: { value: sockets } }) as HookedMachine, startProxy };
}
