// A bank and registers in the memory of one node, in TypeScript. The accounts are funded at the
// start.
import { serve } from './serve.js';

const accounts: Record<string, number> = { a1: 100, a2: 100 };
const registers = new Map<string, number>();

serve({
  transfer(from: string, to: string, amount: number) {
    accounts[from] = (accounts[from] ?? 0) - amount;
    accounts[to] = (accounts[to] ?? 0) + amount;
  },
  balances: () => accounts,
  write: (key: string, value: number) => void registers.set(key, value),
  read: (key: string) => registers.get(key),
});
