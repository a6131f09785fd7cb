/**
 * Checks the text values of a command line for every command, before it runs. It refuses an empty
 * value where that would be dangerous, and a bucket or an archive where the command needs the disk.
 * A new argument or text flag needs an entry in `ROLES`.
 */
import type { Interfaces } from '@oclif/core'
import { InvalidArgumentError } from '../../base/errors.ts'
import { parseS3Url, refuseStore } from '../../sources/mount/store-paths.ts'

/**
 * The role of an argument or a flag, which is the kind of thing that its text stands for. The role
 * decides whether the value may be empty, as it is if a script passes an unset variable, and
 * whether it may be in a bucket or an archive.
 *
 *    role        meaning                                               an empty value
 *    directory   a directory that the command changes or writes to     is refused
 *    output      a file that the command writes                        is refused
 *    pattern     a regular expression that selects what is removed     is refused
 *    header      the name of headers that are left out                 is refused
 *    secret      the secret with which `redact` hides contents         is refused
 *    source      logs that are only read                               is refused
 *    input       other files that are only read                        is refused
 *    text        data, a name or a setting                             is left to the command
 */
export type ValueRole =
  | 'directory'
  | 'output'
  | 'pattern'
  | 'header'
  | 'secret'
  | 'source'
  | 'input'
  | 'text'

/** A command line as oclif has parsed it. `argv` has all positional arguments. */
export interface CommandLine {
  readonly argv: unknown[]
  readonly args: Record<string, unknown>
  readonly flags: Record<string, unknown>
}

/**
 * One value of the command line, under the name that the help gives it, such as `DIR` or
 * `--backup-dir`.
 */
interface NamedValue {
  readonly name: string
  readonly value: string
  readonly role: ValueRole | undefined
}

/**
 * The role of each argument and flag. `commands` is a command's id, or `*` for all, and the first
 * matching row applies. A flag needs no row if its parser refuses an empty value.
 */
const ROLES: readonly (readonly [role: ValueRole, commands: string, names: string])[] = [
  ['directory', 'redact', '--output'],
  ['pattern', 'erase', '--key-regex --value-regex'],
  ['header', '*', '--drop-header'],
  ['secret', '*', '--secret'],
  // The first `sourceCount` arguments of a command have the role `source` instead, whatever their
  // names.
  ['directory', '*', 'BACKUP DESTINATION DIR PATH ROOT SOURCE A B'],
  ['directory', '*', '--adopt --backup-dir --dir --into --salvage'],
  ['output', '*', '--control-file --html --output --ready-file'],
  ['source', '*', 'LOG --from --remote --to-match'],
  ['input', '*', 'FILE --compare --from-file --key-schema --payload-file --value-schema'],
  ['input', '*', '--command-config --config-file --sasl-password-file --sasl-users'],
  ['input', '*', '--from-command-config --tls-ca --tls-cert --tls-key'],
  // These values are records, or select or format records.
  ['text', '*', 'KEY --key --value --header --null-marker --key-separator --delimiter'],
  ['text', '*', '--key-regex --value-regex --where --offset --template'],
  ['text', '*', '--columns --key-column --value-column --timestamp-column --from-partition'],
  ['text', '*', '--key-decoder --value-decoder --header-decoder --key-subject --value-subject'],
  // These values are names, addresses and settings.
  ['text', '*', 'COMMAND --topic --exclude-topic --rename --group --topic-id --cluster-id'],
  ['text', '*', '--from-topic --from-bootstrap-server --connect-to --from-connect-to'],
  ['text', '*', '--bootstrap-server --bootstrap-controller --s3-endpoint --schema-registry'],
  ['text', '*', '--config --listener-name --rack --remote-key --sasl-user --to'],
  ['text', '*', '--assignor --members --then --partitioner --kafka-version --release-version'],
]

const UNSET = 'a variable may not be set'

/** For each role, the reason why an empty value is refused, and the advice for the hint. */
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

/**
 * Returns the role of an argument or a flag of a command, or undefined if `ROLES` has none.
 * @param name the name as the help writes it, such as `DIR` or `--backup-dir`
 */
export function findRole(command: string, name: string): ValueRole | undefined {
  return ROLES.find(
    ([, commands, names]) =>
      (commands === '*' || commands === command) && names.split(' ').includes(name),
  )?.[0]
}

/**
 * Throws InvalidArgumentError for a value of the command line that its role does not allow.
 * @param command.sourceCount how many of the positional arguments, counted from the first, are
 * sources
 */
export function checkValueRoles(
  line: CommandLine,
  command: {
    readonly id: string
    readonly args: Interfaces.ArgInput | undefined
    readonly sourceCount: number
  },
): void {
  const { id, sourceCount } = command
  const argNames = Object.keys(command.args ?? {}).map((name) => name.toUpperCase())
  // With a cluster, append and import take no DIR, so their first argument is already a FILE.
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
    // A directory to change must be on the disk, and not in a bucket or an archive. A file is
    // refused only if it is an s3:// URL.
    if (role === 'directory' || (isFile && parseS3Url(value) !== undefined)) refuseStore(value)
  }
}

/**
 * Returns the error for an empty value in a role.
 * @param subject the name of the value for the message, such as `--key-regex`
 */
export function emptyError(subject: string, role: keyof typeof REFUSALS): InvalidArgumentError {
  const [cause, remedy] = REFUSALS[role]
  return new InvalidArgumentError(`${subject} is empty, and ${cause}`, {
    hint: `${UNSET}; ${remedy}`,
  })
}
