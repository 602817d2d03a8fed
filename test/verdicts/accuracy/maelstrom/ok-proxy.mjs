#!/usr/bin/env node
// A correct lin-kv node: it passes every request to the service lin-kv.
import { call, serve } from './node.mjs';

const forward = (request) => call('lin-kv', request);
serve({ read: forward, write: forward, cas: forward });
