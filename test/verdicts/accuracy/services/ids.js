// Generates random ids, and reports which node responded. `bad-` styles misbehave on n2.
import { randomUUID } from 'node:crypto';
import { appendFileSync, readFileSync } from 'node:fs';
import { httpError, serve } from './serve.js';

const { NODE_NAME: name, STYLE } = process.env;
const style = name === 'n2' ? STYLE : 'ok-plain';
const prefix = readFileSync('/etc/ids.conf', 'utf8');
appendFileSync('/data/starts', 'x', { flush: true });
const starts = readFileSync('/data/starts').length;
const isDown = (style === 'bad-second-start' && starts >= 2) || (style === 'bad-third-start' && starts >= 3);

serve({
  generate() {
    if (isDown) {
      throw httpError(503);
    }
    if (style === 'bad-log-line') {
      process.stderr.write('invariant violated\n');
    }
    return { name, id: prefix + randomUUID() };
  },
});
