#!/usr/bin/env node
// Runs the same Raft as a node for Maelstrom's lin-kv workload:
//
//   npx raft-chaos run --system maelstrom --workload lin-kv --nodes 3 \
//     --option program=examples/rafts/textbook/maelstrom.js

import { mkdtempSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { Raft } from './raft.js';

/** Maelstrom's protocol defines these numbers. */
const errorCodes = { notLeader: 11, unknown: 13, absent: 20, differs: 22 };

const folder = mkdtempSync(join(tmpdir(), 'textbook-raft-'));
let raft;
createInterface({ input: process.stdin }).on('line', (line) => handle(JSON.parse(line)));

function handle({ src: from, dest: self, body }) {
  const send = (to, message) => console.log(JSON.stringify({ src: self, dest: to, body: message }));
  const sendToPeer = (to, message) => send(to, { type: message.kind, ...message });
  const respond = (outcome) => send(from, { ...responseTo(body, outcome), in_reply_to: body.msg_id });
  switch (body.type) {
    case 'init':
      raft = new Raft({ self, nodes: body.node_ids, send: sendToPeer, folder });
      return respond({ result: null });
    case 'read':
      return raft.read(({ registers }) => registers?.[body.key] ?? 'absent', respond);
    case 'write':
    case 'cas':
      return raft.propose({ [body.type]: body }, respond);
    default:
      // A peer's message may arrive before `init`.
      return raft?.receive(from, body);
  }
}

function responseTo({ type }, outcome) {
  if (!('result' in outcome)) {
    return { type: 'error', code: outcome.unknown ? errorCodes.unknown : errorCodes.notLeader };
  }
  const { result } = outcome;
  if (result === 'absent' || result === 'differs') {
    return { type: 'error', code: errorCodes[result] };
  }
  return type === 'read' ? { type: 'read_ok', value: result } : { type: `${type}_ok` };
}
