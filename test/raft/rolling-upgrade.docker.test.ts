// @module-tag integration

import { execFileSync } from 'node:child_process';
import { rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { assert, expect, it, onTestFinished } from 'vitest';
import { createRunner, type Outcome } from '../settings/scenario.ts';
import { needsCommit, needsDocker } from '../support/needs.ts';
import { expectValidUnlessStalled } from '../support/real-time.ts';
import { buildPreviousRelease, previousRelease } from './previous-release.ts';

const root = join(import.meta.dirname, '../..');
const printLibrary = join(import.meta.dirname, 'print-library.mjs');
const nodes = ['n1', 'n2', 'n3'];

/** The built-in node of the previous release, which upgrades to this one. Both print their library. */
const systemSource = (previous: string) => `
import { raftSystem } from ${JSON.stringify(join(root, 'dist/node/raft.js'))};

const current = raftSystem();
const imageOf = ({ image }) => ({ ...image, context: { ...image.context, 'print.mjs': ${JSON.stringify(printLibrary)} } });

export default {
  ...current,
  name: 'raft-releases',
  simulate: undefined,
  scenarios: undefined,
  image: imageOf(raftSystem(${JSON.stringify(join(previous, 'dist'))})),
  upgradeTo: imageOf(current),
  environment: (...args) => ({ ...current.environment(...args), NODE_OPTIONS: '--import=/app/print.mjs' }),
};`;

/** The library that each start of a node has run, by the node's name and boot count, as in `n1.2`. */
function librariesByStart({ file }: Outcome): Map<string, string> {
  const logs = nodes.map((node) => file(`nodes/${node}/stdout.log`)).join('');
  const starts = logs.matchAll(/^(library \w+)\n(?:(?!library ).*\n)*?\S+ (\w+) is ready, boot (\d+)/gm);
  return new Map([...starts].map(([, library, node, boot]) => [`${node}.${boot}`, library!]));
}

/** The messages that the nodes have received. `sender` and `receiver` are starts, such as `n1.2`. */
function receivedMessages({ file }: Outcome) {
  return nodes
    .flatMap((node) => file(`nodes/${node}/trace.jsonl`)?.match(/^\{.*"event":"receive"[^{\n]*\}$/gm) ?? [])
    .map((line) => JSON.parse(line) as { id: string; node: string; boot: number; entries?: number })
    .map(({ id, node, boot, entries = 0 }) => ({
      sender: id.replace(/\.\d+$/, ''),
      receiver: `${node}.${boot}`,
      entries,
    }));
}

it.runIf(needsCommit(previousRelease.commit) && (await needsDocker()))(
  'three nodes upgrade from the previous release one at a time, under load and faults',
  async () => {
    const previous = await buildPreviousRelease('node/program/main');
    onTestFinished(() => rmSync(previous, { recursive: true }));
    const system = join(previous, 'system.mjs');
    writeFileSync(system, systemSource(previous));

    const faults = [
      'kill:target=leader:at=1:for=1',
      'network:target=all:fault=reorder:percent=30:at=2:for=8',
      'upgrade:at=4',
      'partition:shape=isolate-leader:at=5:for=1',
    ];
    const load = '--workload broadcast --time-limit 12 --option snapshot-every=25';
    const outcome = await createRunner('docker', previous).raft(`--system ${system} --nemesis ${faults} ${load}`);
    assert(outcome.json.anomalies, outcome.stderr);
    expectValidUnlessStalled(outcome.json);
    const injected = outcome.json.faults.filter(({ effective }) => effective).map(({ nemesis }) => nemesis);
    // The partition may find no leader to isolate.
    expect(injected).toEqual(expect.arrayContaining(['kill', 'network', 'upgrade']));

    const libraries = librariesByStart(outcome);
    const [before, after] = [previous, root].map((cwd) =>
      execFileSync(process.execPath, [printLibrary], { cwd, encoding: 'utf8' }).trim(),
    );
    for (const node of nodes) {
      const ran = [...libraries].filter(([start]) => start.startsWith(`${node}.`)).map(([, library]) => library);
      expect([...new Set(ran)], node).toEqual([before, after]);
    }

    // The verdict would also be valid if the releases refused each other, and the cluster only paused.
    const messages = receivedMessages(outcome);
    const sent = (from?: string, to?: string) =>
      messages.filter(({ sender, receiver }) => libraries.get(sender) === from && libraries.get(receiver) === to);
    const [toNew, toOld] = [sent(before, after), sent(after, before)];
    expect([toNew.length, toOld.length], 'messages between the releases').not.toContain(0);
    expect([...toNew, ...toOld].some(({ entries }) => entries > 0)).toBe(true);
  },
);
