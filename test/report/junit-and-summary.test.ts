import { describe, expect, it } from 'vitest';
import { escapeXml } from '../../src/base/escape.ts';
import { renderJunit } from '../../src/report/junit.ts';
import { escapeMarkdown } from '../../src/report/markdown.ts';
import { renderSummary } from '../../src/report/summary.ts';
import { emptyRun, hostileRun, lostRun, validRun } from './fixture-run.ts';

const HOSTILE = `</failure>]]><x y="'&\u0000\u001b[31m\ud800\ufffe\n| a | **b** \`c\` <script>`;

/**
 * The elements of an XML document in order. Throws if the tags do not match. Only supports the
 * parts of XML that we write.
 */
function elements(xml: string): string[] {
  const open: string[] = [];
  const found: string[] = [];
  for (const [tag, closing, name, , empty] of xml.matchAll(
    /<(\/?)([\w-]+)((?:\s[\w-]+="[^"<]*")*)\s*(\/?)>|<(?!\?xml)/g,
  )) {
    if (name === undefined) {
      throw new Error(`a stray < in ${tag}`);
    }
    if (closing === '/') {
      expect(open.pop()).toBe(name);
    } else {
      found.push(name);
    }
    if (closing !== '/' && empty !== '/') {
      open.push(name);
    }
  }
  expect(open).toEqual([]);
  return found;
}

describe('junit.xml', () => {
  it('has one case for the run and one for each checker', () => {
    const xml = renderJunit(validRun());
    expect(elements(xml).filter((name) => name === 'testcase')).toHaveLength(3);
    expect(xml).toContain('tests="3" failures="0" errors="0"');
    expect(xml).toContain('name="seed" value="42"');
  });

  it('fails for an invalid run, with the anomaly descriptions', () => {
    const xml = renderJunit(lostRun());
    expect(elements(xml).filter((name) => name === 'failure')).toHaveLength(2);
    expect(xml).toContain('failures="2"');
    expect(xml).toMatchSnapshot();
  });

  it('reports unknown as an error', () => {
    const xml = renderJunit(emptyRun());
    expect(elements(xml).filter((name) => name === 'error')).toHaveLength(2);
    expect(xml).toContain('errors="2" skipped="0"');
    expect(xml).toContain('The checker crashed');
  });

  it('is well-formed for arbitrary strings', () => {
    const plain = elements(renderJunit(lostRun()));
    expect(new Set(elements(renderJunit(hostileRun(HOSTILE))))).toEqual(new Set(plain));
    // biome-ignore lint/suspicious/noControlCharactersInRegex: XML forbids these characters
    expect(escapeXml(HOSTILE)).not.toMatch(/[\u0000-\u001f<>"\ufffe]/);
  });
});

describe('summary.md', () => {
  it('has verdict, facts, findings, faults and command', () => {
    const run = lostRun();
    const text = renderSummary(run);
    expect(text).toMatch(/^## ❌ INVALID: broadcast on raft\n\n/);
    expect(text).toContain('seed 42');
    expect(text).toMatchSnapshot();
    expect(text).toContain(`\`\`\`sh\n${run.test.command.replace('raft-chaos', 'node src/cli/main.ts')}\n\`\`\``);
    expect(text.length).toBeLessThan(4000);
  });

  it('gives the faults and the related anomalies of a finding', () => {
    const text = renderSummary(lostRun());
    expect(text).toMatch(/Faults then.*F1.*F2.*\n.*Related.*1 conflict/);
  });

  it('gives the reasons of inconclusive checkers', () => {
    expect(renderSummary(emptyRun())).toContain('**total-order**: The checker crashed');
  });

  it('escapes Markdown and HTML', () => {
    const text = renderSummary(hostileRun(HOSTILE));
    const outsideCode = text.replaceAll(/^(`{3,})sh\n[\s\S]*?\n\1$/gm, '');
    expect(outsideCode).not.toMatch(/<(script|x)/);
    for (const row of outsideCode.split('\n').filter((line) => line.startsWith('| F'))) {
      expect(row.replaceAll('\\|', '').match(/\|/g)).toHaveLength(7);
    }
    expect(escapeMarkdown('a\n# b')).toBe('a \\# b');
    expect(escapeMarkdown('by operation #12')).toBe('by operation `#12`');
  });

  it('uses a longer fence if a command contains one', () => {
    const run = validRun();
    const text = renderSummary({ ...run, test: { ...run.test, command: 'run ```\n```' } });
    expect(text).toContain('````sh\nrun ```\n```\n````');
  });
});
