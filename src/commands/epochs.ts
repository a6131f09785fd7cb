import { PartitionsCommand } from '../cli/base/partitions-command.ts'
import { type EpochRange, inspectEpochs } from '../operations/summary/epochs.ts'
import { epochsText } from '../render/summary/epochs.ts'
import type { RowError, RowName } from '../operations/summary/row-names.ts'
import { namesText } from '../kafka/internal-topics/placement/notes.ts'

type Result = readonly EpochRange[]

interface NamedEpochs extends RowName {
  readonly epochs: Result
}

export default class Epochs extends PartitionsCommand<Result, NamedEpochs> {
  static override summary = 'List leader epochs and the offsets that each of them wrote.'
  static override description = `Lists the entries of leader-epoch-checkpoint. An epoch ends at the first offset of \
the next one, as in a response to OffsetsForLeaderEpoch, and the latest epoch ends with the log. Like a broker, the \
command ignores entries for offsets outside the log. Without that file, it lists the epochs of the batches. It is \
read-only.`
  static override examples = [
    {
      description: 'List the epochs of a partition.',
      command: '<%= config.bin %> epochs data/payments-0',
    },
    {
      description: 'List the epochs of a whole log directory as JSON.',
      command: '<%= config.bin %> epochs data --json',
    },
  ]

  override async run(): Promise<Result | readonly (NamedEpochs | RowError)[]> {
    const { argv, flags } = await this.parse(Epochs)
    const source = await this.open(argv, flags)
    const lacking: string[] = []
    const outcomes = await this.outcomes(source, {
      inspect: inspectEpochs,
      onFound: ({ isFromBatches, result }, { label }) => {
        if (isFromBatches && result.length > 0) lacking.push(label)
      },
    })
    if (lacking.length > 0) {
      this.note(
        `there is no leader-epoch-checkpoint for ${namesText(lacking)}, so these are the epochs of the batches`,
      )
    }
    this.printEach(outcomes, (epochs) => epochsText(epochs, this.color))
    return this.resultOf(source, outcomes, (name, epochs) => ({ ...name, epochs }))
  }
}
