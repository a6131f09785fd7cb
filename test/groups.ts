/** The groups of the tests that need no Java. Each has a script in package.json, which passes its name to Vitest as the mode. */

const EVERY_FILE = '**/*.test.ts'

/** A file belongs here if it needs seconds by its nature. Try to make a test cheap before you add it. */
const LONG_TESTS = [
  // Campaigns: a fault at every operation, random inputs, or every command on every kind of damage.
  '**/*.crash.test.ts',
  '**/*.property.test.ts',
  'commands/all/{every-consent,every-damage,every-source,every-writer,hostile-dirs}.test.ts',
  'commands/damage/side-files.test.ts',
  'commands/histories/{backups,clusters,healthy-logs,small-logs}.test.ts',
  'commands/all/changing-log.test.ts',
  'commands/damage/{unreadable-nearby-files,wrong-checksums}.test.ts',
  'commands/writers/failed-syncs.test.ts',
  'library-damage.test.ts',
  'formats/encode/inputs.test.ts',
  'operations/library.test.ts',
  'open-log/record-log.model.test.ts',
  'sources/locate/metadata/metadata-choice.test.ts',
  'sources/losses/segment-losses.test.ts',
  'sources/outcomes/transaction-outcomes.test.ts',
  'sources/start-checks/metadata-log.test.ts',
  'read/every-byte.test.ts',
  'read/moved-batches.test.ts',
  'operations/verify/{chunks,workers}.test.ts',
  'server/network/serve-raw.test.ts',
  // Limits and fairness, which show only with thousands of items or many megabytes.
  'cli/heap.test.ts',
  'server/cluster-broker/{forwarding,publication,turns}.test.ts',
  'commands/all/large-value-memory.test.ts',
  'commands/import/memory.test.ts',
  'sources/scan/work.test.ts',
  'render/large-values.test.ts',
  'server/{limit-settings,limits,uncounted-memory}.test.ts',
  'server/groups/{group-requests,heartbeat-steps,limits,offset-steps,reloading,topic-patterns}.test.ts',
  'server/network/{listener,long-answers}.test.ts',
  'server/replicas/background-scans.test.ts',
  'server/start/large-log-dir.test.ts',
  'storage/flush/log-flusher.test.ts',
  'storage/producers/expired-in-replay.test.ts',
  'storage/segments/stepwise-decompression.test.ts',
  'storage/transfer/transfer.test.ts',
  'sources/objects/archive-memory.test.ts',
  'open-log/{long-running,read-pins}.test.ts',
  'read/transactions/many-transactions.test.ts',
  // Each case starts workers, for the work itself or for the AWS SDK.
  'operations/repair/{plans-ahead,whole-disk}.test.ts',
  'sources/objects/s3-{settings,store}.test.ts',
  'read/pieces/endings.test.ts',
  'sources/tiered/{damage,requests,serve,truth.golden}.test.ts',
  // It compiles the declarations of the whole library.
  'compatibility/reports.test.ts',
  // Benchmarks and other programs, which start many processes.
  'benchmarks/*.test.ts',
  'cli/{bundle,stored-code}.test.ts',
  'commands/bench/{bench,stream}.test.ts',
  'demo.test.ts',
  'jest/jest.test.ts',
  'support/kafka/guard.test.ts',
]

/**
 * A file belongs to the first group that matches it, and the last group matches every file.
 * The files in `!(…)` are left to `npm test`, so that it also tries the main commands and the broker.
 */
const GROUPS: Readonly<Record<string, readonly string[]>> = {
  long: LONG_TESTS,
  commands: [
    '{cli,compatibility,docs}/**/*.test.ts',
    'commands/!(dump-index.test).test.ts',
    'commands/*/!(append.test|write.test|read.test|truncate.test|verify.test).test.ts',
  ],
  server: ['{kafka/client,mirror,server/*}/**/*.test.ts', 'server/!(broker.test).test.ts'],
  quick: [EVERY_FILE],
}

/** The patterns that select the files of a group. Any other mode selects all files. */
export function filesOf(mode: string): { include: string[]; exclude: string[] } {
  const earlier = Object.values(GROUPS).slice(0, Math.max(0, Object.keys(GROUPS).indexOf(mode)))
  const fromRoot = (pattern: string): string => `test/${pattern}`
  return {
    include: (GROUPS[mode] ?? [EVERY_FILE]).map(fromRoot),
    exclude: earlier.flat().map(fromRoot),
  }
}
