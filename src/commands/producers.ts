import { PartitionsCommand } from '../cli/base/partitions-command.ts'
import { inspectLog, partitionsOf } from '../operations/locate/partition-log.ts'
import { producersOf, type ProducerRow } from '../operations/summary/producers.ts'
import { producersOverview } from '../render/summary/root.ts'
import { producersText } from '../render/summary/producers.ts'
import { namesList } from '../operations/read/record-source.ts'
import type { PartitionError } from '../operations/error-json.ts'

type Result = readonly ProducerRow[]

interface NamedProducers {
  readonly partition: string
  readonly producers: Result
}

export default class Producers extends PartitionsCommand<Result, NamedProducers> {
  static override summary = 'List idempotent and transactional producers.'
  static override description = `Loads the newest readable producer snapshot and replays the log after it, as a broker \
does when it starts; without a snapshot the whole log is read. A broker forgets a producer that \
has written nothing for a day (producer.id.expiration.ms); here all of them are listed. The \
command is read-only.

A log directory, or several paths, have a line for each partition with producers.

In JSON, -1 means absent: no sequence, no open transaction. A partition directory prints a list of \
producers; a log directory or several paths print [{partition, producers}].`
  static override examples = [
    {
      description: 'The producers of a partition.',
      command: '<%= config.bin %> producers data/payments-0',
    },
    {
      description: 'The same as JSON.',
      command: '<%= config.bin %> producers data/payments-0 --json',
    },
  ]

  override async run(): Promise<Result | readonly (NamedProducers | PartitionError)[]> {
    const { argv } = await this.parse(Producers)
    const paths = argv as string[]
    const outcomes = await this.outcomes(paths, partitionsOf, (partition) =>
      inspectLog(partition, producersOf),
    )
    const { width, color } = this
    const found = outcomes.filter((outcome) => 'result' in outcome)
    const [only] = found
    if (namesList(paths)) this.print(producersOverview(found, { width, color }))
    else if (only !== undefined) this.print(producersText(only.result, color))
    return this.resultOf(paths, outcomes, (partition, producers) => ({ partition, producers }))
  }
}
