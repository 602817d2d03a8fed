// A log in the memory of a fixed leader, n1. Followers forward writes to it, and copy its log.
// With STYLE=ok-slow, n3 applies each entry a minute late, which is twice the convergence timeout,
// except that it applies one every 5 s. With STYLE=bad-stuck, n3 stops for good after 20 entries.
// Two styles concern only the state of n3, which no client reads: with STYLE=bad-digest it has a
// wrong entry, and with STYLE=bad-unapplied it stops growing while the commit index goes on.
import { createHash } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { serve } from './serve.js';

const { STYLE, NAME, LEADER, PORT } = process.env;
const isLeader = NAME === 'n1';
const style = NAME === 'n3' ? STYLE : 'ok-plain';
const pageSize = 50;
const log = [];
let commitIndex = 0;

async function callLeader(method, argument) {
  const request = { method: 'POST', body: JSON.stringify([argument]), signal: AbortSignal.timeout(1000) };
  return (await fetch(`http://${LEADER}:${PORT}/${method}`, request)).json();
}

function commitUpTo(index) {
  commitIndex = Math.max(commitIndex, Math.min(index, log.length));
  return commitIndex;
}

async function follow() {
  for (;;) {
    log.push(...(await callLeader('entriesAfter', log.length).catch(() => [])));
    setTimeout(commitUpTo, style === 'ok-slow' ? 60_000 : 0, style === 'bad-stuck' ? 20 : log.length);
    await sleep(500);
  }
}

function applied() {
  const state = log.slice(0, style === 'bad-unapplied' ? Math.min(20, commitIndex) : commitIndex);
  if (style === 'bad-digest') {
    state.fill('wrong', 20, 21);
  }
  return { index: state.length, digest: createHash('sha256').update(state.join()).digest('hex').slice(0, 8) };
}

serve({
  applied,
  append: (message) => (isLeader ? commitUpTo(log.push(message)) : callLeader('append', message)),
  entriesAfter: (index) => log.slice(index),
  deliveries: (from) => ({ boot: 1, messages: log.slice(from - 1, Math.min(commitIndex, from - 1 + pageSize)) }),
  status: () => ({ isLeader, commitIndex }),
});
if (!isLeader) {
  void follow();
}
if (style === 'ok-slow') {
  setInterval(() => commitUpTo(commitIndex + 1), 5000);
}
