import { nearestFlag } from '../nearest-command.ts'
import { everydayFlags } from './everyday.ts'
import { findHint, type SpelledCommand } from './spellings.ts'

/**
 * Matches oclif's error for a value that a flag does not accept, and captures `--flag=value`. The
 * error has them only in its message.
 */
const REFUSED_VALUE = /^Expected (--\S+) to be one of/

/** Matches oclif's error for a client's file without an address, and captures the flag's prefix. */
const LACKS_ADDRESS = /when using --(from-|)command-config:.*bootstrap-server/

const MAX_NAMED_COMMANDS = 5

/**
 * Returns the hint for an error of oclif's parser. It names our flag for what the user probably
 * meant, or else points to the help.
 * @param commands all commands, so that the hint can name those that have the unknown flag
 */
export function usageHint(
  error: Error & { flags?: unknown },
  command: SpelledCommand,
  commands: readonly SpelledCommand[],
): string {
  const help = `"kafkats ${nameOf(command)} --help"`
  const [typed] = Array.isArray(error.flags) ? (error.flags as string[]) : []
  if (typed === undefined) {
    const [, prefix] = LACKS_ADDRESS.exec(error.message) ?? []
    if (prefix !== undefined)
      return `a path is named, so the bootstrap.servers of the file do not count; for a cluster, give --${prefix}bootstrap-server HOST:PORT`
    const [, refused = ''] = REFUSED_VALUE.exec(error.message) ?? []
    return findHint(refused.toLowerCase(), command) ?? `see ${help}`
  }
  const name = typed.startsWith('--') ? typed.replace(/=.*/s, '') : typed.slice(0, 2)
  return findHint(name, command) ?? `${guessFor(name, command, commands)}${help} lists all flags`
}

/**
 * Returns the start of the hint for an unknown flag that cli/flags/spellings.ts does not list. It
 * suggests a flag with a similar name, or else names the commands that have the flag and lists this
 * command's most common flags.
 */
function guessFor(
  name: string,
  command: SpelledCommand,
  commands: readonly SpelledCommand[],
): string {
  const owners = commands.filter(({ flags }) => Object.hasOwn(flags, name.slice(2))).map(nameOf)
  const nearest = nearestFlag(name, Object.keys(command.flags))
  // A real flag of another command, such as --key, is not taken as an abbreviation of
  // --key-encoding.
  const isShortened = `--${nearest}`.startsWith(`${name}-`)
  if (nearest !== undefined && !(isShortened && owners.length > 0))
    return `did you mean --${nearest}? `
  const everyday = everydayFlags(command).map((flag) => `--${flag}`)
  const elsewhere =
    owners.length > 0 && owners.length <= MAX_NAMED_COMMANDS
      ? `${name} is a flag of ${owners.join(', ')}; `
      : ''
  return everyday.length === 0
    ? elsewhere
    : `${elsewhere}${nameOf(command)} takes ${everyday.join(', ')}; `
}

function nameOf({ id }: SpelledCommand): string {
  return id.replaceAll(':', ' ')
}
