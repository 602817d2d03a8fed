// Sets on three nodes. Each node pushes its log to the others, and shows a record once it knows of
// a second copy. A peer's disk has an id, by which a node notices that it must push everything
// again. The file /srv/version exists only in the newer image.
//
// - `bad-cursor` ignores that id, so an empty disk gets only newer records.
// - With `bad-wire`, the new version adds records that the old one stores, but does not show.
// - With `bad-format`, the new version converts the log to a format that the old one cannot read.
import { randomUUID } from 'node:crypto';
import { appendFileSync, existsSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { json } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';

const { STYLE, NODE_NAME, NODES, PORT } = process.env;
const peers = NODES.split(',').filter((node) => node !== NODE_NAME);
const isNew = existsSync('/srv/version');
const readText = (path) => (existsSync(path) ? readFileSync(path, 'utf8') : '');

function replaceFile(path, text) {
  writeFileSync(`${path}.new`, text);
  renameSync(`${path}.new`, path);
}

const diskId = readText('/data/id') || randomUUID();
replaceFile('/data/id', diskId);

const header = 'format 2\n';
const stored = isNew ? readText('/data/log').replace(header, '') : readText('/data/log');
if (isNew && STYLE === 'bad-format') {
  replaceFile('/data/log', `${header}${stored}`);
}
/** An entry is `[record, isCopied]`. */
const log = stored.split('\n').flatMap((line) => (line ? [JSON.parse(line)] : []));
const copied = new Set(log.flatMap(([record, isCopied]) => (isCopied ? [record] : [])));

function append(record, isCopied) {
  if (!copied.has(record)) {
    appendFileSync('/data/log', `${JSON.stringify([record, isCopied])}\n`);
    log.push([record, isCopied]);
    if (isCopied) {
      copied.add(record);
    }
  }
}

async function push(peer, records) {
  const request = { method: 'POST', body: JSON.stringify([records]), signal: AbortSignal.timeout(1000) };
  return (await fetch(`http://${peer}:${PORT}/store`, request)).json();
}

const methods = {
  version: () => (isNew ? '2' : '1'),
  store(records) {
    for (const record of records) {
      append(record, true);
    }
    return diskId;
  },
  async add(set, element) {
    const record = `${isNew && STYLE === 'bad-wire' ? 'v2 ' : ''}${set} ${element}`;
    append(record, false);
    await Promise.any(peers.map((peer) => push(peer, [record])));
    append(record, true);
  },
  read: (set) =>
    [...copied]
      .map((record) => (isNew ? record.replace('v2 ', '') : record).split(' '))
      .flatMap(([name, element]) => (name === String(set) ? [Number(element)] : [])),
};

createServer(async (request, response) => {
  try {
    response.end(JSON.stringify((await methods[request.url.slice(1)](...(await json(request)))) ?? null));
  } catch (error) {
    response.writeHead(500).end(JSON.stringify(error.message));
  }
}).listen(PORT);

for (;;) {
  for (const peer of peers) {
    const cursor = JSON.parse(readText(`/data/cursor-${peer}`) || '{"sent":0}');
    const { length } = log;
    const records = log.slice(cursor.sent).map(([record]) => record);
    const id = await push(peer, records).catch(() => null);
    if (id !== null) {
      const isSameDisk = id === cursor.id || STYLE === 'bad-cursor';
      replaceFile(`/data/cursor-${peer}`, JSON.stringify({ id, sent: isSameDisk ? length : 0 }));
    }
    await sleep(250);
  }
}
