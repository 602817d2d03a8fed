const pageBytes = 4096;

/**
 * A `StreamedStateMachine` of a given size, divided into pages like a database. Each message
 * changes one page. Snapshots are copy-on-write: a page that changes before the snapshot has read
 * it is copied first. Pages are small and pooled, so that the copies do not load the garbage
 * collector.
 */
export function blockState(megabytes) {
  const pageCount = megabytes * 256;
  let pages = newPages(pageCount);
  /** For each page, whether a snapshot still has to read it. */
  const held = new Uint8Array(pageCount);
  const spare = [];
  const state = {
    count: 0,
    hash: 0,
    apply: ({ payload, position }) => {
      state.count = position;
      const at = (position * 7919) % pageCount;
      if (held[at] === 1) {
        held[at] = 0;
        const copy = spare.pop() ?? new Uint8Array(pageBytes);
        copy.set(pages[at]);
        pages[at] = copy;
      }
      pages[at].set(payload, (position * 104_729) % (pageBytes - payload.length));
    },
    snapshot: async function* () {
      const now = pages.slice();
      held.fill(1);
      for (const [at, page] of now.entries()) {
        yield page;
        held[at] = 0;
        if (pages[at] !== page) {
          spare.push(page);
        }
      }
    },
    restoreFrom: async (chunks, position) => {
      const restored = newPages(pageCount);
      let at = 0;
      for await (const chunk of chunks) {
        for (let taken = 0; taken < chunk.length; ) {
          const part = chunk.subarray(taken, taken + pageBytes - (at % pageBytes));
          restored[Math.floor(at / pageBytes)].set(part, at % pageBytes);
          taken += part.length;
          at += part.length;
        }
      }
      pages = restored;
      held.fill(0);
      state.count = position;
    },
  };
  return state;
}

function newPages(count) {
  const bytes = new Uint8Array(count * pageBytes).fill(1);
  return Array.from({ length: count }, (_, at) => bytes.subarray(at * pageBytes, (at + 1) * pageBytes));
}
