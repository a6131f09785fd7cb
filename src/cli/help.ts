import { Help, type Command } from '@oclif/core'
import { CommandPage, ShortCommandPage } from './command-page.ts'
import { CLUSTER_JOBS, COMMAND_GROUPS, JOBS } from './help-groups.ts'

/**
 * The help class that oclif loads, as package.json tells it to. The first page lists the commands
 * by purpose, and the page of a command lists its flags by group. `-h` asks for short pages, and
 * `--help` for full ones.
 */
export class KafkatsHelp extends Help {
  protected isShort = false

  override showHelp(argv: string[]): Promise<void> {
    this.isShort = argv.find((word) => word === '-h' || word === '--help') === '-h'
    return super.showHelp(argv)
  }

  protected override getCommandHelpClass(command: Command.Loadable): CommandPage {
    return new (this.isShort ? ShortCommandPage : CommandPage)(command, this.config, this.opts)
  }

  protected override showRootHelp(): Promise<void> {
    const { bin } = this.config
    const paragraphs = [
      `${this.render(String(this.config.pjson['description']))}.`,
      this.#jobs('SIX JOBS', JOBS),
      this.#jobs('A RUNNING CLUSTER', CLUSTER_JOBS),
      this.section('USAGE', `$ ${bin} COMMAND [FLAGS]`),
      ...(this.isShort ? [this.#commandNames()] : this.#commandSummaries()),
      `"${bin} COMMAND -h" shows examples and the everyday flags, and --help all.\nIn the examples, "data" is a log directory; docs/cookbook.md says how to get it.\nPages such as docs/verify.md come with the package, and\n"${bin} version --verbose" prints where they are.`,
    ]
    this.log(`${paragraphs.join('\n\n')}\n`)
    return Promise.resolve()
  }

  #jobs(title: string, jobs: typeof JOBS): string {
    const rows = jobs.map(([job, line]) => [job, `${this.config.bin} ${line}`])
    return this.#list(title, rows)
  }

  #commandNames(): string {
    const rows = COMMAND_GROUPS.map(([title, ids]) => [title, ids.join(', ')])
    return this.#list('COMMANDS', rows)
  }

  #commandSummaries(): string[] {
    const summaries = new Map(
      this.sortedCommands.map((command) => [command.id, this.summary(command) ?? '']),
    )
    summaries.set('completion', 'Print completions for bash, zsh, fish or powershell.')
    const width = Math.max(...COMMAND_GROUPS.flatMap(([, ids]) => ids).map((id) => id.length))
    return COMMAND_GROUPS.map(([title, ids]) => {
      const rows = ids.flatMap((id): [string, string][] => {
        const summary = summaries.get(id)
        return summary === undefined ? [] : [[id.padEnd(width), summary]]
      })
      return this.#list(title, rows)
    })
  }

  #list(title: string, rows: string[][]): string {
    return this.section(title, this.renderList(rows, { indentation: 2, spacer: '\n' }))
  }
}
