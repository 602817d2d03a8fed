import { describe, expect, it } from 'vitest';
import { raftModel } from '../../src/model/raft/raft-model.ts';
import { defaultScope } from '../../src/model/raft/scope.ts';
import { step } from '../../src/raft/protocol/step.ts';
import { mutantNamed } from './mutants/mutants.ts';
import { randomPath, scopes, testDeliveryMismatches, testRandomWalks } from './raft-replay.fixtures.ts';
import { replayOnDrivers } from './replay/replay.ts';

describe("the library's driver reaches the same states as the model", () => {
  testRandomWalks(scopes.filter((_, index) => index % 6 === 2));

  it('detects a state mismatch', async () => {
    const model = raftModel({ ...defaultScope, lostWrites: false });
    const path = randomPath(model, 1, 40);
    const other = mutantNamed('two-votes').protocol;
    const forgetful = {
      ...other,
      step: (...state: Parameters<typeof step>) => {
        const next = step(...state);
        return { ...next, state: { ...next.state, votedFor: null } };
      },
    };
    await expect(replayOnDrivers(model, defaultScope, forgetful, path)).rejects.toThrow(/as the model has it/);
  });

  testDeliveryMismatches(['nothing-delivered']);
});
