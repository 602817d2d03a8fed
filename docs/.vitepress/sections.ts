/** The site's navigation: for each section, its pages in reading order, with their labels. Paths start in `docs/`. */
export const sections: Readonly<Record<string, Readonly<Record<string, string>>>> = {
  Tutorials: {
    'tutorials/your-own-system.md': 'Test a system in containers',
    'tutorials/node-service.md': 'Test a Node.js service',
    'tutorials/check-a-history.md': 'Check a history',
    'tutorials/your-own-raft.md': 'Test your own Raft',
    'tutorials/find-the-cause.md': 'Find the cause of a failure',
  },
  Guides: {
    'guides/running.md': 'Where tests run',
    'guides/nightly.md': 'Nightly runs and CI',
    'guides/kubernetes.md': 'Kubernetes',
    'guides/simulator.md': 'Simulate, replay and shrink',
    'guides/databases.md': 'Simulated databases',
    'guides/backends.md': 'Whole backends',
    'guides/client-programs.md': 'Clients in other languages',
    'guides/api.md': 'Run tests from code',
    'guides/simulator-library.md': 'The simulator as a library',
    'guides/troubleshooting.md': 'Troubleshooting',
  },
  Concepts: {
    'concepts/verdicts.md': 'Verdicts',
    'concepts/checkers.md': 'Checkers',
    'concepts/isolation.md': 'Isolation levels',
    'concepts/glossary.md': 'Glossary',
  },
  Reference: {
    'reference/command-line.md': 'Command line',
    'reference/configuration.md': 'Configuration and results',
    'reference/system.md': "A system's fields",
    'reference/faults.md': 'Faults',
    'reference/workloads.md': 'Workloads',
    'reference/history-format.md': 'History format',
    'reference/raft-traces.md': 'Raft traces',
  },
  'Raft library': {
    'raft/library.md': 'Build on the library',
    'raft/operations.md': 'Operate a cluster',
    'raft/recipes.md': 'Recipes',
    'raft/learn.md': 'Learn Raft by breaking it',
    'raft/core.md': 'The pure core',
    'raft/model-checker.md': 'Model checker',
    'raft/from-raft-lite.md': 'Coming from raft-lite',
  },
  Evidence: {
    'evidence.md': 'What it finds and misses',
    'found.md': 'Bugs found',
    'found/kafka.md': 'Report: Kafka',
    'found/nats.md': 'Reports: NATS',
    'found/npm.md': 'Reports: npm packages',
    'found/pysyncobj.md': 'Report: PySyncObj',
    'found/raft-lite.md': 'Report: raft-lite',
    'found/sofajraft.md': 'Reports: SOFAJRaft',
    'found/vault.md': 'Report: Vault',
    'found/zookeeper.md': 'Reports: ZooKeeper',
  },
};

/** The anchor that GitHub generates for a heading. The site uses the same, so that a link works in both places. */
export function anchorOf(heading: string): string {
  return heading
    .toLowerCase()
    .replaceAll(/[^\p{L}\p{N}_\- ]/gu, '')
    .replaceAll(' ', '-');
}
