import { Flags } from '@oclif/core'
import { BenchCommand } from '../../cli/bench/command.ts'
import { benchFlags, benchSizesOf, roundsFlag, withAll } from '../../cli/bench/flags.ts'
import { sizeFlag } from '../../cli/flags/common.ts'
import { FSYNC_MODES, SOURCES, type BenchResult } from '../../operations/bench/run.ts'

export default class BenchWrite extends BenchCommand {
  static override summary = 'Measure how fast batches are appended.'
  static override description = `Appends to a partition in a temporary directory, as a leader does, with every check. \
--from records encodes (and compresses) each batch from its records; --from batches appends ready \
batches, as a broker does with those of a producer.

Each round starts a new partition: first a warm-up, which is not counted, then --size of log. The \
latency of a batch is the time from its records, or its bytes, to the end of the append, fsync \
included. With --fsync never the time excludes the final flush and close; --fsync end counts one \
flush at the end of the round, --fsync batch one after each append.

Several values, separated by commas (--fsync never,batch), or all, take turns, round by round; the \
table shows the median round of each, the slowest and the fastest. Percentiles are over all rounds. \
With --json one combination prints one result, several print a list. The temporary directory is below \
TMPDIR; --dir measures another disk and keeps the last round.`
  static override examples = [
    { description: 'The engine alone.', command: '<%= config.bin %> bench write --size 32MiB' },
    {
      description: 'What a broker does, with and without fsync.',
      command: '<%= config.bin %> bench write --from batches --fsync all --size 16MiB',
    },
    {
      description: 'All codecs, for a file to compare with later.',
      command:
        '<%= config.bin %> bench write --compression none,gzip,snappy,lz4,zstd --size 16MiB --rounds 1 --json',
    },
  ]
  static override flags = {
    ...benchFlags,
    size: sizeFlag({
      summary: 'Bytes of log that a round writes.',
      helpGroup: 'SIZE',
      default: 64 * 1024 * 1024,
      defaultHelp: () => Promise.resolve('64MiB'),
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
      summary: 'When the log is flushed to the disk.',
      options: [...FSYNC_MODES, 'all'] as const,
      multiple: true,
      multipleNonGreedy: true,
      delimiter: ',',
      default: ['never'] as (typeof FSYNC_MODES)[number][],
    })(),
  }

  override async run(): Promise<BenchResult | readonly BenchResult[]> {
    const { flags } = await this.parse(BenchWrite)
    const sizes = benchSizesOf(flags)
    const fsyncs = withAll(flags.fsync, FSYNC_MODES)
    const modes = withAll(flags.from, SOURCES).flatMap((from) =>
      flags.compression.flatMap((compression) =>
        fsyncs.map((fsync) => ({ bench: 'write' as const, ...sizes, from, compression, fsync })),
      ),
    )
    return this.measure(modes, flags)
  }
}
