import { UsageError } from '../../base/errors.ts';
import { fitsPlatform, formatNemesis } from '../../nemesis/spec.ts';
import { suggestBackend } from '../../system/backends.ts';
import type { SystemDefinition } from '../../system/definition.ts';
import { isKubernetesPods } from '../../system/image.ts';
import type { RunSpec } from './run-spec.ts';

/** Throws a UsageError unless `--kubernetes`, or its absence, suits the system and the nemeses. */
export function validateKubernetes(spec: RunSpec, system: SystemDefinition): void {
  const { backend, kubernetes, nemeses } = spec;
  const { name, image } = system;

  if (backend === 'sim' && kubernetes !== undefined) {
    throw new UsageError('wrong-backend', 'simulated runs use --kubernetes only with `nightly --shards`', {
      remedy: 'Omit it, or use `raft-chaos nightly` with --shards and --runner-image.',
    });
  }
  if (backend === 'docker' && isKubernetesPods(image) && !kubernetes?.endsWith(`/${image.kubernetes}`)) {
    throw new UsageError('bad-option', `the system ${name} runs in the Kubernetes namespace ${image.kubernetes}`, {
      remedy: `Pass --kubernetes CONTEXT/${image.kubernetes}; the current context is never used.${suggestBackend('sim', system)}`,
    });
  }
  if (kubernetes !== undefined && !isKubernetesPods(image) && spec.system.module !== null) {
    throw new UsageError('bad-option', `--kubernetes deploys only the built-in nodes, not ${name}`, {
      remedy: "Deploy it yourself, and name its pods: image: { kubernetes: 'NAMESPACE', pods: [...] }.",
    });
  }

  const unfit = nemeses.find((nemesis) => !fitsPlatform(nemesis, kubernetes !== undefined));
  if (unfit === undefined) {
    return;
  }
  const problem = kubernetes === undefined ? 'requires --kubernetes' : 'cannot be injected on Kubernetes';
  throw new UsageError('bad-nemesis', `nemesis ${formatNemesis(unfit)} ${problem}`, {
    remedy: 'Choose other faults with --nemesis.',
  });
}
