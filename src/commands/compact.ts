import { PartitionRepairCommand } from '../cli/base/repair-command.ts'
import { cutFlags } from '../cli/flags/repair.ts'
import {
  type CompactionPass,
  compactionSettings,
  compactPartition,
  refuseTieredCompaction,
} from '../operations/repair/compact.ts'
import { compactionText } from '../render/repair/compaction.ts'

export default class Compact extends PartitionRepairCommand<CompactionPass> {
  static override summary = 'Run the log cleaner once, keeping the latest record of each key.'
  static override description = `Cleans the closed segments from the end of the last pass (cleaner-offset-checkpoint in \
a log directory, else the log start) to the last stable offset, the active segment, or the first segment \
younger than min.compaction.lag.ms, whichever comes first. It removes records whose key has a later \
record, records without a key, and aborted transactions; tombstones and markers go once \
delete.retention.ms has passed since the pass that first saw them. Offsets never change.

The topic must have cleanup.policy=compact, from the metadata log of the log directory or --config: compacting \
another topic would destroy it. The command cleans whenever there is \
something to clean and reports how much of the log is dirty; a broker waits for \
min.cleanable.dirty.ratio.

What is replaced is kept in a directory kafkats-cut-TIME inside the partition directory, so no disk space is \
freed until that directory is deleted; with --no-backup it is freed at once. In a log directory \
cleaner-offset-checkpoint is written.`
  static override examples = [
    {
      description: 'How many records would be removed.',
      command: '<%= config.bin %> compact data/orders-0 --config cleanup.policy=compact --dry-run',
    },
    {
      description: 'A pass with small segments.',
      command:
        '<%= config.bin %> compact data/orders-0 --config cleanup.policy=compact --config segment.bytes=16384',
    },
  ]
  static override flags = cutFlags

  override async run(): Promise<CompactionPass> {
    const { args, flags } = await this.parse(Compact)
    return this.repairOne(args.dir, flags, {
      refuse: refuseTieredCompaction,
      settings: compactionSettings,
      repair: compactPartition,
      text: compactionText,
    })
  }
}
