// `npm run pictures [PAGE...]`: runs the commands of the README and the docs, and writes their
// pictures and sample outputs. Needs Chromium and Docker.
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
 * A marker, and its sample. The marker has the first words of the entries of the output that are
 * shown. The command is the last one before it, unless it says `output of ARGUMENTS`.
 */
const sample = /(<!-- output(?: of (.*?))?: (.*) -->\n```text\n)[^`]*/g;
const command = /```sh\n(?:npx raft-chaos|node dist\/cli\/main\.js) ([^`]*)\n```/g;

/** A history, after a paragraph that names its file. */
const history = /`(\w+\.jsonl)`(?:.|\n(?!\n))*\n\n```json\n([^`]*)/g;

/**
 * Runs each command of a page that has a sample, and replaces the sample. `pictures[i]` gets the
 * report of the i-th command.
 */
async function updatePage(path, pictures = []) {
  const text = readFileSync(join(root, path), 'utf8');
  for (const [, name, lines] of text.matchAll(history)) {
    writeFileSync(join(folder, name), lines);
  }

  const samples = [];
  for (const [index, match] of [...text.matchAll(sample)].entries()) {
    const [, head, ownArgs, shown] = match;
    const args = ownArgs ?? [...text.slice(0, match.index).matchAll(command)].at(-1)[1];
    samples.push(`${head}${excerpt(run(args.split(/[\s\\]+/)), shown.split(' '))}\n`);
    if (pictures[index]) {
      await open(latestReport, pictures[index]);
    }
  }
  const updated = text.replaceAll(sample, () => samples.shift());
  writeFileSync(join(root, path), updated);
}

/** Returns one entry for each word, unindented if possible, and all checks for a mark such as ✓. */
function excerpt({ stdout, stderr }, words) {
  const entries = `${stderr}${stdout}`.trim().split(/\n(?= {0,2}\S| +[\d.]+ s {2})/);
  const shown = words.flatMap((word) => {
    const found = entries.filter((entry) => entry.trim().startsWith(word));
    if (found.length === 0) {
      throw new Error(`expected ${word} in:\n${stderr}${stdout}`);
    }
    return /\w/.test(word) ? (found.find((entry) => entry.startsWith(word)) ?? found[0]) : found;
  });
  return shown.map((entry) => entry.trimEnd()).join('\n');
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

async function saveEpisode() {
  const args = 'run --backend sim --nodes 3 --workload broadcast --nemesis partition,kill --scenario random --seed 6';
  excerpt(run(args.split(' ')), ['VALID']);
  await open(latestReport, async (page) => {
    const steps = page.locator('#incidents .episode-steps').first();
    await steps.evaluate((list) => list.ownerDocument.querySelector('#nodes').after(list));
    await page.addStyleTag({
      content:
        '.toolbar, #network, details { display: none } #nodes { display: block !important } .episode-steps { columns: 2 }',
    });
    await save(page, 'episode.png', '#key', '#nodes + .episode-steps');
  });
}

const tutorialPictures = [
  async (page) => {
    await page.locator('#A1 summary', { hasText: 'Proof' }).click();
    await save(page, 'tutorial/finding.webp', '#findings');
    await page.addStyleTag({ content: '#verdict, #findings, #diagram { display: none }' });
    await save(page, 'tutorial/timeline.webp', '#key', '#operations');
  },
  (page) => save(page, 'tutorial/diagram.webp', '#diagram-steps'),
];

const pages = {
  'README.md': (path) => updatePage(path, [null, (page) => save(page, 'report.png', '#verdict', '#nodes')]),
  'docs/concepts/checkers.md': updatePage,
  'docs/concepts/isolation.md': updatePage,
  'docs/concepts/verdicts.md': updatePage,
  'docs/guides/nightly.md': updatePage,
  'docs/guides/running.md': updatePage,
  'docs/guides/simulator.md': updatePage,
  'docs/raft/model-checker.md': saveExplorer,
  'docs/reference/faults.md': (path) => updatePage(path).then(saveEpisode),
  'docs/tutorials/find-the-cause.md': (path) => updatePage(path, tutorialPictures),
  'docs/tutorials/node-service.md': saveDuplicateOrder,
};

try {
  for (const path of process.argv.length > 2 ? process.argv.slice(2) : Object.keys(pages)) {
    if (!(path in pages)) {
      throw new Error(`${path} has nothing to remake: name some of ${Object.keys(pages).join(', ')}`);
    }
    await pages[path](path);
  }
} finally {
  rmSync(folder, { recursive: true });
}
