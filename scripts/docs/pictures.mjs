// `npm run pictures`: runs the commands of the README and the docs, and writes their pictures and
// sample outputs. Needs Chromium. The pictures in docs/found/ belong to
// `npm run verdicts -- found`.
import { execFileSync, spawn, spawnSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { extname, join } from 'node:path';
import { createInterface } from 'node:readline';
import { pathToFileURL } from 'node:url';
import { capture, withPage } from './browser.mjs';

const root = join(import.meta.dirname, '../..');
const program = join(root, 'dist/cli/main.js');
const folder = mkdtempSync(join(tmpdir(), 'raft-chaos-pictures-'));
const latestReport = pathToFileURL(join(folder, 'runs/latest/report.html')).href;
const viewport = { width: 1000, height: 1100 };

/**
 * A command, and its sample. The marker between them has the first word of each entry of the output
 * that is shown.
 */
const sample =
  /(```sh\n(?:npx raft-chaos|node dist\/cli\/main\.js) (.*)\n```\n\n<!-- output: (.*) -->\n```text\n)[^`]*/g;

/**
 * Runs each command of a page that has a sample, and replaces the sample. `pictures[i]` gets the
 * report of the i-th command.
 */
async function updatePage(path, pictures) {
  const text = readFileSync(join(root, path), 'utf8');
  const samples = [];
  for (const [index, [, head, args, shown]] of [...text.matchAll(sample)].entries()) {
    const { stdout, stderr } = run(args.split(' '));
    const entries = stdout.trim().split(/\n(?= {0,2}\S)/);
    const lines = shown.split(' ').map((word) => entries.find((entry) => entry.trim().startsWith(word)));
    if (lines.includes(undefined)) {
      throw new Error(`expected ${shown} in:\n${stdout}${stderr}`);
    }
    samples.push(`${head}${lines.join('\n').trimEnd()}\n`);
    if (index < pictures.length) {
      await open(latestReport, pictures[index]);
    }
  }
  const updated = text.replaceAll(sample, () => samples.shift());
  writeFileSync(join(root, path), updated);
}

function run(args) {
  process.stdout.write(`raft-chaos ${args.join(' ')}\n`);
  const env = { ...process.env, NO_COLOR: '1', COLUMNS: '100' };
  return spawnSync(process.execPath, [program, ...args], { cwd: folder, env, encoding: 'utf8' });
}

function open(address, use) {
  return withPage({ viewport, bypassCSP: true }, async (page) => {
    await page.goto(address);
    await page.locator('body[aria-busy]').waitFor({ state: 'detached' });
    await use(page);
  });
}

/** Saves the part of a page from the top of one element to the bottom of another. */
async function save(page, file, first, last = first) {
  const [top, bottom] = await Promise.all([first, last].map((selector) => page.locator(selector).boundingBox()));
  const y = Math.max(0, top.y - 8);
  const clip = { x: 0, y, width: page.viewportSize().width, height: bottom.y + bottom.height + 8 - y };
  writeFileSync(join(root, 'docs', file), await capture(page, { format: extname(file).slice(1), quality: 80, clip }));
}

/**
 * The shrunk failure of examples/services/orders/system.ts, in which a retry duplicates an order.
 */
async function saveDuplicateOrder() {
  const example = join(root, 'examples/services/orders');
  execFileSync('npm', ['install', '--no-package-lock'], { cwd: example, stdio: 'inherit' });
  const options = ['--backend', 'sim', '--seeds', '100', '--seed', '1', '--shrink', '5m'];
  const { status, stdout, stderr } = run(['run', '--system', join(example, 'system.ts'), ...options]);
  if (status !== 1) {
    throw new Error(`expected a failure in:\n${stdout}${stderr}`);
  }
  await open(latestReport, (page) => save(page, 'story.png', '#verdict', '#diagram-steps'));
}

async function saveExplorer() {
  const args = ['model', 'explore', '--bug', 'forgotten-vote', '--no-lost-writes', '--port', '0', '--depth', '8'];
  process.stdout.write(`raft-chaos ${args.join(' ')}\n`);
  const server = spawn(process.execPath, [program, ...args], { stdio: ['ignore', 'pipe', 'inherit'] });
  try {
    for await (const line of createInterface(server.stdout)) {
      const address = /http:\S+\//.exec(line)?.[0];
      if (address === undefined) {
        continue;
      }
      return await open(address, async (page) => {
        await page.setViewportSize({ width: 1280, height: 900 });
        await page.locator('li', { hasText: 'Election Safety' }).getByRole('link').first().click();
        await page.locator('.card .status', { hasText: 'leader' }).nth(1).waitFor();
        await save(page, 'explore.png', 'body');
      });
    }
    throw new Error('the explorer printed no address');
  } finally {
    server.kill();
  }
}

try {
  await updatePage('README.md', [(page) => save(page, 'report.png', '#verdict', '#nodes')]);
  await updatePage('docs/tutorials/find-the-cause.md', [
    async (page) => {
      await page.locator('#A1 summary', { hasText: 'Proof' }).click();
      await save(page, 'tutorial/finding.webp', '#findings');
      await page.addStyleTag({ content: '#verdict, #findings, #diagram { display: none }' });
      await save(page, 'tutorial/timeline.webp', '#timeline', '#operations');
    },
    (page) => save(page, 'tutorial/diagram.webp', '#diagram-steps'),
  ]);
  await saveExplorer();
  await saveDuplicateOrder();
} finally {
  rmSync(folder, { recursive: true });
}
