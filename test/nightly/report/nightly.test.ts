import { mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import type { NightlyRecord, PastNightly } from '../../../src/nightly/nightly-record.ts';
import { renderNightlyJunit } from '../../../src/nightly/report/junit.ts';
import { renderNightlyReport } from '../../../src/nightly/report/page.ts';
import { renderNightlySummary } from '../../../src/nightly/report/summary.ts';
import { writeNightlyReport } from '../../../src/nightly/report/write-report.ts';
import {
  failingNightly,
  hostileNightly,
  inconclusiveNightly,
  largeNightly,
  passingNightly,
  pastNightlyRuns,
} from './fixtures.ts';

/** The text of the page without scripts, styles and tags. */
function textOf(nightly: NightlyRecord, past: readonly PastNightly[] = pastNightlyRuns()): string {
  return renderNightlyReport(nightly, past)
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
    const xml = renderNightlyJunit(failingNightly());
    expect(xml).toContain('tests="26" failures="3" errors="1"');
    expect(xml).toContain('message="redis: 3 stale-read anomalies (13 valid, 7 INVALID)"');
    const summary = renderNightlySummary(failingNightly());
    expect(summary).toMatch(/^## ❌ INVALID: 1 new failure, 1 ongoing/);
    expect(summary).toMatchSnapshot();
  });
});

describe('a nightly run without failures', () => {
  it('is short, with collapsed tests and no section about failures', () => {
    const page = renderNightlyReport(passingNightly(), []);
    expect(page).toContain('✓ valid');
    expect(page).not.toMatch(/<details[^>]* open|id="(failures|inconclusive|trends)"/);
    expect(renderNightlySummary(passingNightly()).length).toBeLessThan(400);
    expect(renderNightlyJunit(passingNightly())).toContain('tests="25" failures="0" errors="0"');
  });
});

describe('a nightly run with only inconclusive tests', () => {
  it('blames no system, and suggests remedies', () => {
    const text = textOf(inconclusiveNightly());
    expect(text).toContain('without a verdict 72 runs');
    expect(text).toContain('`raft-chaos doctor clean`');
    expect(renderNightlyReport(inconclusiveNightly(), [])).not.toContain('id="failures"');
    expect(renderNightlyJunit(inconclusiveNightly())).toContain('tests="25" failures="0" errors="25"');
    expect(renderNightlySummary(inconclusiveNightly())).toMatchSnapshot();
  });
});

describe('the files of a nightly run', () => {
  it('stay small with 300 tests', () => {
    expect(textOf(largeNightly())).toContain('13 valid, 7 INVALID');
    expect(renderNightlyReport(largeNightly(), pastNightlyRuns()).length).toBeLessThan(1_000_000);
    expect(renderNightlySummary(largeNightly()).length).toBeLessThan(3000);
  });

  it('are four', () => {
    const folder = mkdtempSync(join(tmpdir(), 'nightly-'));
    writeNightlyReport(folder, failingNightly(), pastNightlyRuns());
    expect(readdirSync(folder).sort()).toEqual(['index.html', 'junit.xml', 'nightly.json', 'summary.md']);
    rmSync(folder, { recursive: true });
  });

  it('escape all strings from runs', () => {
    const text = '</script></summary>\n# x\n```\n<img src=x> [a](b) **c** ]]>&"\'';
    const nightly = hostileNightly(text);
    expect(renderNightlyReport(nightly, pastNightlyRuns(nightly))).not.toContain('<img');
    const summary = renderNightlySummary(nightly).replaceAll(/^(`{3,})sh\n[\s\S]*?\n\1$/gm, '');
    expect(summary).not.toMatch(/<img|\]\(b|[^\\]\*\*c\b|^# x/m);
  });
});
