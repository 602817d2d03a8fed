import { escapeControl } from '../base/escape.ts';
import type { Validity } from '../checker/verdict.ts';
import { verdictLabel } from './format.ts';

/** Escapes text for Markdown and collapses it to a single line. */
export function escapeMarkdown(text: string): string {
  const oneLine = escapeControl(text.replace(/\s+/g, ' '))
    .replaceAll('&', '&amp;')
    .replaceAll('<', '&lt;')
    .replaceAll('>', '&gt;');
  const escaped = oneLine.replace(/[\\`*_{}[\]()#+!|~@]/g, (character) => `\\${character}`);
  // Put the `#12` of "operation #12" in a code span, or GitHub would link it to issue 12.
  return escaped.replace(/(?<= )\\(#\d+)/g, '`$1`');
}

/** Returns a summary heading that states the verdict and what was checked. */
export function verdictHeading(valid: Validity, subject: string): string {
  const label = verdictLabel(valid);
  return `## ${verdictIcons[label] ?? ''} ${label}: ${escapeMarkdown(subject)}`;
}

const verdictIcons: Readonly<Record<string, string>> = { valid: '✅', INVALID: '❌', unknown: '⚠️' };

/**
 * Formats a command as a Markdown code block. The fence is longer than any run of backticks in the
 * command.
 */
export function codeBlock(command: string): string {
  const maxBackticks = Math.max(0, ...[...command.matchAll(/`+/g)].map(([run]) => run.length));
  const fence = '`'.repeat(Math.max(3, maxBackticks + 1));
  return `${fence}sh\n${command}\n${fence}`;
}
