import { escapeControl } from '../base/escape.ts';
import type { Validity } from '../checker/verdict.ts';
import { verdictLabel } from './format.ts';

/** Escapes text for Markdown and collapses it to a single line. */
export function escapeMarkdown(text: string): string {
  const parts = escapeControl(text.replace(/\s+/g, ' ')).split(references);
  return parts.map((part, index) => (index % 2 === 1 ? `\`${part}\`` : escapeProse(part))).join('');
}

/**
 * GitHub links these even after a backslash, and notifies the user or the issue. Only a code span
 * prevents that: `@team`, the `#12` of "operation #12", `GH-12` and URLs.
 */
const references = /((?:(?<![a-z\d])@[\w/-]+|#\d+|\bGH-\d+|\b(?:https?:\/\/|www\.)[^\s`|<>]+)+)/i;

function escapeProse(text: string): string {
  const withEntities = text.replaceAll('&', '&amp;').replaceAll('<', '&lt;').replaceAll('>', '&gt;');
  return withEntities.replace(/[\\`*_{}[\]()#+!|~@$]/g, (character) => `\\${character}`);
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
