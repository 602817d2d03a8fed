import { X509Certificate } from 'node:crypto';
import { describe, expect, it } from 'vitest';
import { stubCertificate } from '../../src/base/real/stub-certificate.ts';
import { defineSystem } from '../../src/system/define-system.ts';
import { drawnSpecOf, nemesesIn, specOf, type TestRequest } from '../support/spec.ts';
import { testStubErrors } from './stub-cases.ts';

function serviceWith(name: string): TestRequest {
  const clients = { counter: () => ({ add: async () => undefined, read: async () => 0 }) };
  const dependencies = { [name]: { program: './stub.js', port: 80 } };
  const definition = defineSystem({ name: 'shop', port: 80, program: './shop.js', clients, dependencies });
  return { backend: 'sim', system: { module: './shop.ts', definition } };
}

describe('stubs', () => {
  it.each(['a.io', `${'a'.repeat(60)}.com`])('have a certificate for %s only', (host) => {
    const certificate = new X509Certificate(stubCertificate(host).cert);
    expect(certificate.verify(certificate.publicKey)).toBe(true);
    expect([host, 'b.io'].map((name) => certificate.checkHost(name))).toEqual([host, undefined]);
  });

  it.each(['https://a.io', '*.a.io', '10.0.0.1', '..', 'A.io'])('cannot be named %s', (name) => {
    expect(() => serviceWith(name)).toThrow('lowercase host name');
  });

  it.each([
    ['api.stripe.com', true],
    ['stripe', false],
  ])('%s gets http-errors by default: %s', (name, isStub) => {
    const swarm = Array.from({ length: 10 }, (_, index) => drawnSpecOf(serviceWith(name), index + 1));
    for (const specs of [[specOf(serviceWith(name), 3)], swarm]) {
      expect(specs.flatMap(nemesesIn).join().includes('http-errors')).toBe(isStub);
    }
  });

  it('are the only targets of http-errors', () => {
    expect(() => specOf({ ...serviceWith('stripe'), nemeses: ['http-errors'] }, 1)).toThrow('has no stub,');
    expect(() => specOf({ ...serviceWith('a.io'), nemeses: ['http-errors:nodes=n1'] }, 1)).toThrow('has no stub n1');
  });

  describe('in a run', { tags: 'slow' }, () => testStubErrors('sim'));
});
