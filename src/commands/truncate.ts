import { Flags } from '@oclif/core'
import { offsetFlag } from '../cli/flags/common.ts'
import { PartitionRepairCommand } from '../cli/base/repair-command.ts'
import { cutFlags } from '../cli/flags/repair.ts'
import { InvalidArgumentError } from '../base/errors.ts'
import type { RepairResult } from '../operations/repair/result.ts'
import { repairTarget } from '../operations/repair/target.ts'
import { findLeaderCopy, truncateToMatch } from '../operations/truncate/to-match.ts'
import type { PartitionPath } from '../sources/locate/resolve-path.ts'
import { truncatePartition, type TruncateGoal } from '../operations/truncate/run.ts'

export default class Truncate extends PartitionRepairCommand<RepairResult> {
  static override summary = 'Remove the end of a partition, or raise its start offset.'
  static override description = `--to-offset N removes everything from offset N on, including the whole batch that \
contains N. --to-epoch E keeps everything up to the end of leader epoch E in this log. --before-offset N raises the \
log start offset to N, as kafka-delete-records.sh does.

--to-match LEADER does what a follower does after a failover: it compares the leader epochs of both logs, and removes \
what the leader does not have. LEADER is only read, so its broker may be running. If LEADER has an older leader \
epoch than DIR, or is only behind it in the same epoch, the truncation needs --accept-loss.

In a log directory, --before-offset only updates log-start-offset-checkpoint, and retention removes the segments \
later. A partition outside a log directory has no such checkpoint, so whole segments below N are removed, and the \
log starts with the segment that contains N.

Everything that is removed is backed up in kafkats-cut-TIME inside the partition directory, and "kafkats restore" \
puts it back. A partition that was not shut down cleanly is recovered first. Groups that are left beyond the log \
end and transactions that are left open are named, with the commands that mend them. After --to-match, the leader's \
markers end the transactions.`
  static override examples = [
    {
      description: 'Show what would be removed from offset 300 on.',
      command: '<%= config.bin %> truncate data/payments-0 --to-offset 300 --dry-run',
    },
    {
      description: 'Truncate to the end of leader epoch 2.',
      command: '<%= config.bin %> truncate data/payments-0 --to-epoch 2',
    },
    {
      description: 'Remove what another replica does not have.',
      command: '<%= config.bin %> truncate data/orders-0 --to-match backup/orders-0',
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
    'to-match': Flags.string({
      summary: 'Remove what has diverged from the log of LEADER.',
      description: 'A partition directory or a log directory, on the disk or in an archive.',
      helpValue: 'LEADER',
    }),
    'before-offset': offsetFlag({ summary: 'Remove everything below offset N.' }),
    ...cutFlags,
  }

  override async run(): Promise<RepairResult> {
    const { args, flags } = await this.parse(Truncate)
    const goal = goalOf(flags)
    if (goal.kind !== 'leader') {
      return this.repairOne(args.dir, flags, {
        repair: (target, options) => truncatePartition(target, goal, options),
      })
    }
    const leader = await this.#leaderOf(repairTarget(args.dir), goal.path)
    return this.repairOne(args.dir, flags, {
      repair: (follower, options) => truncateToMatch({ follower, leader }, options),
    })
  }

  async #leaderOf(follower: PartitionPath, path: string): Promise<PartitionPath> {
    const { topic, partition } = follower
    const choice = partition < 0 ? {} : { topic, partition }
    const source = await this.open([path], choice, { skipsDamage: false, byNameOnly: () => true })
    return findLeaderCopy(follower, source)
  }
}

type Goal = TruncateGoal | { readonly kind: 'leader'; readonly path: string }

function goalOf(flags: {
  readonly 'to-offset'?: bigint | undefined
  readonly 'to-epoch'?: number | undefined
  readonly 'to-match'?: string | undefined
  readonly 'before-offset'?: bigint | undefined
}): Goal {
  const { 'to-offset': to, 'to-epoch': epoch, 'to-match': path, 'before-offset': before } = flags
  const goals: Goal[] = []
  if (to !== undefined) goals.push({ kind: 'to-offset', offset: to })
  if (epoch !== undefined) goals.push({ kind: 'to-epoch', epoch })
  if (path !== undefined) goals.push({ kind: 'leader', path })
  if (before !== undefined) goals.push({ kind: 'before-offset', offset: before })
  const [goal] = goals
  if (goal === undefined || goals.length > 1) {
    throw new InvalidArgumentError(
      'give one of --to-offset N, --to-epoch E, --to-match LEADER and --before-offset N',
    )
  }
  return goal
}
