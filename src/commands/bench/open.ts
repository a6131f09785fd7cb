import { Flags } from '@oclif/core'
import { BenchCommand } from '../../cli/bench/command.ts'
import { benchFlags, benchSizesOf, roundsFlag, withAll } from '../../cli/bench/flags.ts'
import { sizeFlag } from '../../cli/flags/common.ts'
import { FOLDER_STATES, type BenchResult } from '../../operations/bench/run.ts'

export default class BenchOpen extends BenchCommand {
  static override summary = 'Measure how long a partition takes to open or recover.'
  static override description = `Writes a partition into a temporary directory and opens it for writing, as a broker does \
when it starts. --state clean is a log that was closed; unclean is a log whose writer died: every \
batch is checked, indexes and producer state are rebuilt; no-indexes is the same without index files.

Only the opening counts, not the work that brings the directory into its state. After a warm-up, each \
round opens the log once, or as many times as take 200 ms. The log is in the page cache. MiB/s is the \
size of the log divided by the time, although a clean opening reads almost nothing of it. Several \
values, separated by commas, or all, take turns, round by round. With --json one combination prints \
one result, several print a list.`
  static override examples = [
    {
      description: 'A clean opening beside both kinds of recovery.',
      command: '<%= config.bin %> bench open --size 64MiB',
    },
    {
      description: 'Many segments.',
      command:
        '<%= config.bin %> bench open --state clean,unclean --size 64MiB --segment-size 1MiB',
    },
  ]
  static override flags = {
    ...benchFlags,
    size: sizeFlag({
      summary: 'Bytes of log in the partition.',
      helpGroup: 'SIZE',
      default: 256 * 1024 * 1024,
      defaultHelp: () => Promise.resolve('256MiB'),
    }),
    'segment-size': sizeFlag({
      summary: 'Largest size of a segment (segment.bytes).',
      helpGroup: 'SIZE',
      default: 1024 * 1024 * 1024,
      defaultHelp: () => Promise.resolve('1GiB'),
    }),
    state: Flags.option({
      summary: 'How the last writer left the directory.',
      options: [...FOLDER_STATES, 'all'] as const,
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
    const modes = flags.compression.flatMap((compression) =>
      withAll(flags.state, FOLDER_STATES).map((state) => ({
        bench: 'open' as const,
        ...sizes,
        compression,
        state,
      })),
    )
    return this.measure(modes, flags)
  }
}
