/**
 * The tables by which the help pages order the commands (cli/help.ts) and their flags
 * (cli/command-page.ts).
 */

/**
 * The most common tasks, each with an example command line. The first page of the help begins with
 * them.
 */
export const JOBS: readonly (readonly [job: string, line: string])[] = [
  ['Append a record', 'append orders-0 --key ada --value paid'],
  ['Read records', 'read orders-0 --last 10'],
  ['Dump the indexes', 'dump-index orders-0'],
  ['Verify checksums', 'verify orders-0'],
  ['Truncate to an epoch', 'truncate orders-0 --to-epoch 0 --dry-run'],
  ['Measure appending', 'bench write --records 10000'],
]

/** The examples for a running cluster, which follow {@link JOBS}. */
export const CLUSTER_JOBS: typeof JOBS = [
  ['Read a topic', 'read --bootstrap-server HOST:PORT --topic orders'],
  ['Keep a backup', 'mirror backup --bootstrap-server HOST:PORT --keep 30d'],
  ['Restore it', 'restore backup --bootstrap-server HOST:PORT'],
]

/**
 * The commands, grouped by purpose as the first page of the help lists them. `bench` and
 * `completion` stand for their subcommands.
 */
export const COMMAND_GROUPS: readonly (readonly [title: string, ids: readonly string[]])[] = [
  [
    'LOOK',
    [
      'info',
      'topics',
      'groups',
      'metadata',
      'offsets',
      'segments',
      'stats',
      'dump',
      'dump-index',
      'epochs',
      'producers',
      'transactions',
      'partition-of',
    ],
  ],
  ['READ', ['read', 'export']],
  ['CHECK', ['verify', 'diff', 'report']],
  ['REPAIR', ['recover', 'reindex', 'truncate', 'erase', 'restore']],
  ['WRITE', ['append', 'import', 'copy', 'redact', 'compact', 'retain', 'adopt', 'mirror']],
  ['SERVE', ['serve', 'stream', 'assign']],
  ['MEASURE', ['bench']],
  ['SHELL', ['help', 'version', 'completion']],
]

/**
 * The allowed values of a flag's `helpGroup`, in the order in which a help page shows the groups.
 * The everyday flags (cli/flags/everyday.ts) and the flags without a group come before all of them.
 */
export const FLAG_GROUPS = [
  'TOPIC', // which topic and partition of a log directory or a cluster
  'FILTER', // which records, by what is in them
  'RANGE', // which records or batches
  'RESET', // which offsets of a group move, and where to
  'FORMAT', // how records and results are written as text
  'TABLE', // how CSV and TSV are read
  'SCHEMA', // how keys and values are encoded
  'BATCHES', // how records become batches
  'PRODUCER', // who writes the records, in which transaction
  'SIZE', // how large what a benchmark writes is
  'MEASUREMENT', // how often a benchmark measures, and where
  'SETTINGS', // settings of topics and brokers, the clock
  'SECURITY', // who may connect, and how
  'TEST CLUSTER', // several brokers in one process
  'CLUSTER', // a topic of a running cluster instead of a directory
  'REMOTE STORAGE', // buckets and tiered storage
  'SAFETY', // what is tried first, what is kept
  'GLOBAL',
] as const
