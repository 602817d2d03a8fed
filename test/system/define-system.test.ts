import { expect, it } from 'vitest';
import { defineSystem } from '../../src/system/define-system.ts';
import type { SystemDefinition } from '../../src/system/definition.ts';

const valid = { name: 'store', image: 'store', port: 80, clients: { mine: () => ({}) } };

it('returns the definition itself, and takes undefined fields for absent ones', () => {
  const definition = { ...valid, nodes: undefined, other: undefined } as unknown as SystemDefinition;
  expect(defineSystem(definition)).toBe(definition);
});

it.each<[string, object]>([
  ['missing fields', { name: undefined, image: undefined, port: undefined, clients: undefined }],
  ['several wrong types', { name: 'a b', port: '80', program: 80 }],
  ['several unknown fields', { comand: () => [], ready: { nod: () => {} }, constructor: 1 }],
  ['a wrong nested field', { ready: { nodeTimeoutMs: '9' } }],
  ['arrays for objects', { ready: [], finalChecks: [() => []] }],
  ['an invalid image name', { image: 'My Database' }],
  ['an image of no kind, and no clients', { image: { package: 'x' }, clients: {} }],
  ['a field of another kind of image', { image: { dockerfile: 'Dockerfile', run: [] } }],
  ['a default that is not allowed', { options: { mode: { summary: '', default: 'a', values: ['b'] } } }],
  ['a wrong dependency named prototype', { dependencies: { prototype: { image: 'db', port: 0 } } }],
])('refuses %s', (_, fields) => {
  const define = () => defineSystem({ ...valid, ...fields });
  expect(define).toThrow(expect.objectContaining({ code: 'bad-system' }));
  expect(define).toThrowErrorMatchingSnapshot();
});
