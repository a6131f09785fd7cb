import type { Interfaces } from '@oclif/core'
import { InvalidArgumentError } from '../../base/errors.ts'
import { parseS3Url, refuseStore } from '../../sources/mount/store-paths.ts'

/**
 * What the text of an argument or a flag stands for. That decides what an empty one means, which
 * a script passes if a variable is not set, and whether it may be in a bucket or an archive.
 *
 *   role        meaning                                               an empty one
 *   directory   a directory that the command changes or writes to     is refused
 *   output      a file that the command writes                        is refused
 *   pattern     a regular expression that selects what is removed     is refused
 *   header      the name of headers that are left out                 is refused
 *   secret      what keeps others from testing guesses of contents    is refused
 *   source      logs that are only read                               is refused
 *   input       other files that are only read                        is refused
 *   text        data, a name or a setting                             is left to the command
 */
export type Role =
  | 'directory'
  | 'output'
  | 'pattern'
  | 'header'
  | 'secret'
  | 'source'
  | 'input'
  | 'text'

/** What oclif has parsed. */
export interface CommandLine {
  readonly argv: unknown[]
  readonly args: Record<string, unknown>
  readonly flags: Record<string, unknown>
}

/** A value of the command line. The name is that of the help: `DIR` or `--backup-dir`. */
interface NamedValue {
  readonly name: string
  readonly value: string
  readonly role: Role | undefined
}

/** The first row that fits counts. A flag needs none if its parser refuses an empty value. */
const ROLES: readonly (readonly [role: Role, commands: string, names: string])[] = [
  ['directory', 'redact', '--output'],
  ['pattern', 'erase', '--key-regex --value-regex'],
  ['header', '*', '--drop-header'],
  ['secret', '*', '--secret'],
  // The first arguments are sources instead, as far as the command's `sourceCount` says so.
  ['directory', '*', 'BACKUP DESTINATION DIR PATH ROOT SOURCE A B'],
  ['directory', '*', '--adopt --backup-dir --dir --into --salvage'],
  ['output', '*', '--control-file --html --output --ready-file'],
  ['source', '*', 'LOG --from --remote --to-match'],
  ['input', '*', 'FILE --compare --from-file --key-schema --payload-file --value-schema'],
  ['input', '*', '--command-config --config-file --sasl-password-file --sasl-users'],
  ['input', '*', '--from-command-config --tls-ca --tls-cert --tls-key'],
  // Records, and what selects or formats them.
  ['text', '*', 'KEY --key --value --header --null-marker --key-separator --delimiter'],
  ['text', '*', '--key-regex --value-regex --where --offset --template'],
  ['text', '*', '--columns --key-column --value-column --timestamp-column --from-partition'],
  ['text', '*', '--key-decoder --value-decoder --header-decoder --key-subject --value-subject'],
  // Names, addresses and settings.
  ['text', '*', 'COMMAND --topic --exclude-topic --rename --group --topic-id --cluster-id'],
  ['text', '*', '--from-topic --from-bootstrap-server'],
  ['text', '*', '--bootstrap-server --bootstrap-controller --s3-endpoint --schema-registry'],
  ['text', '*', '--config --listener-name --rack --remote-key --sasl-user --to'],
  ['text', '*', '--assignor --members --then --partitioner --kafka-version --release-version'],
]

const UNSET = 'a variable may not be set'

/** Why an empty value is refused, and what to give instead. */
const REFUSALS = {
  directory: [
    'does not name a directory',
    'name the directory, or write "." if you mean the current one',
  ],
  output: ['does not name a file', 'name the file to write'],
  source: ['does not name a log', 'name the log, or write "." if you mean the current directory'],
  input: ['does not name a file', 'name the file to read'],
  pattern: ['would match every text', '".*" does that on purpose'],
  header: ['does not name a header', "give a header's name, or an expression"],
  secret: [
    'would let anybody test guesses of the contents',
    'without --secret, a random one is taken',
  ],
} as const

/** @param name as the help writes it, such as `DIR` or `--backup-dir` */
export function findRole(command: string, name: string): Role | undefined {
  return ROLES.find(
    ([, commands, names]) =>
      (commands === '*' || commands === command) && names.split(' ').includes(name),
  )?.[0]
}

/**
 * Throws InvalidArgumentError for a value that its role does not allow.
 * @param command.sourceCount how many of the arguments, from the first on, are sources
 */
export function checkRoles(
  line: CommandLine,
  command: {
    readonly id: string
    readonly args: Interfaces.ArgInput | undefined
    readonly sourceCount: number
  },
): void {
  const { id, sourceCount } = command
  const argNames = Object.keys(command.args ?? {}).map((name) => name.toUpperCase())
  // With a cluster, append and import have no directory.
  if (argNames.includes('FILE') && line.flags['bootstrap-server'] !== undefined) argNames.shift()
  const ofArgs = line.argv.map((value, i): NamedValue => {
    const name = argNames[i] ?? argNames.at(-1) ?? ''
    return { name, value: String(value), role: i < sourceCount ? 'source' : findRole(id, name) }
  })
  const ofFlags = Object.entries(line.flags).flatMap(([flag, values]) =>
    [values]
      .flat()
      .filter((value) => typeof value === 'string')
      .map((value) => ({ name: `--${flag}`, value, role: findRole(id, `--${flag}`) })),
  )
  for (const { name, value, role } of [...ofArgs, ...ofFlags]) {
    if (role === undefined || role === 'text') continue
    if (value === '') throw emptyError(name, role)
    const isFile = role === 'input' || role === 'output'
    if (role === 'directory' || (isFile && parseS3Url(value) !== undefined)) refuseStore(value)
  }
}

/** The refusal of an empty value. @param subject such as `--key-regex` */
export function emptyError(subject: string, role: keyof typeof REFUSALS): InvalidArgumentError {
  const [cause, remedy] = REFUSALS[role]
  return new InvalidArgumentError(`${subject} is empty, and ${cause}`, {
    hint: `${UNSET}; ${remedy}`,
  })
}
