import { Flags } from '@oclif/core'
import { offsetFlag } from '../cli/flags/common.ts'
import { PartitionRepairCommand } from '../cli/base/repair-command.ts'
import { cutFlags } from '../cli/flags/repair.ts'
import { InvalidArgumentError } from '../errors.ts'
import type { RepairResult } from '../operations/repair/result.ts'
import { truncatePartition, type TruncateGoal } from '../operations/repair/truncate.ts'

export default class Truncate extends PartitionRepairCommand<RepairResult> {
  static override summary = 'Cut the end of a partition, or move its start.'
  static override description = `--to-offset N removes everything from offset N on, as Kafka's truncateTo does: a batch \
that contains N is removed as a whole. --to-epoch E keeps everything up to the end of leader epoch E, \
as a follower does with the answer of its leader, and removes later records. --before-offset N makes \
the log start at N, as kafka-delete-records does.

In the log directory of a broker, --before-offset only writes the new start to \
log-start-offset-checkpoint; retention removes the segments below it later. A directory outside of a log directory \
has no such checkpoint: whole segments below N are removed, and the log starts with the segment that \
contains N.

What is removed is kept in a directory kafkats-cut-TIME inside the partition directory, with a \
manifest.json that records the origin of each byte. A directory that was not closed is recovered first, \
as a broker would do.`
  static override examples = [
    {
      description: 'What would be removed from offset 300 on.',
      command: '<%= config.bin %> truncate data/payments-0 --to-offset 300 --dry-run',
    },
    {
      description: 'Cut back to the end of leader epoch 2.',
      command: '<%= config.bin %> truncate data/payments-0 --to-epoch 2',
    },
    {
      description: 'Remove the oldest segments, with the result as JSON.',
      command: '<%= config.bin %> truncate data/orders-0 --before-offset 1000 --json',
    },
  ]
  static override flags = {
    'to-offset': offsetFlag({ summary: 'Remove everything from offset N on.' }),
    'to-epoch': Flags.integer({
      summary: 'Remove what was written after leader epoch E.',
      helpValue: 'E',
      min: 0,
    }),
    'before-offset': offsetFlag({ summary: 'Remove everything below offset N.' }),
    ...cutFlags,
  }

  override async run(): Promise<RepairResult> {
    const { args, flags } = await this.parse(Truncate)
    const goal = goalOf(flags)
    return this.repairOne(args.dir, flags, {
      repair: (target, options) => truncatePartition(target, goal, options),
    })
  }
}

function goalOf(flags: {
  readonly 'to-offset'?: bigint | undefined
  readonly 'to-epoch'?: number | undefined
  readonly 'before-offset'?: bigint | undefined
}): TruncateGoal {
  const { 'to-offset': to, 'to-epoch': epoch, 'before-offset': before } = flags
  const goals: TruncateGoal[] = []
  if (to !== undefined) goals.push({ kind: 'to-offset', offset: to })
  if (epoch !== undefined) goals.push({ kind: 'to-epoch', epoch })
  if (before !== undefined) goals.push({ kind: 'before-offset', offset: before })
  const [goal] = goals
  if (goal === undefined || goals.length > 1) {
    throw new InvalidArgumentError('give one of --to-offset N, --to-epoch E and --before-offset N')
  }
  return goal
}
