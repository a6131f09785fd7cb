import { remoteFlags } from '../flags/remote.ts'
import { BaseCommand } from './base-command.ts'
import type { CommandLine } from '../flags/roles.ts'

/** A command that only reads its paths, which may therefore be in S3, in archives or in the bucket of tiered storage. */
export abstract class ReadingCommand<T = void> extends BaseCommand<T> {
  static override baseFlags = { ...remoteFlags, ...BaseCommand.baseFlags }

  protected override sourceCount({ argv }: CommandLine): number {
    return argv.length
  }
}
