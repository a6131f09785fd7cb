import { nearestFlag } from '../nearest-command.ts'
import { findHint, type SpelledCommand } from './spellings.ts'

/** As much of a command as decides which hint is true of it. */
export interface HintedCommand extends SpelledCommand {
  /** The command line that prints its help, in quotes. */
  readonly help: string
}

/** oclif's error for a value that a flag does not offer has the value only in its message. */
const JSON_FORMAT = /^Expected --(format|input)=json(?:l|-?lines)? to be one of: .*\bndjson\b/i

/** What to do about an error of the parser: use our flag for what was meant, or read the help. */
export function usageHint(error: Error & { flags?: unknown }, command: HintedCommand): string {
  const { flags, help } = command
  const [, formatFlag] = JSON_FORMAT.exec(error.message) ?? []
  if (formatFlag !== undefined) {
    const lines = `--${formatFlag} ndjson is JSON with one object per line`
    return formatFlag === 'format' && 'json' in flags
      ? `${lines}, and --json prints the result as one document`
      : lines
  }
  const [typed] = Array.isArray(error.flags) ? (error.flags as string[]) : []
  if (typed === undefined) return `see ${help}`
  const nearest = nearestFlag(typed, Object.keys(flags))
  const guess =
    nearest === undefined ? `see ${help}` : `did you mean --${nearest}? ${help} lists the flags`
  const name = typed.startsWith('--') ? typed.replace(/=.*/s, '') : typed.slice(0, 2)
  return findHint(name, command) ?? guess
}
