import { Args } from '@oclif/core'
import { EXIT } from '../cli/base/base-command.ts'
import { ReadingCommand } from '../cli/base/reading-command.ts'
import { topicFlags } from '../cli/flags/topic.ts'
import { withOperationProgress } from '../cli/progress.ts'
import type { PartitionDiff, ReplicaDiff } from '../operations/summary/replica-diff.ts'
import { diffOf } from '../operations/summary/replica-pairs.ts'
import { diffText, rootDiffText } from '../render/summary/diff.ts'
import type { PartitionError } from '../operations/error-json.ts'

type DiffResult = ReplicaDiff | readonly (PartitionDiff | PartitionError)[]

export default class Diff extends ReadingCommand<DiffResult> {
  static override summary = 'Compare two replicas of a partition, or two log directories.'
  static override description = `Compares the batches of two partition directories byte for byte, including their \
leader epochs. Segment boundaries do not matter, and offsets below the log start offset are ignored.

The last common offset is the last one up to which both replicas agree. Damage is listed and skipped, and what the \
other replica holds at those offsets counts as its own. The exit status is 4 if the replicas differ, and 3 if one \
of them is damaged.

Given two log directories, the command compares the partitions that have the same name and prints a line for each \
that differs. With --json each item has "partition", and has "onlyIn" instead of a result if one directory lacks \
the partition. The command is read-only.`
  static override examples = [
    {
      description: 'Compare a partition with its backup.',
      command: '<%= config.bin %> diff data/orders-0 backup/orders-0',
    },
    {
      description: 'Compare all partitions of a broker with their backups.',
      command: '<%= config.bin %> diff data backup',
    },
    {
      description: 'Print the same as JSON.',
      command: '<%= config.bin %> diff data/orders-0 backup/orders-0 --json',
    },
  ]
  static override enableJsonFlag = true
  static override args = {
    a: Args.string({
      description: 'A partition directory, or a log directory.',
      required: true,
      ignoreStdin: true,
    }),
    b: Args.string({
      description: 'Another replica of it, or another log directory.',
      required: true,
      ignoreStdin: true,
    }),
  }
  static override flags = topicFlags

  override async run(): Promise<DiffResult> {
    const { argv, flags } = await this.parse(Diff)
    const source = await this.open(argv, flags)
    const found = await withOperationProgress('Comparing', (progress) => diffOf(source, progress))
    const all = 'partitions' in found ? found.partitions : [found]
    if (all.some((each) => 'damage' in each && each.damage.length > 0))
      this.setExitStatus(EXIT.corrupt)
    else if (all.some((each) => !('same' in each) || !each.same)) this.setExitStatus(EXIT.different)
    if (!('partitions' in found)) {
      this.print(diffText(found))
      return found
    }
    const failed = found.failures.map(({ partition, error }) =>
      this.partitionError(partition, error),
    )
    const { width, color } = this
    this.print(rootDiffText(found.partitions, { width, color }))
    return [...found.partitions, ...failed]
  }
}
