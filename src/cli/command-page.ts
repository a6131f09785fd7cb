/**
 * Lays out the help page of one command, by overriding parts of oclif's `CommandHelp`. The everyday
 * flags, which are listed first, are those that most users need (cli/flags/everyday.ts).
 */
import { CommandHelp, type Command } from '@oclif/core'
import { everydayFlags } from './flags/everyday.ts'
import { aliasesOf } from './flags/spellings.ts'
import { FLAG_GROUPS } from './help-groups.ts'

type Flag = Command.Flag.Any

/**
 * The paragraph that is added to the description of every command with a TIME flag. It must agree
 * with `parseTime`.
 */
const TIME_HELP =
  'TIME is an ISO 8601 time (UTC unless it names a zone), milliseconds since 1970, or a time before now such as -1h or "2d ago".'

function isTime(helpValue: string | readonly string[] | undefined): boolean {
  return [helpValue ?? []].flat().some((value) => value.split('|').includes('TIME'))
}

/**
 * Matches a part of an example that must stay on one line: a shell word, together with the
 * preceding flag if the word is that flag's value.
 */
const UNBROKEN = /(?:--?[\w-]+ (?!-))?(?:'[^']*'|"[^"]*"|\S)+/g

/** The full help page, which `--help` prints. */
export class CommandPage extends CommandHelp {
  /**
   * Returns the usage line: the command, its arguments and its required flags. The sections below
   * it list the other flags.
   */
  protected override usage(): string {
    const { id, args, flags } = this.command
    const needed = Object.values(flags).filter(({ required, hidden }) => required && !hidden)
    const words = Object.values(args)
      .filter(({ hidden }) => hidden !== true)
      .map((arg) => this.#argumentLabel(arg))
    const labels = needed.map((flag) => this.flagHelpLabel(flag).replace(/^.*?--/, '--'))
    return ['$', this.config.bin, id, ...words, ...labels, '[FLAGS]'].join(' ')
  }

  /**
   * Returns the name of an argument, with `...` if it may be repeated. oclif marks all arguments of
   * a command that is not strict, but only one repeats: the last, unless another says so.
   */
  #argumentLabel({ name, required }: Command.Arg.Any): string {
    const all = Object.values(this.command.args)
    const repeated = all.find((arg) => arg.description?.includes('repeatable')) ?? all.at(-1)
    const dots = this.command.strict === false && name === repeated?.name ? '...' : ''
    return required === true ? `${name.toUpperCase()}${dots}` : `[${name.toUpperCase()}${dots}]`
  }

  protected override args(args: Command.Arg.Any[]): [string, string | undefined][] | undefined {
    const texts = super.args(args)
    return texts && args.map((arg, i) => [this.#argumentLabel(arg), texts[i]?.[1]])
  }

  /**
   * Formats the examples. Unlike oclif, it gives every command line a prompt, and keeps a flag on
   * the same line as its value.
   */
  protected override examples(examples: Command.Example[] = []): string | undefined {
    const texts = examples.map((example) =>
      typeof example === 'string'
        ? this.#shellLines(example)
        : `${this.wrap(example.description)}\n${this.#shellLines(example.command)}`,
    )
    return texts.length === 0 ? undefined : texts.join('\n')
  }

  #shellLines(command: string): string {
    const lines: string[] = []
    let line = '  $'
    for (const part of this.render(command).match(UNBROKEN) ?? []) {
      if (`${line} ${part} \\`.length + this.indentSpacing > this.opts.maxWidth) {
        lines.push(line)
        line = '     '
      }
      line += ` ${part}`
    }
    return [...lines, line].join(' \\\n')
  }

  /** Returns the description without the summary, which is already the first line of the page. */
  protected override description(): string | undefined {
    const { description, flags } = this.command
    const takesTime = Object.values(flags).some(
      (flag) => flag.type === 'option' && flag.hidden !== true && isTime(flag.helpValue),
    )
    const texts = [description, takesTime ? TIME_HELP : undefined].filter(
      (text) => text !== undefined,
    )
    return texts.length === 0 ? undefined : this.wrap(texts.join('\n\n'))
  }

  /**
   * Formats the flags as oclif does, except that the default value and the aliases follow the
   * summary.
   */
  protected override flags(flags: Flag[]): [string, string | undefined][] | undefined {
    const texts = flags.map((flag) => {
      const aliases = aliasesOf(flag.name, this.command)
      const also = aliases.length === 0 ? '' : ` Also ${aliases.join(', ')}.`
      if (flag.name === 'json') return { ...flag, summary: 'Print the result as JSON.' }
      if (flag.type !== 'option') return flag
      const { summary = '' } = flag
      const text =
        flag.default === undefined
          ? summary
          : `${summary.replace(/\.$/, '')} [default: ${String(flag.default)}].`
      return { ...flag, summary: text + also, default: undefined }
    })
    return super.flags(texts)?.map(([label, text]) => [label.trim(), text])
  }

  protected override groupFlags(flags: Flag[]): ReturnType<CommandHelp['groupFlags']> {
    const everyday = everydayFlags(this.command).flatMap((name) =>
      flags.filter((flag) => flag.name === name),
    )
    const { mainFlags, flagGroups } = super.groupFlags(
      flags.filter((flag) => !everyday.includes(flag)),
    )
    const order = (group: string): number => FLAG_GROUPS.findIndex((name) => name === group)
    return {
      mainFlags: [...everyday, ...mainFlags],
      flagGroups: Object.fromEntries(
        Object.entries(flagGroups).sort(([a], [b]) => order(a) - order(b)),
      ),
    }
  }
}

const SHORT_EXAMPLE_COUNT = 3

/** The short help page, which `-h` prints and which fits on one screen. */
export class ShortCommandPage extends CommandPage {
  override generate(): string {
    const { id, args, flags, examples = [] } = this.command
    const everyday = everydayFlags(this.command).flatMap((name) => {
      const flag = flags[name]
      return flag === undefined ? [] : [withChoicesInText({ ...flag, name })]
    })
    const sections = [
      ['USAGE', this.usage()],
      ['ARGUMENTS', this.args(Object.values(args))],
      ['EXAMPLES', this.examples(examples.slice(0, SHORT_EXAMPLE_COUNT))],
      ['FLAGS', this.flags(everyday)],
    ] as const
    return [
      ...sections.flatMap(([title, body]) =>
        body === undefined ? [] : [this.section(title, body)],
      ),
      `"${this.config.bin} ${id} --help" has all flags and the details.`,
    ].join('\n\n')
  }
}

/**
 * Moves the allowed values of a flag into its summary, because oclif would give them a line of
 * their own.
 */
function withChoicesInText(flag: Flag): Flag {
  if (flag.type !== 'option') return flag
  const { options = [], ...rest } = flag
  if (options.length === 0) return flag
  const summary = (flag.summary ?? '').replace(/( \[default.*)?\.$/, ` (${options.join(', ')})$&`)
  return { ...rest, summary, helpValue: 'NAME' }
}
