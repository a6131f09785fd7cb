import { PartitionRepairCommand } from '../cli/base/repair-command.ts'
import { cutFlags } from '../cli/flags/repair.ts'
import {
  type CompactionPass,
  compactionSettings,
  compactPartition,
  refuseUncompactable,
} from '../operations/compact/run.ts'
import { compactionText } from '../render/repair/compaction.ts'

export default class Compact extends PartitionRepairCommand<CompactionPass> {
  static override summary = 'Run the log cleaner once, keeping the latest record of each key.'
  static override description = `Compacts the log from where the last pass ended. The pass stops at the last stable \
offset, the active segment, or the first segment younger than min.compaction.lag.ms, whichever comes first. It \
removes records whose key has a later record, records without a key, and aborted transactions. Tombstones and \
transaction markers are removed once delete.retention.ms has passed since a pass first saw them. Offsets never \
change.

The topic must have cleanup.policy=compact in the metadata log or in --config, because compacting another topic \
would destroy its data. Unlike a broker, the command does not wait for min.cleanable.dirty.ratio. In a log \
directory it updates cleaner-offset-checkpoint.

The replaced segments are backed up in kafkats-cut-TIME inside the partition directory. No disk space is freed \
until you delete that backup, unless you give --no-backup.`
  static override examples = [
    {
      description: 'Count the records that would be removed.',
      command: '<%= config.bin %> compact data/orders-0 --config cleanup.policy=compact --dry-run',
    },
    {
      description: 'Compact into small segments.',
      command:
        '<%= config.bin %> compact data/orders-0 --config cleanup.policy=compact --config segment.bytes=16384',
    },
  ]
  static override flags = cutFlags

  override async run(): Promise<CompactionPass> {
    const { args, flags } = await this.parse(Compact)
    return this.repairOne(args.dir, flags, {
      refuse: refuseUncompactable,
      settings: (_, { config }) => compactionSettings(config),
      repair: compactPartition,
      text: compactionText,
    })
  }
}
