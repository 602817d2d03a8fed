import { visible } from '../base/shown-text.ts';
import type { Validity } from '../checker/verdict.ts';
import { verdictWord } from './format.ts';

/** Escapes text for Markdown and collapses it to a single line. */
export function escapeMarkdown(text: string): string {
  const oneLine = visible(text.replace(/\s+/g, ' '))
    .replaceAll('&', '&amp;')
    .replaceAll('<', '&lt;')
    .replaceAll('>', '&gt;');
  return oneLine.replace(/[\\`*_{}[\]()#+!|~@]/g, (character) => `\\${character}`);
}

/** Returns a summary heading that states the verdict and what was judged. */
export function verdictHeading(valid: Validity, about: string): string {
  const word = verdictWord(valid);
  return `## ${signs[word] ?? ''} ${word}: ${escapeMarkdown(about)}`;
}

const signs: Readonly<Record<string, string>> = { valid: '✅', INVALID: '❌', unknown: '⚠️' };

/** Formats a command as a Markdown code block. The fence is longer than any run of backticks in the command. */
export function fenced(command: string): string {
  const longest = Math.max(0, ...[...command.matchAll(/`+/g)].map(([run]) => run.length));
  const fence = '`'.repeat(Math.max(3, longest + 1));
  return `${fence}sh\n${command}\n${fence}`;
}
