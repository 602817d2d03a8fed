import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Ajv2020 } from 'ajv/dist/2020.js';
import { createGenerator } from 'ts-json-schema-generator';
import { describe, expect, it } from 'vitest';
import { writeSummary } from '../../../../src/runner/many/report/write-report.ts';
import type { Summary } from '../../../../src/runner/many/summary.ts';
import { failingNightly, inconclusiveNightly, largeNightly, passingNightly } from './fixtures.ts';

const published = join(import.meta.dirname, '../../../../docs/summary.schema.json');

/**
 * Generates the schema from the TypeScript types. The generator writes JSON Schema draft 7, in
 * which definitions and tuples have different names.
 */
function schemaOfTypes(): string {
  const tsconfig = join(import.meta.dirname, 'tsconfig.schema.json');
  const schema = createGenerator({ tsconfig, type: 'Summary', topRef: false, skipTypeCheck: true }).createSchema(
    'Summary',
  );
  const { $schema: _, definitions: $defs, ...root } = schema;
  const draft = { $schema: 'https://json-schema.org/draft/2020-12/schema', title: 'summary.json', ...root, $defs };
  const text = JSON.stringify(
    draft,
    (_key, value) => (Array.isArray(value?.items) ? { ...value, items: false, prefixItems: value.items } : value),
    2,
  );
  return `${text.replaceAll('#/definitions/', '#/$defs/')}\n`;
}

describe('docs/summary.schema.json', () => {
  it('matches the types (`npx vitest run test/runner/nightly/report/schema.test.ts -u` writes it again)', {
    tags: 'integration',
  }, async () => {
    await expect(schemaOfTypes()).toMatchFileSnapshot(published);
  });

  it('accepts generated files, and rejects others', () => {
    const conforms = new Ajv2020({ allErrors: true, allowUnionTypes: true }).compile<Summary>(
      JSON.parse(readFileSync(published, 'utf8')),
    );
    const folder = mkdtempSync(join(tmpdir(), 'nightly-'));
    for (const nightly of [failingNightly(), passingNightly(), inconclusiveNightly(), largeNightly()]) {
      writeSummary(folder, nightly, []);
      const written = JSON.parse(readFileSync(join(folder, 'summary.json'), 'utf8'));
      expect(conforms(written), JSON.stringify(conforms.errors)).toBe(true);
      expect(conforms({ ...written, valid: 'yes' })).toBe(false);
      expect(conforms({ ...written, failures: [{}] })).toBe(false);
    }
    rmSync(folder, { recursive: true });
  });
});
