import { mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import type { Night, PastNight } from '../../../src/controller/night/record.ts';
import { renderNightJunit } from '../../../src/report/night/junit.ts';
import { renderNight } from '../../../src/report/night/page.ts';
import { renderNightSummary } from '../../../src/report/night/summary.ts';
import { writeNight } from '../../../src/report/night/write-night.ts';
import { brokenNight, cleanNight, disturbedNight, hostileNight, largeNight, pastNights } from './fixture-nights.ts';

/** The text of the page without scripts, styles and tags. */
function textOf(night: Night, past: readonly PastNight[] = pastNights()): string {
  return renderNight(night, past, '../robust/20261218')
    .replaceAll(/<(script|style)[\s\S]*?<\/\1>|<title>.*<\/title>/g, '')
    .replaceAll(/<[^>]*>/g, ' ')
    .replaceAll(/\s+/g, ' ');
}

describe('a night with failures', () => {
  const text = textOf(brokenNight());

  it('starts with the verdict, then describes each failure and how to reproduce it', () => {
    const inOrder = [
      'INVALID 2 failures in 1,986 runs',
      'redis register: stale-read 7 of 20 runs',
      'had replaced 1.2 s before.',
      '95 % interval 18 to 57 %',
      '2026-12-16 at commit 3f2a9c01be on 3 of 3 nights since then',
      'Last night without it 2026-12-15 at commit 9be1f04c7d',
      'A fix is 99 % certain after 24 clean runs in a row',
      'raft-chaos run --system redis',
      'raft-chaos nightly bisect ../robust/20261218/runs/redis-register-3-nodes-partition-docker/',
      'raft broadcast: ack-early 2 of 400 runs new',
      'Runs without a verdict',
      'All 26 tests',
      'The last 31 nights',
    ];
    const places = inOrder.map((part) => text.indexOf(part));
    expect(places).not.toContain(-1);
    expect(places).toEqual(places.toSorted((a, b) => a - b));
  });

  it('does not offer to find the commit of a planted bug', () => {
    expect(text.match(/raft-chaos nightly bisect/g)).toHaveLength(1);
  });

  it('has the same results in junit.xml: failures, and errors for unjudged tests', () => {
    const xml = renderNightJunit(brokenNight());
    expect(xml).toContain('tests="26" failures="3" errors="1"');
    expect(xml).toContain('message="redis register: stale-read (13 valid, 7 INVALID)"');
    const summary = renderNightSummary(brokenNight());
    expect(summary).toMatch(/^## ❌ INVALID: 2 failures/);
    expect(summary).toContain('- **7 of 20 runs**, 95 % interval 18 to 57 %');
    expect(summary).toContain(`\`\`\`sh\n${brokenNight().groups[0]?.runs[0]?.command}\n\`\`\``);
  });
});

describe('a night without failures', () => {
  it('is short, with collapsed tests and no section about failures', () => {
    const page = renderNight(cleanNight(), [], 'nights/1');
    expect(page).toContain('✓ valid');
    expect(page).not.toMatch(/<details[^>]* open|What broke|Runs without a verdict|The last \d+ nights/);
    expect(renderNightSummary(cleanNight()).length).toBeLessThan(400);
    expect(renderNightJunit(cleanNight())).toContain('tests="25" failures="0" errors="0"');
  });
});

describe('a night of disturbances', () => {
  it('blames no system, and suggests remedies', () => {
    const text = textOf(disturbedNight());
    expect(text).toContain('72 runs could not be checked.');
    expect(text).toContain('Free some space, for example with `raft-chaos doctor clean`.');
    expect(text).not.toContain('What broke');
    expect(renderNightJunit(disturbedNight())).toContain('tests="24" failures="0" errors="24"');
    expect(renderNightSummary(disturbedNight())).toContain('- 12 runs: The image redis:8.4 could not be pulled');
  });
});

describe('the files of a night', () => {
  it('stay small with 300 tests', () => {
    expect(textOf(largeNight())).toContain('✗ 7 of 20');
    expect(renderNight(largeNight(), pastNights(), 'nights/1').length).toBeLessThan(1_000_000);
    expect(renderNightSummary(largeNight()).length).toBeLessThan(3000);
  });

  it('are four', () => {
    const folder = mkdtempSync(join(tmpdir(), 'night-'));
    writeNight(folder, brokenNight(), pastNights());
    expect(readdirSync(folder).sort()).toEqual(['index.html', 'junit.xml', 'night.json', 'summary.md']);
    rmSync(folder, { recursive: true });
  });

  it('escape all texts of runs', () => {
    const text = '</script></summary>\n# x\n```\n<img src=x> [a](b) **c** ]]>&"\'';
    const night = hostileNight(text);
    expect(renderNight(night, pastNights(night), 'nights/1')).not.toContain('<img');
    const summary = renderNightSummary(night).replaceAll(/^(`{3,})sh\n[\s\S]*?\n\1$/gm, '');
    expect(summary).not.toMatch(/<img|\]\(b|[^\\]\*\*c|^# x/m);
  });
});
