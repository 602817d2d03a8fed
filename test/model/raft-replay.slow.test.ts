import { describe } from 'vitest';
import { scopes, testDeliveryMismatches, testRandomWalks } from './raft-replay.fixtures.ts';

describe("the library's driver reaches the same states as the model", () => {
  testRandomWalks(scopes.filter((_, index) => index % 6 !== 2));

  testDeliveryMismatches(['other-delivered', 'delivered-twice']);
});
