// For `raftLibrary`, Node.js loads this module before the user's program. It does nothing until the
// program creates a `Raft`, because wrappers such as npm, and other threads, load it too. It must
// never make a correct program fail, or keep its process alive.

import { isUtf8 } from 'node:buffer';
import { createHash } from 'node:crypto';
import { openSync, writeSync } from 'node:fs';
import type { ApiRequest, ApiResponse } from '../base/ports/network.ts';
import { realClock } from '../base/real/clock.ts';
import { httpRequestServer } from '../base/real/request-server.ts';
import type { AnyStateMachine } from '../raft/config.ts';
import type { ResolvedRaftConfig } from '../raft/config-validation.ts';
import type { Creation } from '../raft/diagnostics.ts';
import type { Raft } from '../raft/raft.ts';
import { type LibrarySetup, type ProbedSnapshot, probePort, simulatedTraceKey } from '../system/probe-protocol.ts';
import { addTracer, onCreation } from './creation.ts';
import { okResponse, rejection } from './responses.ts';
import { probeRoutes } from './routes.ts';
import type { TraceSink } from './tracer.ts';

/** The library must give up before the harness does, or a late change could undo a newer one. */
const adminTimeoutMs = 2500;
const maxSummaryChars = 120;

const paths = new Set<string>();
const trace: TraceSink = Reflect.get(process, simulatedTraceKey) ?? {
  nowNs: realClock().nowNs,
  append: createAppender('/data/trace.jsonl'),
};
/** A program restarts its node by creating another `Raft` on the same directory. */
let current: Creation<Raft> | undefined;

onCreation((creation) => {
  const { settings } = creation;
  paths.add(settings.path);
  if (current === undefined) {
    serve();
  } else if (current.settings.path !== settings.path) {
    return;
  }
  current = creation;
  // Without a state machine, a snapshot discards messages that the program may still need.
  if (creation.stateMachine !== undefined) {
    creation.settings = withEarlySnapshots(settings);
  }
  addTracer(creation, trace, summarize);
});

/** A test is too short for the default interval. A program that disables snapshots takes none. */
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
  const { raft, settings, stateMachine, environment } = creation;
  const name = `${request.method} ${request.path}`;
  if (name === 'GET /setup') {
    const { self, addresses } = settings;
    return okResponse({
      self,
      addresses,
      paths: [...paths],
      stateMachine: kindOf(stateMachine),
    } satisfies LibrarySetup);
  }
  if (name === 'GET /snapshot') {
    const { position } = raft.status();
    // The harness asks only if the state machine is not streamed.
    const base64 = Buffer.from(stateMachine?.snapshot() as Uint8Array).toString('base64');
    return okResponse({ position, base64 } satisfies ProbedSnapshot);
  }
  const context = { raft, clock: environment.ports.clock, adminTimeoutMs };
  return (await probeRoutes[name]?.(context, request)) ?? rejection(404, 'not-found', `unknown route ${name}`);
}

function kindOf(stateMachine: AnyStateMachine | undefined): LibrarySetup['stateMachine'] {
  if (stateMachine === undefined) {
    return 'none';
  }
  return 'restoreFrom' in stateMachine ? 'streamed' : 'plain';
}

/** Shows a short text as it is. Anything else gets a hash, because rules compare the summaries. */
function summarize(payload: Uint8Array): string {
  const text = isUtf8(payload) ? Buffer.from(payload).toString() : '';
  if (text !== '' && text.length <= maxSummaryChars) {
    return text;
  }
  const hash = createHash('sha256').update(payload).digest('hex').slice(0, 8);
  return `${text.slice(0, maxSummaryChars)} [${payload.length} bytes, #${hash}]`.trimStart();
}

/** Writes each line at once, so that a kill cannot lose one whose effect others have seen. */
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
      // A disk fault is meant for the program. The lines are written once it has been healed.
    }
  };
}
