import { Args, Flags } from '@oclif/core'
import { BaseCommand } from '../cli/base/base-command.ts'
import { CACHED_SHELLS, setupLine, writeCompletionCache } from '../cli/completion/cache.ts'
import { InvalidArgumentError } from '../base/errors.ts'
import { userShell } from '../base/platform/user.ts'

/** Start files of shells and scripts of users call it, so it stays beside `completion`. */
export default class Autocomplete extends BaseCommand {
  static override hidden = true
  static override summary = 'Keep completions in a cache; "completion" replaces it.'
  static override description =
    'Writes the completions for bash, zsh and PowerShell into the cache directory. ' +
    '"autocomplete script SHELL" prints the line that loads them.'
  static override examples = [
    {
      description: 'Load the completions in every new shell.',
      command: '<%= config.bin %> autocomplete script bash >> ~/.bashrc',
    },
    {
      description: 'Write them again after an update.',
      command: '<%= config.bin %> autocomplete --refresh-cache',
    },
  ]
  static override args = {
    action: Args.string({
      description: 'A shell to show the setup of, or "script" for its line alone.',
      options: [...CACHED_SHELLS, 'script', 'create'],
    }),
    shell: Args.string({ description: 'The shell, after "script".', options: [...CACHED_SHELLS] }),
  }
  static override flags = {
    'refresh-cache': Flags.boolean({ char: 'r', summary: 'Write the cache and print nothing.' }),
  }

  override async run(): Promise<void> {
    const { args, flags } = await this.parse(Autocomplete)
    writeCompletionCache(this.config)
    if (flags['refresh-cache'] || args.action === 'create') return
    const name = (args.action === 'script' ? args.shell : args.action) ?? userShell()
    const shell = CACHED_SHELLS.find((each) => each === name)
    if (shell === undefined) {
      throw new InvalidArgumentError(`autocomplete does not know the shell ${name}`, {
        hint: `"${this.config.bin} completion --help" lists the shells`,
      })
    }
    const heading = args.action === 'script' ? '' : `Add this line to the start file of ${shell}:\n`
    this.print(`${heading}\n${setupLine(this.config, shell)}\n`)
  }
}
