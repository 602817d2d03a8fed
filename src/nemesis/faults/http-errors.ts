// This nemesis makes stubs answer with an error status, either without handling the request
// (`before`) or after they have handled it (`after`).

import * as v from 'valibot';
import { UsageError } from '../../base/errors.ts';
import { formatList, plural } from '../../base/format.ts';
import { stubsOf } from '../../system/stubs.ts';
import { counted, defineKind } from '../nemesis.ts';
import { allowedChoices, parseNumberOption, ShuffledCycle } from '../options.ts';
import { onNodes, parseNodesOption } from '../targets.ts';

const name = 'http-errors';
const moments = ['after', 'before'] as const;

/**
 * The statuses to return before and after the stub has handled a request. A correct caller may take
 * 429 and 503 to mean that nothing was done, so by default these two are returned only for
 * unhandled requests.
 */
const defaultStatuses = { before: [429, 500, 503], after: [500, 502, 504] };

/** The nemesis that makes outside services fail. */
export const httpErrors = defineKind({
  name,
  summary: 'answers requests to the stubs of outside services with 429 or 5xx',
  options: {
    nodes: 'the stubs to target, joined by + (default: all stubs together, and each stub alone)',
    when: 'before or after: whether the error is returned before or after the stub has handled the request (default: both in turn)',
    status: 'the HTTP status (default: 429, 500 or 503 with when=before; 500, 502 or 504 with when=after)',
    percent: 'percentage of requests that fail (default: 70)',
  },
  validate: ({ options }, { system, label }) => {
    const stubs = stubsOf(system);
    const other = options['nodes']?.split('+').find((node) => !stubs.includes(node));
    if (stubs.length === 0 || other !== undefined) {
      const missing = other === undefined ? 'stub' : `stub ${other}`;
      throw new UsageError('bad-nemesis', `${label} has no ${missing}, which --nemesis ${name} needs`, {
        remedy:
          'A stub is a dependency that is named after its host, such as api.stripe.com. Compose projects and pods have none. See docs/guides/backends.md.',
      });
    }
  },
  target: (cluster) => onNodes(cluster, { when: v.picklist(moments), status: v.number(), percent: v.number() }),

  create: (options, context) => {
    const { random } = context;
    const named = parseNodesOption(options, name, context);
    const percent = parseNumberOption(name, 'percent', options['percent'] ?? '70', 1, 100);
    const text = options['status'];
    const status = text === undefined ? null : Math.trunc(parseNumberOption(name, 'status', text, 400, 599));

    const isRefusal = status !== null && (status < 500 || status === 503) && !('when' in options);
    const cycle = new ShuffledCycle(
      allowedChoices(options, 'when', isRefusal ? (['before'] as const) : moments),
      random,
    );

    return async ({ system }) => {
      const stubs = stubsOf(system);
      const when = cycle.next();
      // Sometimes fail only one stub, because if all fail, a handler that calls several never gets
      // beyond the first.
      const nodes = named ?? random.pick([stubs, [random.pick(stubs)]]);
      return { nodes, when, status: status ?? random.pick(defaultStatuses[when]), percent };
    };
  },

  createFault: ({ nodes, when, status, percent }, cluster) => ({
    description: `${status} from ${nodes.join(' ')} ${when} it acts`,
    title: `make ${formatList(nodes)} respond with status ${status} ${when} handling a request`,
    effects: [{ kind: 'failing', nodes }],
    // Any node may need the stub, so none is expected to serve clients during this fault.
    leavesQuorum: false,
    hit: cluster.nodes,
    inject: async (fault) => {
      await Promise.all(nodes.map((node) => cluster.stubs.inject(fault, node, { status, when, percent })));
      // Whether the fault took effect is known only when `heal` has counted the failed requests.
      return { evidence: [], effective: false, observed: {} };
    },
    heal: async (fault) => {
      const counts = await Promise.all(
        nodes.map(async (node) => ({ node, ...(await cluster.stubs.heal(fault, node)) })),
      );
      const evidence = counts.map(
        ({ node, requests, errors }) =>
          `${errors} of ${plural(requests, 'request')} to ${node} got status ${status} ${when} the stub acted`,
      );
      const total = counts.reduce((sum, { errors }) => sum + errors, 0);
      return { evidence, ...counted(total), observed: { counts } };
    },
  }),
  isSwarmDefault: (system) => stubsOf(system).length > 0,
  randomOptions: (random) => ({ percent: String(random.pick([30, 70, 100])) }),
});
