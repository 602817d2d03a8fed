// The entry point of the probe, which writes a node's trace and serves its status to the harness.
// If a system's definition sets `raftLibrary`, to say that its program uses our Raft library,
// Node.js loads this module before that program. Wrappers such as npm, and worker threads, load the
// module too, so it does nothing until a `Raft` is created. The probe must never make a correct
// program fail, or keep its process alive.

import { isUtf8 } from 'node:buffer';
import { createHash } from 'node:crypto';
import { openSync, writeSync } from 'node:fs';
import { traceFile } from '../../base/harness-files.ts';
import { type ApiRequest, type ApiResponse, rejectionResponse } from '../../base/ports/network.ts';
import { realClock } from '../../base/real/clock.ts';
import { httpRequestServer } from '../../base/real/request-server.ts';
import type { ResolvedRaftConfig } from '../../raft/config-validation.ts';
import type { Creation } from '../../raft/diagnostics.ts';
import type { StateCopy } from '../../raft/local-application.ts';
import type { Raft } from '../../raft/raft.ts';
import { type LibrarySetup, type ProbedSnapshot, probePort, simulatedTraceKey } from '../../system/probe-protocol.ts';
import { addTracer, onCreation } from './creation.ts';
import { okResponse } from './responses.ts';
import { probeRoutes } from './routes.ts';
import type { TraceSink } from './tracer.ts';

/**
 * The time limit for a membership change or a leadership transfer. It must be shorter than the
 * harness's timeout for the request. Otherwise a change that the harness has given up on could
 * still take effect, and undo a newer change.
 */
const adminTimeoutMs = 2500;
const maxSummaryChars = 120;

/** The data directories of all `Raft` instances that this process has created. */
const paths = new Set<string>();
/** Where the trace goes. A simulation provides its own sink, as a property of `process`. */
const trace: TraceSink = Reflect.get(process, simulatedTraceKey) ?? {
  nowNs: realClock().nowNs,
  append: createAppender(traceFile),
};
/**
 * The observed `Raft`. It changes when the program restarts its node by creating another `Raft` on
 * the same directory.
 */
let current: Creation<Raft> | undefined;
/** The copy of the state that is being taken. Concurrent requests share it. */
let copying: Promise<StateCopy> | undefined;

// This runs whenever the program constructs a `Raft`, and may still replace its settings.
onCreation((creation) => {
  const { settings } = creation;
  paths.add(settings.path);
  if (current === undefined) {
    serve();
  } else if (current.settings.path !== settings.path) {
    return;
  }
  current = creation;
  creation.settings = withEarlySnapshots(settings);
  addTracer(creation, trace, summarize);
});

/**
 * Makes snapshots frequent, because a test is too short for the default interval. Changes nothing
 * if the program has disabled snapshots, or has no state machine.
 */
function withEarlySnapshots(settings: ResolvedRaftConfig): ResolvedRaftConfig {
  const { compaction } = settings;
  if (compaction === null) {
    return settings;
  }
  const snapshotEvery = Math.min(compaction.snapshotEvery, 20);
  const keptEntries = Math.min(compaction.keptEntries, 5);
  return { ...settings, compaction: { ...compaction, snapshotEvery, keptEntries } };
}

function serve(): void {
  const toResponse = (error: unknown): ApiResponse => ({ status: 500, body: String(error) });
  httpRequestServer({ unref: true }).serve(
    { host: '0.0.0.0', port: probePort },
    (request, respond) => void handle(current!, request).catch(toResponse).then(respond),
    (outcome) => {
      if (!outcome.ok) {
        const remedy = `Leave port ${probePort} free, and create a Raft in only one process or thread of a node`;
        throw new Error(`raftLibrary: ${outcome.error.message}. ${remedy}.`);
      }
    },
  );
}

async function handle(creation: Creation<Raft>, request: ApiRequest): Promise<ApiResponse> {
  const { raft, settings, copyState, environment } = creation;
  const name = `${request.method} ${request.path}`;
  if (name === 'GET /setup') {
    const { self, addresses } = settings;
    return okResponse({
      self,
      addresses,
      paths: [...paths],
      hasStateMachine: copyState !== undefined,
    } satisfies LibrarySetup);
  }
  if (name === 'GET /snapshot' && copyState !== undefined) {
    copying ??= copyState().finally(() => {
      copying = undefined;
    });
    const { position, chunks } = await copying;
    return okResponse({ position, base64: Buffer.concat(chunks).toString('base64') } satisfies ProbedSnapshot);
  }
  const context = { raft, clock: environment.ports.clock, adminTimeoutMs };
  return (await probeRoutes[name]?.(context, request)) ?? rejectionResponse(404, 'not-found', `unknown route ${name}`);
}

/**
 * Describes a payload for the trace. A short text is kept as it is. Any other description includes
 * a hash, because the invariant checks compare entries by their descriptions.
 */
function summarize(payload: Uint8Array): string {
  const text = isUtf8(payload) ? Buffer.from(payload).toString() : '';
  if (text !== '' && text.length <= maxSummaryChars) {
    return text;
  }
  const hash = createHash('sha256').update(payload).digest('hex').slice(0, 8);
  return `${text.slice(0, maxSummaryChars)} [${payload.length} bytes, #${hash}]`.trimStart();
}

/**
 * Returns a function that appends lines synchronously, so that a kill cannot lose the record of an
 * event that other nodes have seen.
 */
function createAppender(path: string): (lines: string) => void {
  let fd: number | undefined;
  const unwritten: Buffer[] = [];
  return (lines) => {
    unwritten.push(Buffer.from(lines));
    try {
      fd ??= openSync(path, 'a');
      for (let next = unwritten[0]; next !== undefined; next = unwritten[0]) {
        const written = writeSync(fd, next);
        unwritten.splice(0, 1, ...(written < next.length ? [next.subarray(written)] : []));
      }
    } catch {
      // An injected disk fault must not crash the probe. The next call retries the unwritten lines.
    }
  };
}
