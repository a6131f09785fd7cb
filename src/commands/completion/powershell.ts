import { BaseCommand } from '../../cli/base/base-command.ts'
import { powershellCompletion } from '../../cli/completion/oclif.ts'

export default class CompletionPowershell extends BaseCommand {
  static override summary = 'Print completions for PowerShell.'
  static override description =
    'A script that completes commands, flags, and the values of flags with a fixed choice. ' +
    'Print it again after an update.'
  static override examples = [
    {
      description: 'Enable the completions in every new shell.',
      command: '<%= config.bin %> completion powershell >> $PROFILE',
    },
    {
      description: 'Enable the completions in this shell.',
      command: '<%= config.bin %> completion powershell | Out-String | Invoke-Expression',
    },
  ]

  override async run(): Promise<void> {
    await this.parse(CompletionPowershell)
    this.print(powershellCompletion(this.config))
  }
}
