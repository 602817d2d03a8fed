// Runs one node. Clients use HTTP, and peers send each other JSON lines over TCP.

import { openSync, writeSync } from 'node:fs';
import http from 'node:http';
import net from 'node:net';
import { Raft } from './raft.js';

const { NODE_NAME: self, NODES, PORT, TRACES } = process.env;
const folder = '/data';
const peerPort = 7000;
/**
 * TCP can take long to recover from a partition, so a peer that hears nothing gets a new
 * connection.
 */
const maxSilenceMs = 3000;

const links = new Map();
const receivedMs = new Map();
const trace = TRACES === 'yes' ? openTrace() : undefined;
const raft = new Raft({ self, nodes: NODES.split(','), send, folder, trace });
net.createServer(servePeer).listen(peerPort);
http.createServer(serveClient).listen(Number(PORT));

function openTrace() {
  const file = openSync(`${folder}/trace.jsonl`, 'a');
  return (event, fields) => writeSync(file, `${JSON.stringify({ time: Date.now() * 1e6, event, ...fields })}\n`);
}

function send(to, message) {
  let link = links.get(to);
  if (link === undefined || link.socket.destroyed || Date.now() - link.heardMs > maxSilenceMs) {
    link?.socket.destroy();
    const socket = net.connect({ host: to, port: peerPort, noDelay: true }).on('error', ignoreError);
    link = { socket, heardMs: Date.now() };
    links.set(to, link);
  }
  // Each direction has its own connection, so a message from the peer says nothing about ours.
  const hearsPeer = Date.now() - receivedMs.get(to) <= maxSilenceMs;
  link.socket.write(`${JSON.stringify([self, message, hearsPeer])}\n`);
}

function servePeer(socket) {
  let partialLine = '';
  socket.on('error', ignoreError).on('data', (chunk) => {
    const lines = (partialLine + chunk).split('\n');
    partialLine = lines.pop();
    for (const line of lines) {
      const [from, message, isHeard] = JSON.parse(line);
      receivedMs.set(from, Date.now());
      if (isHeard && links.has(from)) {
        links.get(from).heardMs = Date.now();
      }
      raft.receive(from, message);
    }
  });
}

/** A broken connection only loses messages, which Raft tolerates. */
function ignoreError() {}

function serveClient(request, response) {
  const [, route, argument, value] = request.url.split('/');
  const respond = (body) => response.end(JSON.stringify(body));
  switch (route) {
    case 'status':
      return respond(raft.status());
    case 'broadcast':
      return raft.propose({ message: argument }, respond);
    case 'deliveries':
      return respond({ boot: raft.boot, messages: raft.state.list.slice(Number(argument) - 1) });
    case 'end':
      return raft.read(({ list }) => list.length, respond);
    case 'write':
      return raft.propose({ write: { key: argument, value: Number(value) } }, respond);
    case 'read':
      return raft.read(({ registers }) => registers?.[argument] ?? null, respond);
    case 'snapshot':
      return raft.takeSnapshot(0, respond);
    case 'transfer':
      return raft.transferTo(argument, respond);
    case 'members':
      return raft.changeMembers(JSON.parse(decodeURIComponent(argument)), respond);
    default:
      return response.writeHead(404).end();
  }
}
