import { remoteFlags } from '../flags/remote.ts'
import { BaseCommand } from './base-command.ts'
import type { CommandLine, Reading } from './path-mounts.ts'

/** A command that only reads its paths, which may therefore be in S3, in archives or in the bucket of tiered storage. */
export abstract class ReadingCommand<T = void> extends BaseCommand<T> {
  static override baseFlags = { ...remoteFlags, ...BaseCommand.baseFlags }

  /** By default reading continues after a damaged object, which is reported and makes the exit status 3. */
  protected override readingOf({ argv }: CommandLine): Reading {
    return { sourceCount: argv.length, skipsDamage: true }
  }
}
