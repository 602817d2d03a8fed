import { serve } from './serve.js';

const charges = new Map();

serve({
  charge: (order, idempotencyKey) => void charges.set(idempotencyKey, order),
  charges: () => [...charges.values()],
});
