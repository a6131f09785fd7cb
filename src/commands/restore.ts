import { Args } from '@oclif/core'
import { repairFlags } from '../cli/flags/repair.ts'
import { RepairCommand } from '../cli/base/repair-command.ts'
import { InvalidArgumentError } from '../errors.ts'
import { newestBackup, restoreBackup } from '../operations/repair/restore.ts'
import type { RepairResult } from '../operations/repair/result.ts'
import { repairText } from '../render/repair/result.ts'

export default class Restore extends RepairCommand<RepairResult> {
  static override summary = 'Undo a repair: put back what a command took away.'
  static override description = `Commands that cut or remove keep what they take away in a directory kafkats-cut-TIME in the \
partition directory, or below --backup-dir. This command puts every byte back, so that the partition \
is as it was before, damage included, and removes the backup.

Nothing is changed if the backup is not complete, or if something was written to the partition \
since: its newest state stays. To undo several commands, begin with the last one.`
  static override examples = [
    {
      description: 'Cut a partition, and undo it.',
      command:
        '<%= config.bin %> truncate data/payments-0 --to-offset 300 && <%= config.bin %> restore data/payments-0/kafkats-cut-*',
    },
    {
      description: 'Print what would be put back after retention.',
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
    this.print(repairText(result, { width: this.width }))
    return result
  }
}
