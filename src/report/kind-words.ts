/** Plain-language explanations of the anomaly kinds, for readers unfamiliar with the terminology. */
const kinds: Readonly<Record<string, string>> = {
  'stale-read': 'a read returned a value that had been replaced',
  'thin-air-read': 'a read returned a value that nothing had written',
  nonlinearizable: 'no order of the operations explains what they returned',
  G0: 'dirty write: transactions overwrote each other’s writes in different orders',
  G1a: 'aborted read: a transaction saw the write of one that failed',
  G1b: 'intermediate read: a transaction saw a write that its own transaction then replaced',
  G1c: 'circular information flow: transactions saw each other’s writes, so none can have come first',
  'G-single': 'read skew, or a stale read: a transaction missed a write, though it saw or followed what came after it',
  'G-nonadjacent': 'several transactions missed writes that others had already built on',
  'G2-item': 'write skew: transactions missed each other’s writes, so none can have come first',
  'lost-update': 'several transactions read the same version and replaced it, so all but one update is lost',
  'future-read': 'a transaction saw a write that its own transaction made only later',
  internal: 'a transaction did not see what it had itself read or written before',
};

const scopes: Readonly<Record<string, string>> = {
  realtime: 'counting that some had completed before others began',
  process: 'counting the order within each process',
};

/** Explains why one transaction in a cycle comes before the next. */
const edges: Readonly<Record<string, string>> = {
  ww: 'the next one replaced what this one wrote',
  wr: 'the next one read what this one wrote',
  rw: 'the next one replaced what this one had read',
  realtime: 'this one had completed before the next one began',
  process: 'the same process ran this one first',
};

/** Returns the explanation for an anomaly kind, or null if anomalies of that kind are self-explanatory. */
export function kindInWords(kind: string): string | null {
  const [, base = kind, scope = ''] = /^(.*?)(?:-(process|realtime))?$/.exec(kind) ?? [];
  const words = kinds[base];
  if (words === undefined) return null;
  return scopes[scope] === undefined ? words : `${words}; ${scopes[scope]}`;
}

export function edgeInWords(kind: string): string | null {
  return edges[kind] ?? null;
}
