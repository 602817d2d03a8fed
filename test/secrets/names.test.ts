import { expect, it } from 'vitest';
import { isSecret } from '../../src/base/secrets/names.ts';

it.each(['stripe_key', 'STRIPE_KEY', 'stripeKey'])('takes only a long %s for a credential', (name) => {
  expect([isSecret(name, 'x'.repeat(24)), isSecret(name, 'k1')]).toEqual([true, false]);
});
