/**
 * Turns the errors of commands into an exit status, and into text or JSON for the user. An error
 * may come from kafkats, from the operating system or from oclif's parser.
 */
import { Errors } from '@oclif/core'
import { inspect } from 'node:util'
import {
  CompressionFailedError,
  CorruptBatchError,
  CorruptCheckpointError,
  CorruptIndexError,
  CorruptObjectError,
  CorruptSnapshotError,
  InvalidArgumentError,
  InvalidConfigError,
  InvalidRecordError,
  KafkatsError,
  LossNotAcceptedError,
  UnsupportedCompressionError,
  UnsupportedReleaseError,
  UnsupportedVersionError,
} from '../base/errors.ts'
import { isMachineFailure } from '../base/machine-failure.ts'
import { paint } from '../render/color.ts'
import { wrap, wrapHint } from '../render/wrap.ts'
import { errorCodeOf } from '../base/platform/system-errors.ts'
import { type ErrorJson, errorJsonOf } from '../sources/error-json.ts'
import { withoutSecrets } from './secrets.ts'

/** The exit statuses of all commands. Scripts depend on them, so they must not change. */
export const EXIT = { ok: 0, failed: 1, usage: 2, corrupt: 3, different: 4 } as const

export type ExitStatus = (typeof EXIT)[keyof typeof EXIT]

/**
 * The errors that mean that the stored data is damaged, unreadable or lost. They give exit status
 * 3.
 */
const DATA_ERRORS = [
  CorruptBatchError,
  InvalidRecordError,
  CorruptIndexError,
  CorruptSnapshotError,
  CorruptCheckpointError,
  CorruptObjectError,
  CompressionFailedError,
  UnsupportedVersionError,
  UnsupportedCompressionError,
  LossNotAcceptedError,
]

/**
 * Returns the exit status for an error of a command that reads. If the same error means that a
 * write was refused, as in an append, the command chooses its own status, for example by overriding
 * `BaseCommand.exitStatusOf`.
 */
export function exitStatusFor(error: unknown): ExitStatus {
  if (error instanceof Errors.CLIError) return error.oclif.exit === 1 ? EXIT.failed : EXIT.usage
  if (isMachineFailure(error)) return EXIT.failed
  if (error instanceof InvalidArgumentError || error instanceof InvalidConfigError) {
    // An error with a line number concerns the content of an input file, so it is not a usage
    // error.
    return 'lineNumber' in error ? EXIT.failed : EXIT.usage
  }
  if (error instanceof UnsupportedReleaseError) return EXIT.failed
  if (DATA_ERRORS.some((kind) => error instanceof kind)) return EXIT.corrupt
  return EXIT.failed
}

/**
 * Returns the object that `--json` prints for an error, with the secrets of the command line
 * hidden. The error may come from oclif's parser.
 */
export function errorToJson(error: unknown): ErrorJson {
  const json = jsonOf(error)
  const { message, file, hint } = json
  return {
    ...json,
    message: withoutSecrets(message),
    ...(file !== undefined && { file: withoutSecrets(file) }),
    ...(hint !== undefined && { hint: withoutSecrets(hint) }),
  }
}

function jsonOf(error: unknown): ErrorJson {
  // A command may have added a hint to an error of oclif or of the operating system too.
  const hint =
    error instanceof Error && 'hint' in error && typeof error.hint === 'string'
      ? error.hint
      : undefined
  if (error instanceof Errors.CLIError) {
    const message = withoutFrame(error.message.replace(OCLIF_STYLES, ''))
    return { code: 'KAFKATS_INVALID_ARGUMENT', message, ...(hint !== undefined && { hint }) }
  }
  const json = errorJsonOf(error)
  if (error instanceof KafkatsError) return { ...json, message: withoutFrame(json.message) }
  return { ...json, ...(hint !== undefined && { hint }) }
}

/**
 * Renders an error for the terminal: the message, its location and Kafka's name for the error, and
 * on a separate line the hint.
 */
