/**
 * The parts of a command's definition that a completion script needs. Both oclif's loaded commands
 * and the entries of its manifest have them.
 */
export interface CompletedCommand {
  /** The command's id, with `:` before a subcommand, as in `bench:write`. */
  readonly id: string
  readonly summary?: string | undefined
  readonly description?: string | undefined
  readonly hidden?: boolean | undefined
  readonly flags: Readonly<Record<string, CompletedFlag>>
}

interface CompletedFlag {
  readonly name: string
  readonly type: string
  readonly char?: string | undefined
  readonly summary?: string | undefined
  readonly description?: string | undefined
  readonly hidden?: boolean | undefined
  readonly allowNo?: boolean | undefined
  readonly options?: readonly string[] | undefined
}

/**
 * Returns a fish script that completes commands, flags, and the values of flags with a fixed
 * choice. Elsewhere fish completes file names.
 * @param topicTexts the descriptions of oclif's topics, which are groups of subcommands such as
 * `completion`, and not Kafka's topics
 */
export function fishCompletion(
  bin: string,
  commands: readonly CompletedCommand[],
  topicTexts: Readonly<Record<string, string>> = {},
): string {
  const visible = commands
    .filter(({ hidden }) => hidden !== true)
    .sort((a, b) => (a.id < b.id ? -1 : 1))
  const parentCommands = new Set(
    visible.flatMap(({ id }) => (id.includes(':') ? [parentCommandOf(id)] : [])),
  )
  const lines = [helpers(bin)]
  for (const command of visible) {
    const words = command.id.split(':')
    const parents = words.slice(0, -1)
    // The flags of a command that also has subcommands, such as `bench`, must not be offered after
    // one of those.
    const exact = words.length === 1 && parentCommands.has(command.id)
    const within = quote(`__${bin}_at ${exact ? '--exact ' : ''}${words.join(' ')}`)
    const before = quote([`__${bin}_at --exact`, ...parents].join(' '))
    const name = words.at(-1) ?? ''
    lines.push(`complete -c ${bin} -n ${before} -f -a ${quote(name)} -d ${textOf(command)}`)
    for (const flag of Object.values(command.flags)) {
      if (flag.hidden === true) continue
      for (const spelling of spellings(flag)) {
        lines.push(`complete -c ${bin} -n ${within} ${spelling} -d ${textOf(flag)}`)
      }
    }
  }
  // A group of subcommands that is no command itself, such as `completion`, still needs an entry.
  for (const parentCommand of parentCommands) {
    if (visible.some(({ id }) => id === parentCommand)) continue
    lines.push(
      `complete -c ${bin} -n ${quote(`__${bin}_at --exact`)} -f -a ${quote(parentCommand)} -d ${quote(topicTexts[parentCommand] ?? '')}`,
    )
  }
  return `${lines.join('\n').replaceAll('<%= config.bin %>', bin)}\n`
}

/**
 * Returns the fish function `__BIN_at [--exact] WORD...`. It tests whether the words typed so far,
 * without flags, begin with the given ones, or with `--exact` are just those.
 */
function helpers(bin: string): string {
  return `function __${bin}_at
    set -l words (commandline -opc)
    set -e words[1]
    set words (string match -v -- '-*' $words)
    if test "$argv[1]" = --exact
        set -e argv[1]
        test "$words" = "$argv"
    else
        test (count $words) -ge (count $argv)
        and test "$words[1..$(count $argv)]" = "$argv"
    end
end`
}

function spellings(flag: CompletedFlag): string[] {
  const short = flag.char === undefined ? '' : ` -s ${flag.char}`
  const name = `-l ${flag.name}${short}`
  if (flag.type === 'boolean') {
    return flag.allowNo === true ? [name, `-l no-${flag.name}`] : [name]
  }
  return [
    flag.options === undefined ? `${name} -r` : `${name} -x -a ${quote(flag.options.join(' '))}`,
  ]
}

function textOf(named: Pick<CompletedFlag, 'summary' | 'description'>): string {
  const [line = ''] = (named.summary ?? named.description ?? '').split('\n')
  return quote(line)
}

function parentCommandOf(id: string): string {
  return id.slice(0, id.indexOf(':'))
}

/** Quotes a text for fish, which has two escapes inside single quotes: `\\` and `\'`. */
function quote(text: string): string {
  return `'${text.replace(/[\\']/g, '\\$&')}'`
}
