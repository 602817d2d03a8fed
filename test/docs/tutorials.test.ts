import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { needsProgram } from '../support/needs.ts';
import { captured, pageAt, root } from '../support/pages.ts';
import { followTutorial, missingFrom, parseTutorial, tutorialAt } from './tutorial.ts';

/** The last two are followed in tutorials.docker.test.ts. */
const tutorials = ['check-a-history', 'node-service', 'your-own-raft', 'your-own-system'];

it('every tutorial has a test', () => {
  const pages = readdirSync(join(root, 'docs/tutorials')).flatMap((file) => captured(file, /^(.*)\.md$/g));
  // find-the-cause.md starts in a clone, like the README, and is tested with it.
  expect(pages.sort()).toEqual([...tutorials, 'find-the-cause'].sort());
});

it.each(tutorials)('every code block of %s is run or type-checked', (name) => {
  expect(tutorialAt(name).steps).not.toHaveLength(0);
});

it.each([
  ['code without a file name', '```js\nmain();\n```'],
  ['a file that nothing uses', '`main.py`:\n\n```python\nmain()\n```'],
  ['output without a command', '```text\nVALID\n```'],
  ['an indented block', '- Run:\n  ```sh\n  ls\n  ```'],
])('rejects %s', (_, page) => {
  expect(() => parseTutorial(page)).toThrow(/neither run nor type-checked|not recognized/);
});

it('quoted output may differ in numbers and line breaks, but not in words or order', () => {
  const printed = 'INVALID  1,200 writes\n  were lost in 2.5 s';
  expect(missingFrom(printed, 'INVALID  3 writes were … 7 s\n')).toEqual([]);
  expect(missingFrom(printed, 'reads\nlost\nwrites')).toEqual(['reads', 'writes']);
});

it('your-own-system shows the module that init writes, without its comments', () => {
  const starter = pageAt('systems/starter/replicated.ts').replaceAll(/^\n(?= +\/\/)|^ *(\/\/|\/?\*).*\n/gm, '');
  expect(tutorialAt('your-own-system').files['system.ts']).toBe(starter);
});

it('your-own-raft edits lines that the textbook Raft has', () => {
  const removed = captured(pageAt('docs/tutorials/your-own-raft.md'), /^```diff\n-(.*\n)/gm);
  const program = pageAt('examples/rafts/textbook/raft.js');
  expect(removed.map((line) => program.includes(line))).toEqual([true, true]);
});

it.runIf(needsProgram('python3', '--version'))('a reader can follow check-a-history', { tags: 'slow' }, async () => {
  await followTutorial('check-a-history');
});

it('a reader can follow node-service, without shrinking, whose result depends on the machine load', {
  tags: 'slow',
}, async () => {
  await followTutorial('node-service', { environment: { RAFT_CHAOS_SHRINK: '0' } });
});
