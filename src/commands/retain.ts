import { PartitionRepairCommand } from '../cli/base/repair-command.ts'
import { cutFlags } from '../cli/flags/repair.ts'
import {
  refuseTieredRetention,
  retainPartition,
  type RetentionPass,
  retentionSettings,
} from '../operations/repair/retain.ts'

export default class Retain extends PartitionRepairCommand<RetentionPass> {
  static override summary = 'Remove the segments that exceed the retention limits.'
  static override description = `Runs retention once, as a broker does. It removes whole segments from the start of the \
log: those below the log start, those without which the log still has retention.bytes, and those whose \
newest record is older than retention.ms. Nothing at or above the high watermark is removed. With \
cleanup.policy=compact only segments below the log start are removed.

The limits are those that the metadata log of the log directory has for the topic; --config goes before them. \
At least one of cleanup.policy, retention.ms and retention.bytes must be known. A limit that is not known does \
not apply: Kafka's default of seven days would delete data that nobody meant to delete.

What is removed is kept in a directory kafkats-cut-TIME inside the partition directory, so no disk space is \
freed until that directory is deleted; with --no-backup it is freed at once. In a log directory the new log \
start is written to log-start-offset-checkpoint.`
  static override examples = [
    {
      description: 'What would be removed to keep 100 KB of log.',
      command: '<%= config.bin %> retain data/orders-0 --config retention.bytes=100000 --dry-run',
    },
    {
      description: 'Remove what is older than a day, by a given clock.',
      command:
        '<%= config.bin %> retain data/orders-0 --config retention.ms=86400000 --now 2026-01-02T00:04:00Z',
    },
  ]
  static override flags = cutFlags

  override async run(): Promise<RetentionPass> {
    const { args, flags } = await this.parse(Retain)
    return this.repairOne(args.dir, flags, {
      refuse: refuseTieredRetention,
      settings: retentionSettings,
      repair: retainPartition,
    })
  }
}
