import { Flags } from '@oclif/core'
import { acceptLossFlag, configFlag, followLinksFlag, kafkaVersionFlag, nowFlag } from './common.ts'

/**
 * The flags of every command that repairs a log, truncates it or removes records from it. A command
 * spreads them into its `flags`.
 */
export const repairFlags = {
  config: configFlag(),
  now: nowFlag,
  'kafka-version': kafkaVersionFlag,
  verbose: Flags.boolean({
    summary: 'List every file that changes, with its sizes and the reason.',
  }),
  'dry-run': Flags.boolean({
    summary: 'Print what would be done, and change nothing.',
    helpGroup: 'SAFETY',
  }),
  'backup-dir': Flags.string({
    summary: 'Write the backup of what is removed below PATH [default: the partition directory].',
    helpValue: 'PATH',
    helpGroup: 'SAFETY',
    exclusive: ['no-backup'],
  }),
  'no-backup': Flags.boolean({
    summary: 'Do not keep a backup of what is removed.',
    helpGroup: 'SAFETY',
  }),
  'follow-links': followLinksFlag,
  'broker-is-stopped': Flags.boolean({
    summary: 'Work in a log directory even if its broker was not shut down cleanly.',
    helpGroup: 'SAFETY',
  }),
}

/**
 * The flags of the repairs that can remove records. Such a command opens the log for writing, and
 * so recovers it first if it was not closed cleanly.
 */
export const cutFlags = {
  ...repairFlags,
  'accept-loss': acceptLossFlag,
  yes: Flags.boolean({
    char: 'y',
    summary: 'Remove records without asking.',
    helpGroup: 'SAFETY',
  }),
}

/** The parsed values of {@link repairFlags} and {@link cutFlags}. */
export interface RepairFlags {
  readonly config?: readonly string[] | undefined
  readonly now?: bigint | undefined
  readonly 'kafka-version'?: string | undefined
  readonly verbose: boolean
  readonly 'dry-run': boolean
  readonly 'backup-dir'?: string | undefined
  readonly 'no-backup': boolean
  readonly 'accept-loss'?: boolean
  readonly yes?: boolean
  readonly 'broker-is-stopped': boolean
  readonly 'follow-links': boolean
}
