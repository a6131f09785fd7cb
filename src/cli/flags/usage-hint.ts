import { nearestFlag } from '../nearest-command.ts'
import { everydayFlags } from './everyday.ts'
import { findHint, type SpelledCommand } from './spellings.ts'

/** oclif's error for a value that a flag does not offer has the value only in its message. */
const REFUSED_VALUE = /^Expected (--\S+) to be one of/

const MAX_NAMED_COMMANDS = 5

/**
 * What to do about an error of the parser: use our flag for what was meant, or read the help.
 * @param commands all that there are
 */
export function usageHint(
  error: Error & { flags?: unknown },
  command: SpelledCommand,
  commands: readonly SpelledCommand[],
): string {
  const help = `"kafkats ${nameOf(command)} --help"`
  const [typed] = Array.isArray(error.flags) ? (error.flags as string[]) : []
  if (typed === undefined) {
    const [, refused = ''] = REFUSED_VALUE.exec(error.message) ?? []
    return findHint(refused.toLowerCase(), command) ?? `see ${help}`
  }
  const name = typed.startsWith('--') ? typed.replace(/=.*/s, '') : typed.slice(0, 2)
  return findHint(name, command) ?? `${guessFor(name, command, commands)}${help} lists all flags`
}

/** For a flag that no table knows: the one that was mistyped, or the commands that have it and what this one has. */
function guessFor(
  name: string,
  command: SpelledCommand,
  commands: readonly SpelledCommand[],
): string {
  const owners = commands.filter(({ flags }) => Object.hasOwn(flags, name.slice(2))).map(nameOf)
  const nearest = nearestFlag(name, Object.keys(command.flags))
  // A flag of another command, such as --key, is not short for --key-encoding.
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