export function renderError(
  error: unknown,
  options: {
    readonly color?: boolean
    readonly width?: number
    readonly debug?: boolean
    readonly isNote?: boolean
  } = {},
): string {
  const { color = false, width = 80, debug = false, isNote = false } = options
  const { kafkaError, message, file, position, offset, hint } = errorToJson(error)
  const place = [
    file !== undefined && !message.includes(file) ? file : undefined,
    position === undefined ? undefined : `byte ${position}`,
    offset === undefined ? undefined : `offset ${offset.toString()}`,
  ].filter((part) => part !== undefined && !mentions(message, part))
  let fact = `${isNote ? 'Note' : 'Error'}: ${message}`
  if (place.length > 0) fact += ` (${place.join(', ')})`
  if (kafkaError !== undefined) fact += ` [${kafkaError}]`
  // Only oclif lays out its messages in lines. In other messages a line break is part of a name,
  // such as a file's, and is not kept as a break.
  const lines = error instanceof Errors.CLIError ? fact.split('\n') : [fact]
  let text = lines
    .map((line) => wrap(line, width))
    .join('\n')
    .replace(/^Error:/, paint('red', 'Error:', color))
  if (hint !== undefined) {
    text += `\n${wrapHint(hint, width).replace(/^Hint:/, paint('cyan', 'Hint:', color))}`
  }
  if (debug) text += `\n${inspect(error)}`
  return `${text}\n`
}

/**
 * Returns whether `text` already contains `part`. A match that is only the beginning of a longer
 * number does not count.
 */
function mentions(text: string, part: string): boolean {
  const at = text.indexOf(part)
  return at !== -1 && !/\d/.test(text.charAt(at + part.length))
}

/** Matches the colour codes that oclif puts into its own messages. */
const OCLIF_STYLES = /\p{Cc}\[\d+m/gu

/**
 * Removes the lines that oclif puts around a message, and its advice that does not apply to our
 * commands. It also rewords oclif's messages about missing flags and arguments.
 */
function withoutFrame(message: string): string {
  return message
    .replace(/\n*See more help with --help\s*$/, '')
    .replace(/^Parsing (--\S+) *\n\t/, '$1: ')
    .replace(/\n+Note: --[^]*allows? multiple values[^]*$/, '')
    .replace(/^The following errors? occurred:\n */, '')
    .replaceAll(/(--[\w-]+)=.*( cannot also be provided)/g, '$1$2')
    .replace(/^Missing required flag (\S+)/, '--$1 is missing')
    .replaceAll(/\n +Missing required flag (\S+)/g, '; --$1 is missing')
    .replace(/^Missing \d+ required args?:\n([^]*)$/, (_, list: string) => missingArguments(list))
}

/**
 * Turns oclif's list of missing arguments into one sentence. The list has a line `name description`
 * for each argument, and a long description continues on indented lines.
 */
function missingArguments(list: string): string {
  const named = list
    .replaceAll(/\n +/g, ' ')
    .split('\n')
    .flatMap((line) => {
      const [, name, text = ''] = /^(\S+) *(.*)$/.exec(line.trim()) ?? []
      if (name === undefined) return []
      return [
        `${name.toUpperCase()} is missing${text === '' ? '' : ` (${text.replace(/\.$/, '')})`}`,
      ]
    })
  return named.join('; ')
}

/**
 * Describes an error in one line for a log on stderr: the message, its file and Kafka's name for
 * it. If DEBUG is set, it returns the whole error with its stack instead.
 */
export function errorLineOf(error: unknown): string {
  if ((process.env['DEBUG'] ?? '') !== '') return inspect(error)
  const { message, file, kafkaError } = errorToJson(error)
  const place = file === undefined || message.includes(file) ? '' : ` (${file})`
  return `${message}${place}${kafkaError === undefined ? '' : ` [${kafkaError}]`}`
}

/** Returns whether the error means that the reader of our output has exited, as `head` does. */
export function isClosedPipe(error: unknown): boolean {
  const code = errorCodeOf(error)
  return code === 'EPIPE' || code === 'ERR_STREAM_DESTROYED'
}
