import { describe, expect, it } from 'vitest';
import { pageAt, rowsOf } from '../support/pages.ts';
import { preparation, readme } from './readme-commands.ts';

const [main, tests] = readme;

describe('the README', () => {
  it('has only commands that are tested', () => {
    expect(readme).toHaveLength(5);
    expect(pageAt('.ci/run').split('\n')).toContain(tests.script);
    expect(main.script.startsWith(preparation)).toBe(true);
  });

  it('names the systems with new bugs', () => {
    const systems = rowsOf(pageAt('docs/found.md'), '| system |').map(([cell = '']) => cell.split(',')[0]?.trim());
    for (const system of systems) {
      expect(pageAt('README.md')).toContain(`**${system}**`);
    }
  });
});
