import { Reader, Writer } from '@platformatic/kafka';
import { expect, it } from 'vitest';
import { parseEndTxn } from '../../systems/kafka/transactions.ts';

function parse(errorCode: number) {
  const response = Writer.create().appendInt32(0).appendInt16(errorCode).appendInt64(1004n).appendInt16(3);
  return parseEndTxn(1, 26, 5, Reader.from(response.appendTaggedFields()));
}

it("takes the next transaction's producer from the end of the last", () => {
  expect(parse(0)).toEqual({ producerId: 1004n, producerEpoch: 3 });
});

it('throws the error with which a transaction has ended', () => {
  expect(() => parse(16)).toThrow(
    expect.objectContaining({ errors: [expect.objectContaining({ apiId: 'NOT_COORDINATOR' })] }),
  );
});
