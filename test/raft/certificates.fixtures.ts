import { afterEach } from 'vitest';
import { needsOpenssl } from '../support/needs.ts';

export const openssl = needsOpenssl();
export const endings: (() => void)[] = [];

export function setUp(): void {
  afterEach(() => {
    for (const end of endings.splice(0)) {
      end();
    }
  });
}
