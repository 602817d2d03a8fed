// A service on Redis in many styles. `ok-` styles are correct, and `bad-` styles are broken.
import { serve } from '../serve.js';
import * as bank from './bank.js';
import { style } from './common.js';
import * as lock from './lock.js';
import * as queue from './queue.js';
import * as requests from './requests.js';

const parts = [requests, bank, queue, lock];
const styles = Object.assign(
  { 'ok-plain': () => ({}), 'ok-crash-only': () => ({}) },
  ...parts.map((part) => part.styles),
);
const server = serve(Object.assign({}, ...parts.map((part) => part.plain), await styles[style]()));
if (style === 'ok-graceful') {
  process.on('SIGTERM', () => server.close(() => process.exit(0)));
}
