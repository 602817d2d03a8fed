import { mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { renderSummaryJunit } from '../../../../src/runner/many/report/junit.ts';
import { renderMarkdown } from '../../../../src/runner/many/report/markdown.ts';
import { renderSummaryPage } from '../../../../src/runner/many/report/page.ts';
import { writeSummary } from '../../../../src/runner/many/report/write-report.ts';
import type { PastNightly, Summary } from '../../../../src/runner/many/summary.ts';
import {
  failingNightly,
  hostileNightly,
  inconclusiveNightly,
  largeNightly,
  passingNightly,
  pastNightlyRuns,
} from './fixtures.ts';

/** The text of the page without scripts, styles and tags. */
function textOf(nightly: Summary, past: readonly PastNightly[] = pastNightlyRuns()): string {
  return renderSummaryPage(nightly, past)
    .replaceAll(/<(script|style)[\s\S]*?<\/\1>|<title>.*<\/title>/g, '')
    .replaceAll(/<[^>]*>/g, ' ')
    .replaceAll(/\s+/g, ' ');
}

describe('a nightly run with failures', () => {
  const text = textOf(failingNightly());

  it('starts with the verdict, then describes each failure and how to reproduce it', () => {
    expect(text.slice(0, text.indexOf('26 tests, with')).replaceAll('. ', '.\n')).toMatchSnapshot();
    const inOrder = [
      'INVALID',
      'redis: 3 stale-read',
      'raft: 3 lost',
      'Runs without a verdict',
      'Warnings',
      'Not tested in the last 7 nightly runs 1 rare protocol state: split vote',
      '26 tests, with',
      'last 31',
    ];
    const positions = inOrder.map((part) => text.indexOf(part));
    expect(positions).not.toContain(-1);
    expect(positions).toEqual(positions.toSorted((a, b) => a - b));
  });

  it('has the same results in junit.xml: failures, and errors for inconclusive tests', () => {
    const xml = renderSummaryJunit(failingNightly());
    expect(xml).toContain('tests="26" failures="3" errors="1"');
    expect(xml).toContain('message="redis: 3 stale-read anomalies (13 valid, 7 INVALID)"');
    const summary = renderMarkdown(failingNightly());
    expect(summary).toMatch(/^## ❌ INVALID: 1 new failure, 1 ongoing/);
    expect(summary).toMatchSnapshot();
  });
});

describe('a nightly run without failures', () => {
  it('is short, with collapsed tests and no section about failures', () => {
    const page = renderSummaryPage(passingNightly(), []);
    expect(page).toContain('✓ valid');
    expect(page).not.toMatch(/<details[^>]* open|id="(failures|inconclusive|trends)"/);
    expect(renderMarkdown(passingNightly()).length).toBeLessThan(400);
    expect(renderSummaryJunit(passingNightly())).toContain('tests="25" failures="0" errors="0"');
  });
});

describe('a nightly run with only inconclusive tests', () => {
  it('blames no system, and suggests remedies', () => {
    const text = textOf(inconclusiveNightly());
    expect(text).toContain('without a verdict 72 runs');
    expect(text).toContain('`raft-chaos doctor clean`');
    expect(renderSummaryPage(inconclusiveNightly(), [])).not.toContain('id="failures"');
    expect(renderSummaryJunit(inconclusiveNightly())).toContain('tests="25" failures="0" errors="25"');
    expect(renderMarkdown(inconclusiveNightly())).toMatchSnapshot();
  });
});

describe('the files of a nightly run', () => {
  it('stay small with 300 tests', () => {
    expect(textOf(largeNightly())).toContain('13 valid, 7 INVALID');
    expect(renderSummaryPage(largeNightly(), pastNightlyRuns()).length).toBeLessThan(1_000_000);
    expect(renderMarkdown(largeNightly()).length).toBeLessThan(3000);
  });

  it('are four', () => {
    const folder = mkdtempSync(join(tmpdir(), 'nightly-'));
    writeSummary(folder, failingNightly(), pastNightlyRuns());
    expect(readdirSync(folder).sort()).toEqual(['index.html', 'junit.xml', 'summary.json', 'summary.md']);
    rmSync(folder, { recursive: true });
  });

  it('escape all strings from runs', () => {
    const text = '</script></summary>\n# x\n```\n<img src=x> [a](b) **c** ]]>&"\'';
    const nightly = hostileNightly(text);
    expect(renderSummaryPage(nightly, pastNightlyRuns(nightly))).not.toContain('<img');
    const summary = renderMarkdown(nightly).replaceAll(/^(`{3,})sh\n[\s\S]*?\n\1$/gm, '');
    expect(summary).not.toMatch(/<img|\]\(b|[^\\]\*\*c\b|^# x/m);
  });
});
