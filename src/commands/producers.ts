import { PartitionsCommand } from '../cli/base/partitions-command.ts'
import { inspectToEnd } from '../operations/summary/inspect.ts'
import { producersOf, type ProducerRow } from '../operations/summary/producers.ts'
import { producersOverview } from '../render/summary/partition-overviews.ts'
import { producersText } from '../render/summary/producers.ts'
import { labelled, type RowError, type RowName } from '../operations/summary/row-names.ts'

type Result = readonly ProducerRow[]

interface NamedProducers extends RowName {
  readonly producers: Result
}

export default class Producers extends PartitionsCommand<Result, NamedProducers> {
  static override summary = 'List idempotent and transactional producers.'
  static override description = `Loads the newest readable producer snapshot and replays the log after it, as a \
broker does at startup. Without a snapshot it reads the whole log. A broker forgets a producer after \
producer.id.expiration.ms, but this command lists all of them. It is read-only.

For a log directory or several paths, it prints a line for each partition that has producers. With --json, -1 \
means that there is no sequence or no open transaction.`
  static override examples = [
    {
      description: 'List the producers of a partition.',
      command: '<%= config.bin %> producers data/payments-0',
    },
    {
      description: 'Print the same as JSON.',
      command: '<%= config.bin %> producers data/payments-0 --json',
    },
  ]

  protected override readonly joinsFiles = true

  override async run(): Promise<Result | readonly (NamedProducers | RowError)[]> {
    const { argv, flags } = await this.parse(Producers)
    const source = await this.open(argv, flags)
    const outcomes = await this.outcomes(source, {
      inspect: (partition) => inspectToEnd(partition, producersOf),
    })
    const { tableWidth: width, color } = this
    const found = labelled(outcomes).filter((outcome) => 'result' in outcome)
    const [only] = found
    if (source.isList) this.print(producersOverview(found, { width, color }))
    else if (only !== undefined) this.print(producersText(only.result, color, width))
    return this.resultOf(source, outcomes, (name, producers) => ({ ...name, producers }))
  }
}
