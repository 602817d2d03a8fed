import { execFileSync, spawn, spawnSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { untar } from '../../../src/cluster/containers/untar.ts';
import { CutLinkTable } from '../../../src/cluster/cut-table.ts';
import {
  clusterLabels,
  connectEngine,
  describeOwner,
  labelNames,
  ownerState,
} from '../../../src/cluster/docker/engine.ts';
import {
  addressAt,
  formatSubnet,
  overlaps,
  parseSubnet,
  subnetOfAddress,
  subnetSizeFor,
} from '../../../src/cluster/docker/network.ts';
import { needsLinux } from '../../support/needs.ts';

describe('subnets', () => {
  const subnet = (text: string) => parseSubnet(text)!;

  it.each(['10.9.0.0/28', '0.0.0.0/0', '255.255.255.255/32', '192.168.128.0/17'])('parses and formats %s', (text) => {
    expect(formatSubnet(subnet(text))).toBe(text);
  });

  it.each(['10.9.0.0', '10.9.0.0/33', '10.9.0.1/28', '10.9.256.0/24', '10.9.0/24', 'fd00::/64', '', '10.9.0.0/28 '])(
    'refuses %j',
    (text) => expect(parseSubnet(text)).toBeNull(),
  );

  it('has room for the nodes and three reserved addresses', () => {
    expect([1, 13, 14, 29, 30].map(subnetSizeFor)).toEqual([16, 16, 32, 32, 64]);
    expect(addressAt(subnet('10.222.255.240/28'), 2)).toBe('10.222.255.242');
  });

  it('detects overlapping subnets', () => {
    expect(overlaps(subnet('10.9.0.0/24'), subnet('10.9.0.240/28'))).toBe(true);
    expect(overlaps(subnet('10.9.0.240/28'), subnet('10.9.0.0/24'))).toBe(true);
    expect(overlaps(subnet('10.9.0.0/28'), subnet('10.9.0.16/28'))).toBe(false);
    expect(subnetOfAddress('10.9.0.77/24')).toEqual(subnet('10.9.0.0/24'));
  });
});

describe('the table of cut links', () => {
  const link = { from: 'a', to: 'b' };
  const back = { from: 'b', to: 'a' };

  it('keeps a link cut until the last fault that cut it is healed', () => {
    const table = new CutLinkTable();
    table.add('one', [link, back]);
    table.add('two', [{ ...link }]);
    expect(table.links()).toEqual([link, back]);
    table.remove('one');
    expect(table.links()).toEqual([link]);
    table.remove('one');
    table.remove('two');
    expect(table.links()).toEqual([]);
  });

  it('adds links to the same fault', () => {
    const table = new CutLinkTable();
    expect(table.add('one', [link])).toEqual([link]);
    expect(table.add('one', [link, back])).toEqual([back]);
    expect(table.links()).toEqual([link, back]);
    expect(table.remove('one')).toEqual([link, back]);
    expect(table.links()).toEqual([]);
  });
});

describe('the owner in a label', () => {
  const label = clusterLabels('run', 'cluster')[labelNames.owner]!;
  const other = (change: object) => JSON.stringify({ ...JSON.parse(label), ...change });

  it('is alive while its process runs', async () => {
    expect(ownerState(label)).toBe('alive');
    expect(describeOwner(label)).toContain(`process ${process.pid} on `);
    const { pid } = spawnSync('true');
    expect(ownerState(other({ pid }))).toBe('dead');
  });

  it.runIf(needsLinux('/proc'))('is dead if another process has its PID', () => {
    expect(ownerState(other({ startedTicks: '1' }))).toBe('dead');
  });

  it('is unknown if it is on another host', () => {
    expect(ownerState(other({ boot: 'another' }))).toBe('unknown');
    expect(ownerState(other({ pidNamespace: 'pid:[1]' }))).toBe('unknown');
    expect(ownerState(other({ boot: '', host: 'another' }))).toBe('unknown');
    expect(ownerState('garbage')).toBe('unknown');
    expect(ownerState(undefined)).toBe('unknown');
  });
});

describe.skipIf(!needsLinux('GNU tar'))('unpacking an archive', () => {
  let directory: string;
  beforeEach(() => {
    directory = mkdtempSync(join(tmpdir(), 'raft-chaos-test-'));
    mkdirSync(join(directory, 'in/deep'), { recursive: true });
    mkdirSync(join(directory, 'out'));
  });
  afterEach(() => rmSync(directory, { recursive: true }));
  const write = (name: string, content: string | Buffer) => writeFileSync(join(directory, 'in', name), content);
  const read = (name: string) => readFileSync(join(directory, 'out', name));
  const pack = (format: string) => spawn('tar', [`--format=${format}`, '-c', '-C', join(directory, 'in'), '.']).stdout;
  const index = (path: string) => join(directory, 'out', path);

  it.each(['ustar', 'gnu', 'pax'])('extracts every file of a %s archive', async (format) => {
    // Longer than the 100 bytes of the normal field. The format ustar has a second field for
    // directories; the others use an extended header.
    const long = format === 'ustar' ? `${'d'.repeat(90)}/${'n'.repeat(90)}` : `${'d'.repeat(120)}/${'n'.repeat(190)}`;
    mkdirSync(dirname(join(directory, 'in', long)));
    const big = Buffer.alloc(300_000, 'abc');
    write('empty', '');
    write('small', 'x'.repeat(512));
    write(long, 'long name');
    write('deep/big', big);
    await untar(pack(format), index);
    expect(read('empty')).toHaveLength(0);
    expect(read('small').toString()).toBe('x'.repeat(512));
    expect(read(long).toString()).toBe('long name');
    expect(read('deep/big').equals(big)).toBe(true);
  });

  it('skips files without a target path', async () => {
    write('wanted', 'yes');
    write('other', 'no');
    await untar(pack('gnu'), (path) => (path.endsWith('wanted') ? index('here') : null));
    expect(read('here').toString()).toBe('yes');
    expect(() => read('other')).toThrow('ENOENT');
  });

  it('keeps everything before the end of an incomplete archive', async () => {
    write('only', 'y'.repeat(5000));
    const whole = execFileSync('tar', ['-c', '-C', join(directory, 'in'), 'only']);
    async function* torn() {
      yield whole.subarray(0, 700);
      yield whole.subarray(700, 512 + 3000);
    }
    await untar(torn(), index);
    expect(read('only').toString()).toBe('y'.repeat(3000));
  });
});

describe('a missing Docker engine', () => {
  afterEach(() => void vi.unstubAllEnvs());

  it('is reported with instructions to install one', async () => {
    vi.stubEnv('DOCKER_HOST', 'unix:///nowhere/docker.sock');
    await expect(connectEngine()).rejects.toMatchObject({
      code: 'no-engine',
      message: expect.stringContaining('/nowhere/docker.sock'),
      remedy: expect.stringContaining('apt-get install docker.io'),
    });
  });
});
