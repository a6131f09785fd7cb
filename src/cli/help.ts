import { CommandHelp, Help, type Command } from '@oclif/core'
import { COMMAND_GROUPS, FLAG_GROUPS } from './help-groups.ts'

type Flag = Command.Flag.Any

/** Help pages: commands by purpose on the first page, flags by group on the page of a command. Loaded by oclif. */
export class KafkatsHelp extends Help {
  protected override CommandHelpClass = CommandPage

  protected override async showRootHelp(): Promise<void> {
    const summaries = new Map(
      this.sortedCommands.map((command) => [command.id, this.summary(command) ?? '']),
    )
    const width = Math.max(...COMMAND_GROUPS.flatMap(([, ids]) => ids).map((id) => id.length))
    const sections = COMMAND_GROUPS.map(([title, ids]) => {
      const rows = ids.flatMap((id): [string, string][] => {
        const summary = summaries.get(id)
        return summary === undefined ? [] : [[id.replaceAll(':', ' ').padEnd(width), summary]]
      })
      return this.section(title, this.renderList(rows, { indentation: 2, spacer: '\n' }))
    })
    const { bin } = this.config
    const paragraphs = [
      `${this.render(String(this.config.pjson['description']))}.`,
      this.section('USAGE', `$ ${bin} COMMAND [FLAGS]`),
      ...sections,
      `"${bin} COMMAND --help" describes a command and its flags.\nIn its examples, "data" is a log directory; docs/cookbook.md says how to get it.\nPages such as docs/verify.md come with the package, and\n"${bin} --version --verbose" prints where they are.`,
    ]
    this.log(`${paragraphs.join('\n\n')}\n`)
    return Promise.resolve()
  }
}

/** What every flag with a time accepts; see `parseTime`. */
const TIME_HELP =
  'TIME is an ISO 8601 time (UTC unless it names a zone), milliseconds since 1970, or a time before now such as -1h or "2d ago".'

function isTime(helpValue: string | readonly string[] | undefined): boolean {
  return [helpValue ?? []].flat().some((value) => value.split('|').includes('TIME'))
}

class CommandPage extends CommandHelp {
  /** The command, its arguments and the flags that it needs; the sections below list the others. */
  protected override defaultUsage(): string {
    const { id, args, flags, strict } = this.command
    const needed = Object.values(flags).filter(({ required, hidden }) => required && !hidden)
    const words = Object.values(args)
      .filter(({ hidden }) => hidden !== true)
      .map((arg) => {
        const name = `${arg.name.toUpperCase()}${strict === false ? '...' : ''}`
        return arg.required === true ? name : `[${name}]`
      })
    return [id, ...words, ...needed.map((flag) => this.flagHelpLabel(flag).trim()), '[FLAGS]'].join(
      ' ',
    )
  }

  /** Without the summary, which is the first line of the page. */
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

  /** As oclif has them, but a default comes last. */
  protected override flags(flags: Flag[]): [string, string | undefined][] | undefined {
    const texts = flags.map((flag) => {
      if (flag.name === 'json') return { ...flag, summary: 'Print the result as JSON.' }
      if (flag.type !== 'option' || flag.default === undefined) return flag
      const text = (flag.summary ?? '').replace(/\.$/, '')
      const summary = `${text} [default: ${String(flag.default)}].`
      return { ...flag, summary, default: undefined }
    })
    return super.flags(texts)?.map(([label, text]) => [label.trim(), text])
  }

  protected override groupFlags(flags: Flag[]): ReturnType<CommandHelp['groupFlags']> {
    const { mainFlags, flagGroups } = super.groupFlags(flags)
    const order = (group: string): number => FLAG_GROUPS.findIndex((name) => name === group)
    return {
      mainFlags,
      flagGroups: Object.fromEntries(
        Object.entries(flagGroups).sort(([a], [b]) => order(a) - order(b)),
      ),
    }
  }
}
