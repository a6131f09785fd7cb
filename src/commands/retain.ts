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
  static override description = `Runs retention once, as a broker does. It removes whole segments from the start of \
the log if they lie below the log start offset, exceed retention.bytes, or have no record newer than retention.ms. \
Nothing at or above the high watermark is removed. With cleanup.policy=compact, only segments below the log start \
offset are removed.

The limits come from the topic's configs in the metadata log, and --config overrides them. At least one of \
cleanup.policy, retention.ms and retention.bytes must be known. Kafka's default of seven days is not assumed, \
because it could delete data that you meant to keep. Without a cleanup.policy, the command spares the topics in \
cleaner-offset-checkpoint and the internal topics of Kafka, Connect, Streams and the schema registry; \
--config cleanup.policy=delete overrides that.

The removed segments are backed up in kafkats-cut-TIME inside the partition directory. No disk space is freed until \
you delete that backup, unless you give --no-backup. In a log directory, the command updates \
log-start-offset-checkpoint.`
  static override examples = [
    {
      description: 'Show what would be removed to keep 100 KB of the log.',
      command: '<%= config.bin %> retain data/orders-0 --config retention.bytes=100000 --dry-run',
    },
    {
      description: 'Remove what is more than a day older than the given time.',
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
