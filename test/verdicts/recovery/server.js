// A node: one style, in front of the shared database or of a store of its own.
import { broken } from './broken.js';
import { correct } from './correct.js';
import { remote, serve } from './rpc.js';
import { openStore } from './store.js';

const style = { ...broken, ...correct }[process.env.STYLE];
serve(await style(process.env.STORE === 'local' ? openStore() : remote));
