// The script of the list of runs that `raft-chaos serve` shows.

import { enableRefresh } from '../refresh.ts';

enableRefresh(3000);
