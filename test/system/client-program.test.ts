import { expect, it, onTestFinished } from 'vitest';
import { clientProgram } from '../../src/system/client-program.ts';
import type { ClusterInfo } from '../../src/system/cluster-info.ts';
import type { TestedNode } from '../../src/system/tested-node.ts';
import type { RegisterClient } from '../../src/system/typed-clients.ts';

/** Opens a register client whose program prints `responses[operation]`, or echoes the arguments. */
async function open(firstLine: string, responses: Readonly<Record<string, string>> = {}): Promise<RegisterClient> {
  const script = `
    const responses = ${JSON.stringify(responses)};
    console.log(${JSON.stringify(firstLine)});
    require('node:readline').createInterface({ input: process.stdin }).on('line', (line) => {
      const { operation, arguments: args } = JSON.parse(line);
      if (responses[operation] === 'exit') { console.error('out of memory'); process.exit(3); }
      console.log(responses[operation] ?? JSON.stringify({ value: args }));
    });`;
  const client = await clientProgram<RegisterClient>(() => [process.execPath, '-e', script])(
    { name: 'n1' } as TestedNode,
    {} as ClusterInfo,
  );
  onTestFinished(() => client.close?.());
  return client;
}

const handshake = '{"operations":["read","write"]}';

it('exposes only the operations that the program declares', async () => {
  const client = await open(handshake, { read: '{"value":7}' });
  await expect(client.read('k1')).resolves.toBe(7);
  await expect(client.write('k1', 5)).resolves.toEqual(['k1', 5]);
  expect(client.cas).toBeUndefined();
});

it('distinguishes definite from indefinite errors', async () => {
  const client = await open(handshake, {
    read: '{"refused":"no leader","code":"no-leader"}',
    write: '{"error":"timeout"}',
  });
  await expect(client.read('k1')).rejects.toMatchObject({ name: 'Refused', message: 'no leader', code: 'no-leader' });
  await expect(client.write('k1', 5)).rejects.toMatchObject({ name: 'Error', message: 'timeout' });
});

it('reports the exit status and stderr of a program that exits', async () => {
  const client = await open(handshake, { read: 'exit' });
  await expect(client.read('k1')).rejects.toThrow(/exited with status 3: out of memory/);
  await expect(client.read('k1')).rejects.toThrow(/exited with status 3: out of memory/);
});

it('reports a malformed line', async () => {
  await expect(open('{"operation":"read"}')).rejects.toThrow(/no "operations" array/);
  await expect((await open(handshake, { read: 'seven' })).read('k1')).rejects.toThrow(/not a JSON object: seven/);
});

it('reports a program that fails to start', async () => {
  const opening = clientProgram(() => ['pyhton3', 'register.py'])({} as TestedNode, {} as ClusterInfo);
  await expect(opening).rejects.toThrow(/pyhton3 register.py failed to start: .*ENOENT/);
});
