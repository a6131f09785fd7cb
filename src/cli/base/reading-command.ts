import { remoteFlags } from '../flags/remote.ts'
import { BaseCommand } from './base-command.ts'
import type { CommandLine } from '../flags/value-roles.ts'

/**
 * The base class of the commands that only read their positional arguments. Those paths may
 * therefore also be in S3, in archives or in the bucket of tiered storage, and the class adds the
 * flags for that.
 */
export abstract class ReadingCommand<T = void> extends BaseCommand<T> {
  static override baseFlags = { ...remoteFlags, ...BaseCommand.baseFlags }

  protected override sourceCount({ argv }: CommandLine): number {
    return argv.length
  }
}
