// Runs a program that speaks Maelstrom's protocol, and routes its messages: to peers over TCP, and
// to clients and services over HTTP. The only argument is the configuration as JSON, which
// ../../maelstrom.ts writes.
import { spawn } from 'node:child_process';
import { existsSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { constants } from 'node:os';
import { PassThrough } from 'node:stream';
import { json } from 'node:stream/consumers';
import { eachLine, log, protectNumbers, restoreNumbers, writeLine } from './lines.mjs';
import { acceptLinks, Link } from './link.mjs';
import { openTrace, summarize } from './trace.mjs';

const { self, nodes, port, command, dataFolder, stateFile } = JSON.parse(process.argv[2]);
const names = nodes.map(({ name }) => name);
const peers = nodes.filter(({ name }) => name !== self);
const links = new Map(peers.map((peer) => [peer.name, new Link(peer, peers.length)]));
const trace = openTrace(`${dataFolder}/trace.jsonl`, nodes.length);
const services = ['lin-kv', 'seq-kv', 'lww-kv', 'lin-tso'];
/**
 * The client in whose name the bridge itself asks. Like every client's, its number modulo the node
 * count is the index of its node.
 */
const ownClient = `c${names.indexOf(self)}`;
/**
 * How long messages from peers wait for the program to be initialized. It may need them for that.
 */
const holdMs = 1000;
const maxRememberedRequests = 100_000;

const state = existsSync(stateFile) ? JSON.parse(readFileSync(stateFile, 'utf8')) : { boot: 0 };
saveState({ boot: state.boot + 1 });
const { boot } = state;

/** These streams hold lines until their receiver is there. */
const inbox = new PassThrough();
const serviceRequests = new PassThrough();
/** The callbacks of the clients' pending requests, by `requestKey`. */
const pending = new Map();
/**
 * The boot in which a peer sent a request, by `requestKey`. A restarted program reuses its message
 * ids, so it must not get older responses.
 */
const requestBoots = new Map();
const requestKey = (sender, id) => `${sender} ${id}`;
let lastMessageId = 0;
let lastRequestId = 0;
let notReadyReason = 'the other nodes have not started';

function saveState(changes) {
  writeFileSync(`${stateFile}.new`, JSON.stringify(Object.assign(state, changes)), { flush: true });
  renameSync(`${stateFile}.new`, stateFile);
}

function fail(problem) {
  log(problem);
  process.exit(1);
}

/**
 * Routes a line that the program has printed. Lines are passed on as text, so that no number is
 * rounded.
 */
function route(line) {
  if (line.trim() === '') {
    return;
  }
  const { dest, body } = parseMessage(line);
  const home = /^c\d+$/.test(dest) ? names[dest.slice(1) % names.length] : dest;
  if (home === self) {
    deliver(line, dest, body);
  } else if (links.has(home)) {
    sendToPeer(home, line, dest, body);
  } else if (services.includes(dest)) {
    writeLine(serviceRequests, protectNumbers(line), dest);
  } else {
    const text = `there is no node or service ${dest}`;
    log(text);
    const error = { type: 'error', code: 1, text, in_reply_to: body.msg_id };
    if (body.msg_id !== undefined) {
      writeLine(inbox, JSON.stringify({ src: dest, dest: self, body: error }), self);
    }
  }
}

function parseMessage(line) {
  try {
    const message = JSON.parse(line);
    if (typeof message.src === 'string' && typeof message.dest === 'string' && message.body instanceof Object) {
      return message;
    }
  } catch {
    // Reported below.
  }
  fail(`standard output is only for messages with src, dest and body, but the program printed: ${line.slice(0, 200)}`);
}

function sendToPeer(peer, line, dest, { in_reply_to: requestId }) {
  const id = `${self}-${boot}-${++lastMessageId}`;
  const header = { id, from: self, boot, forBoot: requestBoots.get(requestKey(dest, requestId)) };
  trace({ event: 'send', id, to: peer, ...summarize(JSON.parse(protectNumbers(line)).body) });
  links.get(peer).send(`${JSON.stringify(header)}\t${line}`);
}

function receiveFromPeer(frame) {
  const split = frame.indexOf('\t');
  const { id, from, boot: peerBoot, forBoot = boot } = JSON.parse(frame.slice(0, split));
  const line = frame.slice(split + 1);
  if (forBoot !== boot) {
    return;
  }
  const { src, dest, body } = JSON.parse(line);
  if (src === from && body.msg_id !== undefined) {
    if (requestBoots.size >= maxRememberedRequests) {
      requestBoots.clear();
    }
    requestBoots.set(requestKey(src, body.msg_id), peerBoot);
  }
  trace({ event: 'receive', id });
  deliver(line, dest, body);
}

/** Passes a message to the program, or to a client that waits at this node. */
function deliver(line, dest, body) {
  if (dest === self) {
    writeLine(inbox, line, self);
  } else {
    pending.get(requestKey(dest, body.in_reply_to))?.(JSON.parse(protectNumbers(line)).body);
  }
}

/**
 * Sends a client's request to the program, and calls `onResponse` once. Returns a function that
 * stops waiting.
 */
function ask(src, body, onResponse) {
  const key = requestKey(src, body.msg_id);
  pending.set(key, (response) => {
    pending.delete(key);
    onResponse(response);
  });
  writeLine(program.stdin, JSON.stringify({ src, dest: self, body }), self);
  return () => pending.delete(key);
}

async function setUp(type, fields) {
  const response = await new Promise((resolve) =>
    ask(ownClient, { type, msg_id: ++lastRequestId, ...fields }, resolve),
  );
  if (response.type !== `${type}_ok`) {
    fail(`the program answered ${type} with ${JSON.stringify(response)}`);
  }
}

async function serveClient(request, response) {
  const respond = (body, status = 200) => response.writeHead(status).end(JSON.stringify(body));
  if (request.url === '/ready') {
    return respond(notReadyReason, notReadyReason === null ? 200 : 503);
  }
  const content = await json(request);
  if (notReadyReason !== null) {
    return respond({ type: 'error', code: 11, text: notReadyReason }, request.url === '/request' ? 200 : 503);
  }
  if (request.url === '/request') {
    return response.on('close', ask(content.src, content.body, respond));
  }
  if (state.topology === undefined) {
    await setUp('topology', { topology: content });
  }
  saveState({ topology: content });
  respond({});
}

/**
 * The harness runs the services. It connects to the bridge, because containers may be unable to
 * reach it.
 */
function connectServices(_request, socket) {
  socket.on('error', () => socket.destroy()).on('end', () => socket.destroy());
  socket.write('HTTP/1.1 200 OK\r\n\r\n');
  serviceRequests.unpipe().pipe(socket);
  eachLine(socket, (line) => writeLine(program.stdin, restoreNumbers(line), self));
}

function startProgram() {
  const child = spawn(command[0], command.slice(1), { cwd: dataFolder, stdio: ['pipe', 'pipe', 'inherit'] });
  child.on('error', ({ code }) =>
    fail(`cannot start ${command[0]} (${code}): it or its dynamic loader is not in the image`),
  );
  child.on('exit', (code, signal) => {
    // After an error, the program's own last words are the better explanation.
    if (!code) {
      log(signal === null ? 'the program exited, but a node must keep running' : `the program got ${signal}`);
    }
    process.exit(code ?? 128 + constants.signals[signal]);
  });
  // A write fails only if the program has exited, which is reported above.
  child.stdin.on('error', () => undefined);
  // The harness signals the program too, and the bridge exits with it.
  process.on('SIGTERM', () => child.kill('SIGTERM'));
  eachLine(child.stdout, route);
  return child;
}

acceptLinks(nodes[names.indexOf(self)].port, receiveFromPeer);
createServer({ keepAliveTimeout: 0 }, (request, response) =>
  serveClient(request, response).catch(() => response.destroy()),
)
  .on('connect', connectServices)
  .listen(port);
// Containers start one after another, which must not cost a message.
if (boot === 1) {
  await Promise.all([...links.values()].map((link) => link.waitForPeer()));
}

const program = startProgram();
notReadyReason = 'the program has not answered init with init_ok; does it flush its standard output after each line?';
const initialized = setUp('init', { node_id: self, node_ids: names }).then(
  () => state.topology && setUp('topology', { topology: state.topology }),
);
await Promise.race([initialized, new Promise((resolve) => setTimeout(resolve, state.topology ? 30 * holdMs : holdMs))]);
inbox.pipe(program.stdin);
await initialized;
notReadyReason = null;
