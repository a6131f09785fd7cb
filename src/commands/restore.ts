import { Args } from '@oclif/core'
import { repairFlags } from '../cli/flags/repair.ts'
import { RepairCommand } from '../cli/base/repair-command.ts'
import { InvalidArgumentError } from '../errors.ts'
import { newestBackup, restoreBackup } from '../operations/repair/restore.ts'
import type { RepairResult } from '../operations/repair/result.ts'
import { repairText } from '../render/repair/result.ts'

export default class Restore extends RepairCommand<RepairResult> {
  static override summary = 'Undo a repair from its backup.'
  static override description = `Commands that remove data back it up in a directory named kafkats-cut-TIME, inside \
the partition directory or below --backup-dir. This command puts every byte back, including any damage, and then \
removes the backup.

It changes nothing if the backup is incomplete, or if the partition was written to after the repair. To undo \
several repairs, restore the newest backup first.`
  static override examples = [
    {
      description: 'Truncate a partition, and undo that.',
      command:
        '<%= config.bin %> truncate data/payments-0 --to-offset 300 && <%= config.bin %> restore data/payments-0/kafkats-cut-*',
    },
    {
      description: 'Run retention, and then show what restoring its backup would put back.',
      command:
        '<%= config.bin %> retain data/orders-0 --config retention.bytes=100000 && <%= config.bin %> restore data/orders-0/kafkats-cut-* --dry-run',
    },
  ]
  static override strict = false
  static override args = {
    backup: Args.string({
      description: 'The directory kafkats-cut-TIME.',
      required: true,
      ignoreStdin: true,
    }),
  }
  static override flags = {
    'dry-run': repairFlags['dry-run'],
    verbose: repairFlags.verbose,
    'follow-links': repairFlags['follow-links'],
    'broker-is-stopped': repairFlags['broker-is-stopped'],
  }

  override async run(): Promise<RepairResult> {
    const { args, argv, flags } = await this.parse(Restore)
    if (argv.length > 1) {
      throw new InvalidArgumentError('restore takes one backup at a time, the newest first', {
        hint: `begin with ${newestBackup(argv as string[]) ?? args.backup}`,
      })
    }
    const options = this.optionsOf({ ...flags, 'no-backup': true })
    const result = restoreBackup(args.backup, options)
    this.print(repairText(result, this.layoutOf(flags)))
    return result
  }
}
