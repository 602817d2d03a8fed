import { expect, it } from 'vitest';
import { builtInScenarios } from '../../src/controller/scenarios/table.ts';
import { hardCases } from '../../src/nemesis/hard-cases/cases.ts';
import { nemesisKinds } from '../../src/nemesis/spec.ts';
import { pageAt } from '../support/pages.ts';

function table(header: string, rows: readonly { readonly name: string; readonly summary: string }[]): string {
  const withCode = (text: string) => text.replaceAll(/--[a-z-]+|\b[a-z]+=|\bupgradeTo\b/g, '`$&`');
  const lines = rows.map(({ name, summary }) => `| \`${name}\` | ${withCode(summary)} |`);
  return [header, '|---|---|', ...lines].join('\n');
}

const tables = {
  nemeses: table('| nemesis | fault |', nemesisKinds),
  scenarios: table('| scenario | faults |', builtInScenarios('replicated')),
  'hard cases': table(
    '| case | situation |',
    hardCases.map(({ name, title }) => ({ name, summary: title })),
  ),
};

it('the tables of docs/reference/faults.md are generated from the code (update them with `vitest -u`)', async () => {
  let page = pageAt('docs/reference/faults.md');
  for (const [name, rows] of Object.entries(tables)) {
    const marker = `<!-- generated: ${name} -->`;
    expect(page).toContain(marker);
    page = page.replace(new RegExp(`${marker}\n(\n\\|.*)*\n*`), () => `${marker}\n\n${rows}\n\n`);
  }
  await expect(page).toMatchFileSnapshot('../../docs/reference/faults.md');
});
