import { Flags } from '@oclif/core'
import { BenchCommand } from '../../cli/bench/bench-command.ts'
import { benchFlags, benchSizesOf, codecsOf, roundsFlag, withAll } from '../../cli/bench/flags.ts'
import { sizeFlag } from '../../cli/flags/common.ts'
import { DIR_STATES, type BenchResult } from '../../operations/bench/run.ts'

export default class BenchOpen extends BenchCommand {
  static override summary = 'Measure how long a partition takes to open or recover.'
  static override description = `Writes a partition into a temporary directory and opens it for writing, as a broker \
does at startup. With --state clean the log was shut down cleanly. With unclean its writer died, so every batch is \
checked and the indexes and producer state are rebuilt. With no-indexes the index files are missing too.

Only the opening is timed, and the log is in the page cache. After a warm-up, each round opens the log repeatedly \
for at least 200 ms. MiB/s is the size of the log divided by the time, although a clean opening reads almost none \
of it. If you give several states, separated by commas, or all, they run alternately.`
  static override examples = [
    {
      description: 'Compare a clean opening with both kinds of recovery.',
      command: '<%= config.bin %> bench open --size 64MiB',
    },
    {
      description: 'Open a partition that has many segments.',
      command:
        '<%= config.bin %> bench open --state clean,unclean --size 64MiB --segment-size 1MiB',
    },
  ]
  static override flags = {
    ...benchFlags,
    size: sizeFlag({
      summary: 'Write a partition of this size.',
      helpGroup: 'SIZE',
      default: 256 * 1024 * 1024,
      defaultHelp: () => Promise.resolve('256MiB'),
    }),
    'segment-size': sizeFlag({
      summary: 'Roll segments at this size (segment.bytes).',
      helpGroup: 'SIZE',
      default: 1024 * 1024 * 1024,
      defaultHelp: () => Promise.resolve('1GiB'),
    }),
    state: Flags.option({
      summary: 'Open the partition in this state.',
      options: [...DIR_STATES, 'all'] as const,
      multiple: true,
      multipleNonGreedy: true,
      delimiter: ',',
      default: ['all'] as 'all'[],
    })(),
    rounds: roundsFlag,
  }

  override async run(): Promise<BenchResult | readonly BenchResult[]> {
    const { flags } = await this.parse(BenchOpen)
    const sizes = { ...benchSizesOf(flags), segmentSize: flags['segment-size'] }
    const modes = codecsOf(flags).flatMap((compression) =>
      withAll(flags.state, DIR_STATES).map((state) => ({
        bench: 'open' as const,
        ...sizes,
        compression,
        state,
      })),
    )
    return this.measure(modes, flags)
  }
}
