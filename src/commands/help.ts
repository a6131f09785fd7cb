import { Args } from '@oclif/core'
import { BaseCommand } from '../cli/base/base-command.ts'
import { KafkatsHelp } from '../cli/help.ts'
import { isCommandNotFound, unknownCommand } from '../cli/nearest-command.ts'

export default class Help extends BaseCommand {
  static override summary = 'Describe a command and its flags.'
  static override description =
    'Prints the same page as "<%= config.bin %> COMMAND --help". Without a command, it lists all commands.'
  static override strict = false
  static override examples = [
    { description: 'List all commands by purpose.', command: '<%= config.bin %> help' },
    { description: 'Describe one command.', command: '<%= config.bin %> help bench write' },
  ]
  static override args = {
    command: Args.string({ description: 'The name of the command.' }),
  }

  override async run(): Promise<void> {
    const { argv } = await this.parse(Help)
    const words = argv as string[]
    await new KafkatsHelp(this.config).showHelp(words).catch((error: unknown) => {
      const { bin, commandIDs } = this.config
      throw isCommandNotFound(error) ? unknownCommand(['help', ...words], bin, commandIDs) : error
    })
  }
}
