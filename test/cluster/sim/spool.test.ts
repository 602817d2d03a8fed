import { gunzipSync } from 'node:zlib';
import { expect, it, onTestFinished } from 'vitest';
import { Spool } from '../../../src/cluster/sim/spool.ts';

it.each([true, false])('returns the same text, even of half an emoji, if usesDisk is %s', (usesDisk) => {
  const spool = new Spool({ usesDisk, blockChars: 4 });
  onTestFinished(() => spool.close());
  for (const part of ['é\n', 'a\ud83d', '\n', 'two\n', 'end']) {
    spool.append(part);
  }
  const texts = ['é\na\ufffd\n', 'two\n', 'end'];
  expect([...spool.texts()]).toEqual(texts);
  expect([4, 5, 6, 10, 12].map((start) => spool.read(start))).toEqual(['\n', 'two\n', 'wo\n', 'nd', '']);
  expect(String(gunzipSync(Buffer.concat([...spool.compressed()])))).toBe(texts.join(''));
});
