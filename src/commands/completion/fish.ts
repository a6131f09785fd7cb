import { BaseCommand } from '../../cli/base/base-command.ts'
import { fishCompletion } from '../../cli/completion/fish.ts'

export default class CompletionFish extends BaseCommand {
  static override summary = 'Print completions for fish.'
  static override description =
    'A script that completes commands, flags, and the values of flags with a fixed choice. ' +
    'Print it again after an update.'
  static override examples = [
    {
      description: 'Enable the completions in every new shell.',
      command: '<%= config.bin %> completion fish > ~/.config/fish/completions/kafkats.fish',
    },
    {
      description: 'Enable the completions in this shell.',
      command: '<%= config.bin %> completion fish | source',
    },
  ]

  override async run(): Promise<void> {
    await this.parse(CompletionFish)
    const { bin, commands, topics } = this.config
    const texts = topics.map(({ name, description = '' }) => [name, description] as const)
    this.print(fishCompletion(bin, commands, Object.fromEntries(texts)))
  }
}
