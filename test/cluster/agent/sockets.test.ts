import { expect, it } from 'vitest';
import { listeningAddresses, outboundAddresses } from '../../../src/cluster/agent/sockets.ts';

it('finds the listening port and outbound connections of a node, ignoring inbound and local ones', () => {
  const table = [
    '  sl  local_address rem_address   st tx_queue rx_queue tr tm->when retrnsmt   uid  timeout inode',
    '   0: 0B00007F:B017 00000000:0000 0A 00000000:00000000 00:00000000 00000000     0        0 1 1 0 100 0',
    '   1: 040012AC:D79A 020012AC:1538 01 00000000:00000000 00:00000000 00000000     0        0 1 1 0 100 0',
    '   2: 040012AC:D7A4 020012AC:1538 06 00000000:00000000 00:00000000 00000000     0        0 1 1 0 100 0',
    '   3: 040012AC:D7A6 040012AC:1F90 01 00000000:00000000 00:00000000 00000000     0        0 1 1 0 100 0',
    '   4: 0100007F:D7A8 0100007F:1F91 01 00000000:00000000 00:00000000 00000000     0        0 1 1 0 100 0',
    '  sl  local_address                         remote_address                        st tx_queue rx_queue',
    '   0: 00000000000000000000000000000000:1F90 00000000000000000000000000000000:0000 0A 00000000:00000000',
    '   1: 0000000000000000FFFF0000040012AC:1F90 0000000000000000FFFF0000010012AC:C350 01 00000000:00000000',
    '   2: 0000000000000000FFFF0000040012AC:C351 0000000000000000FFFF0000050012AC:18EB 01 00000000:00000000',
  ].join('\n');
  expect(outboundAddresses(table)).toEqual([
    { host: '172.18.0.2', port: 5432 },
    { host: '172.18.0.5', port: 6379 },
  ]);
  expect(listeningAddresses(table)).toEqual([{ host: '0.0.0.0', port: 8080 }]);
});
