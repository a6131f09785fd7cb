import { Flags } from '@oclif/core'
import { BaseCommand } from '../../cli/base/base-command.ts'
import {
  benchFlags,
  benchSizesOf,
  benchWatch,
  codecsOf,
  roundsFlag,
  withAll,
} from '../../cli/bench/flags.ts'
import { renderStreamBenches } from '../../render/bench/stream-table.ts'
import { oneOrAll } from '../../operations/bench/run.ts'
import {
  availableMethods,
  runStreamBenches,
  STREAM_METHODS,
  STREAM_READERS,
  STREAM_SOCKETS,
  type StreamBenchResult,
} from '../../operations/bench/stream.ts'

export default class BenchStream extends BaseCommand<
  StreamBenchResult | readonly StreamBenchResult[]
> {
  static override summary = 'Measure how fast a log is sent to a socket.'
  static override description = `Writes a partition into a temporary directory and sends it from the page cache over \
loopback to a reader process, which drops or copies the bytes. The methods sendfile and copy are those of "stream". \
For comparison, pipe is Node's createReadStream().pipe().

The methods run alternately. The table shows the median round of each and the sender's CPU time per GiB. It also \
shows the longest event-loop delay while 8 more readers are connected but read nothing.`
  static override examples = [
    { description: 'Compare all methods.', command: '<%= config.bin %> bench stream --size 64MiB' },
    {
      description: 'Send to a unix socket whose reader copies the bytes.',
      command: '<%= config.bin %> bench stream --to unix --reader copy --size 64MiB --json',
    },
  ]
  static override enableJsonFlag = true
  static override flags = {
    ...benchFlags,
    method: Flags.option({
      summary: 'Send with this method, or compare several, separated by commas.',
      options: [...STREAM_METHODS, 'all'] as const,
      multiple: true,
      multipleNonGreedy: true,
      delimiter: ',',
      default: ['all'] as 'all'[],
    })(),
    to: Flags.option({
      summary: 'Use this kind of socket.',
      options: STREAM_SOCKETS,
      default: 'tcp' as const,
    })(),
    reader: Flags.option({
      summary: 'Choose whether the reader drops or copies the bytes.',
      options: STREAM_READERS,
      default: 'discard' as const,
    })(),
    rounds: roundsFlag,
  }

  override async run(): Promise<StreamBenchResult | readonly StreamBenchResult[]> {
    const { flags } = await this.parse(BenchStream)
    const { dir, rounds, to, reader } = flags
    const methods = withAll(flags.method, await availableMethods())
    const modes = codecsOf(flags).flatMap((compression) =>
      methods.map((method) => ({ ...benchSizesOf(flags), compression, method, to, reader })),
    )
    const results = await runStreamBenches(modes, { dir, rounds, watch: benchWatch })
    this.print(renderStreamBenches(results, { width: this.tableWidth, color: this.color }))
    return oneOrAll(results)
  }
}
