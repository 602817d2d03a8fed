// The database that the nodes of system.ts share.
import { serve } from './rpc.js';
import { openStore } from './store.js';

serve(openStore());
