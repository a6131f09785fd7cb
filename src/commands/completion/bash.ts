import { BaseCommand } from '../../cli/base/base-command.ts'
import { bashCompletion } from '../../cli/completion/bash.ts'

export default class CompletionBash extends BaseCommand {
  static override summary = 'Print completions for bash.'
  static override description =
    'A script that completes commands, flags, the values of flags with a fixed choice, and paths. ' +
    'Print it again after an update.'
  static override examples = [
    {
      description: 'Enable the completions in every new shell.',
      command:
        '<%= config.bin %> completion bash > ~/.local/share/bash-completion/completions/kafkats',
    },
    {
      description: 'Enable the completions in this shell.',
      command: 'source <(<%= config.bin %> completion bash)',
    },
  ]

  override async run(): Promise<void> {
    await this.parse(CompletionBash)
    this.print(bashCompletion(this.config.bin, this.config.commands))
  }
}
