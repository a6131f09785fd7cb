import { InvalidArgumentError } from '../../base/errors.ts'
import { checkOptionNames, type OptionNames } from '../../base/text/option-names.ts'
import type { TopicChoice } from '../../sources/locate/source.ts'

const COMMON = 'signal onProgress onNote topic partition'
const SOURCE = `${COMMON} remote remoteKeys s3Endpoint noSignRequest`
const RECORDS = `${SOURCE} allReplicas offset untilOffset timestamp untilTimestamp key where ignoreCase latestPerKey isolation skipDamaged encoding valueDecoder keyDecoder headerDecoders valueSchema keySchema schemaRegistry`
const RECORD_FLAGS =
  'bootstrap-server last max-records max-messages merge control max-decompressed-bytes key-encoding value-encoding key-regex value-regex header tombstones producer-id transactional'

/** Names that people try on any function, and that cannot be ignored. */
const OTHER_NAMES = {
  'bootstrap-server':
    'the functions take paths; "kafkats mirror" copies a running cluster into a directory',
}
const ISOLATION_LEVEL = { 'isolation-level': 'did you mean isolation?' }

/**
 * The options of each function, and the flags of its command without which its result would be wrong. Programs pass one object to
 * several functions, so a flag is not listed if it only changes what is printed, grants a permission, or qualifies a listed flag.
 */
export const OPTION_NAMES = {
  readRecords: namesOf('read', RECORDS, `${RECORD_FLAGS} follow count decoder`, ISOLATION_LEVEL),
  exportRecords: namesOf(
    'export',
    `${RECORDS} output format force resume`,
    `${RECORD_FLAGS} value-as key-as compression escape-formulas`,
    { ...ISOLATION_LEVEL, 'dry-run': 'readRecords selects the same records, and writes nothing' },
  ),
  verify: namesOf('verify', `${SOURCE} deep failOn threads`, 'min-severity'),
  info: namesOf('info', SOURCE, ''),
  topics: namesOf('topics', `${SOURCE} onError internal fast by`, 'bootstrap-server'),
  groups: namesOf(
    'groups',
    `${SOURCE} onError now`,
    'bootstrap-server group reset-offsets to-earliest to-latest to-offset to-datetime by-duration to-current shift-by from-file',
  ),
  recover: namesOf(
    'recover',
    `${COMMON} dryRun acceptLoss backup backupDir brokerIsStopped recoveryPoint from remoteKeys s3Endpoint noSignRequest`,
    'salvage config kafka-version no-backup only-voter',
  ),
} as const

export type FunctionName = keyof typeof OPTION_NAMES

function namesOf(
  command: string,
  known: string,
  flags: string,
  others: Readonly<Record<string, string>> = {},
): OptionNames {
  const lacking = (flags.match(/\S+/g) ?? []).map(
    (flag) => [flag, `only the command ${command} has --${flag}`] as const,
  )
  return {
    known: known.split(' '),
    deprecated: ['buckets', 'command', 'onLeftOut', 'takeFinding'],
    refused: new Map([...Object.entries({ ...OTHER_NAMES, ...others }), ...lacking]),
  }
}

/** Checks what all functions take. Throws InvalidArgumentError, also for an empty list, of which `verify` would say that it is sound. */
export function checkedPaths(
  name: FunctionName,
  path: string | readonly string[],
  options: Pick<TopicChoice, 'partition'> & { readonly topic?: unknown },
): readonly string[] {
  checkOptionNames(options, name, OPTION_NAMES[name])
  if (options.partition !== undefined && options.topic === undefined) {
    throw new InvalidArgumentError('the option partition needs the option topic')
  }
  if (typeof (options.partition ?? 0) !== 'number')
    throw new InvalidArgumentError('the option partition must be a number')
  const paths = [path].flat()
  if (paths.length > 0 && paths.every((each) => typeof each === 'string' && each !== ''))
    return paths
  throw new InvalidArgumentError('name a path, or a list of paths')
}

/** Throws InvalidArgumentError unless an option is absent or one of its choices. A program without types may pass any text. */
export function checkChoice(name: string, value: unknown, choices: readonly string[]): void {
  if (value === undefined || choices.some((choice) => choice === value)) return
  throw new InvalidArgumentError(`the option ${name} must be one of ${choices.join(', ')}`)
}
