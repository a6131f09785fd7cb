import { BaseCommand } from '../../cli/base/base-command.ts'
import { zshCompletion } from '../../cli/completion/oclif.ts'

export default class CompletionZsh extends BaseCommand {
  static override summary = 'Print completions for zsh.'
  static override description =
    'A script that completes commands, flags, the values of flags with a fixed choice, and paths. ' +
    'Print it again after an update.'
  static override examples = [
    {
      description:
        'Enable the completions in every new shell. ~/.zshrc must call compinit after the line below.',
      command: '<%= config.bin %> completion zsh > ~/.zsh/completions/_kafkats',
    },
    {
      description: 'Put this line in ~/.zshrc.',
      command: 'fpath=(~/.zsh/completions $fpath)',
    },
  ]

  override async run(): Promise<void> {
    await this.parse(CompletionZsh)
    this.print(zshCompletion(this.config))
  }
}
