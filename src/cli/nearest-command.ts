/**
 * Finds the command or flag that a mistyped name most likely means, for the "did you mean" hints.
 */
import { InvalidArgumentError } from '../base/errors.ts'
import { editDistance } from '../base/text/edit-distance.ts'
import { shellQuoted } from '../base/text/shell-quoted.ts'
import { COMMAND_SYNONYMS } from './flags/spellings.ts'

/** The command that a mistyped command line most likely means. */
export interface NearestCommand {
  /** The command's id, with `:` before a subcommand, as in `bench:write`. */
  readonly id: string
  /** The words of the command line that follow the mistyped name. */
  readonly rest: readonly string[]
}

/**
 * Looks for a command by the table of synonyms, and then by edit distance. Returns undefined if no
 * name is near.
 * @param ids the ids of all commands, with `:` before a subcommand
 */
export function nearestCommand(
  argv: readonly string[],
  ids: readonly string[],
): NearestCommand | undefined {
  const length = argv[0] === 'bench' ? 2 : 1
  const meant = ids.find((id) => COMMAND_SYNONYMS[id]?.includes(argv.slice(0, length).join(' ')))
  if (meant !== undefined) {
    const rest = argv.slice(length)
    // `bench` without a subcommand measures nothing, so suggest `bench write` then.
    return { id: meant === 'bench' && !/^\w/.test(rest[0] ?? '') ? 'bench:write' : meant, rest }
  }
  let nearest: (NearestCommand & { readonly distance: number }) | undefined
  for (const id of ids) {
    const words = id.split(':').length
    if (argv.length < words) continue
    const distance = editDistance(argv.slice(0, words).join(':'), id)
    // A third of the letters may be wrong, and in a short name one letter.
    if (distance === 0 || distance > Math.max(1, Math.floor(id.length / 3))) continue
    if (nearest === undefined || distance < nearest.distance) {
      nearest = { id, rest: argv.slice(words), distance }
    }
  }
  return nearest && { id: nearest.id, rest: nearest.rest }
}

/**
 * Returns the name of the flag that an unknown flag most likely means, or undefined if there is
 * none. A name qualifies if it differs in few letters, or if one of the two names is the beginning
 * of the other up to a dash.
 */
export function nearestFlag(typed: string, names: readonly string[]): string | undefined {
  const word = typed.replace(/^-+/, '')
  if (word.length < 3) return undefined
  const near = names
    .map((name) => ({ name, distance: editDistance(word, name) }))
    .filter(
      ({ name, distance }) =>
        distance <= Math.max(1, Math.floor(name.length / 3)) ||
        word.startsWith(`${name}-`) ||
        name.startsWith(`${word}-`),
    )
  return near.sort((a, b) => a.distance - b.distance)[0]?.name
}

/** Whether an error is the one with which oclif refuses an unknown command. */
export function isCommandNotFound(error: unknown): boolean {
  return error instanceof Error && /^command .* not found\.?$/i.test(error.message)
}

/**
 * Returns the error for a command line that names no command. Its hint suggests the nearest
 * command, with the arguments as they were given.
 */
export function unknownCommand(
  argv: readonly string[],
  bin: string,
  ids: readonly string[],
): InvalidArgumentError {
  const words = argv[0] === 'help' ? argv.slice(1) : argv
  const [word = ''] = words
  // An id has a colon before a subcommand, as in `bench:write`. Such a name takes two words.
  const hasSubcommands = ids.some((id) => id.startsWith(`${word}:`))
  const nameLength = hasSubcommands ? 2 : 1
  const name = words.slice(0, nameLength)
  if (ids.includes(name.join(':'))) {
    // The command exists, but takes no arguments. oclif has mistaken the argument for the name of a
    // subcommand.
    return new InvalidArgumentError(`Unexpected argument: ${words[nameLength] ?? ''}`, {
      hint: `see "${bin} ${name.join(' ')} --help"`,
    })
  }
  const nearest = nearestCommand(words, ids)
  const list = `"${bin} --help" lists the commands`
  const suggestedWords = [
    bin,
    ...(argv[0] === 'help' ? ['help'] : []),
    nearest?.id.replaceAll(':', ' '),
    ...(nearest?.rest ?? []).map(shellQuoted),
  ]
  return new InvalidArgumentError(`${name.join(' ')} is not a ${bin} command`, {
    hint: nearest === undefined ? list : `did you mean "${suggestedWords.join(' ')}"? ${list}`,
  })
}
