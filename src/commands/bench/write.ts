import { Flags } from '@oclif/core'
import { BenchCommand } from '../../cli/bench/command.ts'
import { benchFlags, benchSizesOf, codecsOf, roundsFlag, withAll } from '../../cli/bench/flags.ts'
import { sizeFlag } from '../../cli/flags/common.ts'
import { FSYNC_MODES, SOURCES, type BenchResult } from '../../operations/bench/run.ts'

export default class BenchWrite extends BenchCommand {
  static override summary = 'Measure how fast batches are appended.'
  static override description = `Appends to a partition in a temporary directory, with all the checks of a leader. \
--from records encodes and compresses each batch from its records. --from batches appends encoded batches, as a \
broker does with those of a producer. No network is involved.

With --fsync never, the result is that of the engine and the page cache; to measure a disk, give --fsync batch or \
end. In a table, the rates are those of the median round, and a bar compares each with the fastest row. If the \
rounds of two rows overlap, their difference may be noise.

Each round starts a new partition, warms up, and then writes --size bytes. The latency of a batch includes encoding \
it and any fsync. --fsync never leaves the final flush out of the time, end counts one flush per round, and batch \
counts one per append. Sizes and MiB/s count the bytes of the log, after compression.

If you give several values, separated by commas, or all, they run alternately. The table shows the median, slowest \
and fastest round of each, and percentiles cover all rounds. --json prints one result for one combination, and a \
list for several. The partition is written below TMPDIR; --dir measures another disk and keeps the last round's \
files.`
  static override examples = [
    {
      description: 'Measure the engine alone.',
      command: '<%= config.bin %> bench write --size 32MiB',
    },
    {
      description: 'Append as a broker does, with and without fsync.',
      command: '<%= config.bin %> bench write --from batches --fsync all --size 16MiB',
    },
    {
      description: 'Measure all codecs, and save the result for a later comparison.',
      command: '<%= config.bin %> bench write --compression all --records 10000 --rounds 1 --json',
    },
  ]
  static override flags = {
    ...benchFlags,
    size: sizeFlag({
      summary: 'Write this many bytes in each round.',
      helpGroup: 'SIZE',
      default: 64 * 1024 * 1024,
      defaultHelp: () => Promise.resolve('64MiB'),
    }),
    records: Flags.integer({
      summary: 'Write N records in each round, in place of --size.',
      helpValue: 'N',
      helpGroup: 'SIZE',
      min: 1,
      exclusive: ['size'],
    }),
    rounds: roundsFlag,
    from: Flags.option({
      summary: 'What is appended.',
      options: [...SOURCES, 'all'] as const,
      multiple: true,
      multipleNonGreedy: true,
      delimiter: ',',
      default: ['records'] as (typeof SOURCES)[number][],
    })(),
    fsync: Flags.option({
      summary: 'Choose when the log is flushed to the disk.',
      options: [...FSYNC_MODES, 'all'] as const,
      multiple: true,
      multipleNonGreedy: true,
      delimiter: ',',
      default: ['never'] as (typeof FSYNC_MODES)[number][],
    })(),
  }

  override async run(): Promise<BenchResult | readonly BenchResult[]> {
    const { flags } = await this.parse(BenchWrite)
    const { records } = flags
    const sizes = {
      ...benchSizesOf(flags),
      ...(records !== undefined && { records, size: records * Math.max(1, flags['record-size']) }),
    }
    const fsyncs = withAll(flags.fsync, FSYNC_MODES)
    const modes = withAll(flags.from, SOURCES).flatMap((from) =>
      codecsOf(flags).flatMap((compression) =>
        fsyncs.map((fsync) => ({ bench: 'write' as const, ...sizes, from, compression, fsync })),
      ),
    )
    return this.measure(modes, flags)
  }
}
