/**
 * Checks the arguments of the public function `openLog` and of the methods of the log that it
 * returns, and converts them to their internal form. The checks run at run time, because a
 * JavaScript caller has no compiler to do them. All of them throw InvalidArgumentError.
 */
import { types } from 'node:util'
import { InvalidArgumentError } from '../base/errors.ts'
import { queueMicrotask } from '../base/platform/timers.ts'
import {
  BOOLEAN,
  checkArgument,
  checkedOptions,
  FUNCTION,
  INTEGER,
  isPlainObject,
  OBJECT,
  oneOf,
  type OptionTypes,
  PATH,
  SIGNAL,
  TIME,
  wrongArgument,
} from '../base/text/options.ts'
import { COMPRESSION_TYPES } from '../records/compression.ts'
import { isBytes } from '../records/new-record.ts'
import type { RecordInput } from '../records/record.ts'
import { isolationOf } from '../read/transactions/committed-records.ts'
import type { SourceSelection } from '../read/partition/listing-pass.ts'
import { type ConfigProperties, parseLogConfig } from '../storage/index.ts'
import { warn } from '../base/platform/warn.ts'
import type { TruncateGoal } from '../operations/truncate/run.ts'
import type {
  AppendLogOptions,
  DeleteRecordsOptions,
  OpenLogOptions,
  ReadLogOptions,
  RecordToAppend,
  TruncateLogOptions,
} from './record-log.ts'
import { MAX_INT32 } from '../base/bytes/limits.ts'

/** {@link OpenLogOptions} with their defaults. */
export type LogSettings = {
  readonly [Name in Exclude<keyof OpenLogOptions, 'config' | 'cleanupIntervalMs'>]-?: NonNullable<
    OpenLogOptions[Name]
  >
} & { readonly config: ConfigProperties; readonly cleanupIntervalMs: number | undefined }

/** The checked options of `RecordLog.read`. */
export interface LogReadSelection extends SourceSelection {
  readonly startAt: bigint | undefined
  readonly follow: boolean
}

/** Where a truncation makes the log end: at an offset, or after a leader epoch. */
export type TruncationTarget = Extract<TruncateGoal, { kind: 'to-offset' | 'to-epoch' }>

const OPEN_TYPES: OptionTypes<OpenLogOptions> = {
  sync: BOOLEAN,
  compression: oneOf(COMPRESSION_TYPES),
  config: OBJECT,
  cleanupIntervalMs: {
    expected: `a number from 1 to ${MAX_INT32}`,
    // Node's timers treat a longer interval as 1 ms.
    accepts: (value) => typeof value === 'number' && value >= 1 && value <= MAX_INT32,
  },
  readOnly: BOOLEAN,
  acceptLoss: BOOLEAN,
  onNote: FUNCTION,
}

const APPEND_TYPES: OptionTypes<AppendLogOptions> = { expectedOffset: INTEGER }

const READ_TYPES: OptionTypes<ReadLogOptions> = {
  offset: INTEGER,
  last: INTEGER,
  untilOffset: INTEGER,
  timestamp: TIME,
  untilTimestamp: TIME,
  isolation: oneOf(['read_uncommitted', 'read_committed']),
  follow: BOOLEAN,
  signal: SIGNAL,
}

export function logSettingsOf(dir: string, options: OpenLogOptions): LogSettings {
  checkArgument(dir, 'the directory', PATH)
  checkedOptions(options, 'openLog', OPEN_TYPES)
  const { sync = true, compression = 'none', readOnly = false, acceptLoss = false } = options
  const { config: given = {}, onNote = warn, cleanupIntervalMs } = options
  const config = Object.fromEntries(
    Object.entries(given).map(([name, value]) => [name, String(value)]),
  )
  parseLogConfig(config)
  // The caller's `onNote` runs in a later microtask, so that an error in it cannot interrupt the
  // log's work.
  const noteLater = (text: string): void => queueMicrotask(() => onNote(text))
  return { sync, compression, config, cleanupIntervalMs, readOnly, acceptLoss, onNote: noteLater }
}

export function readSelectionOf(options: ReadLogOptions): LogReadSelection {
  const { isolation, follow = false } = checkedOptions(options, 'read', READ_TYPES)
  const optional = (name: keyof ReadLogOptions, convert: typeof timeArgument): bigint | undefined =>
    options[name] === undefined ? undefined : convert(options[name], `the option ${name}`)
  const last = optional('last', integerArgument)
  if (last !== undefined && last < 0n)
    throw wrongArgument('the option last', 'at least 0', options.last)
  if (last !== undefined && (options.offset ?? options.timestamp) !== undefined)
    throw new InvalidArgumentError('read takes the option last only without offset and timestamp')
  return {
    last: last === undefined ? undefined : Number(last),
    startAt: optional('offset', integerArgument),
    endOffset: optional('untilOffset', integerArgument),
    startTimestamp: optional('timestamp', timeArgument),
    endTimestamp: optional('untilTimestamp', timeArgument),
    isolation: isolationOf(isolation),
    follow,
  }
}

export function truncationTargetOf(options: TruncateLogOptions): TruncationTarget {
  const { toOffset, toEpoch } = checkedOptions(options, 'truncate', {
    toOffset: INTEGER,
    toEpoch: INTEGER,
  })
  if ((toOffset === undefined) === (toEpoch === undefined))
    throw new InvalidArgumentError('truncate needs either toOffset or toEpoch')
  return toEpoch === undefined
    ? { kind: 'to-offset', offset: integerArgument(toOffset, 'the option toOffset') }
    : { kind: 'to-epoch', epoch: Number(integerArgument(toEpoch, 'the option toEpoch')) }
}

export function newLogStartOf(options: DeleteRecordsOptions): bigint {
  checkedOptions(options, 'deleteRecords', { beforeOffset: INTEGER })
  return integerArgument(options.beforeOffset, 'the option beforeOffset')
}

/**
 * Returns the option `expectedOffset` from the arguments of `append` after the first, or undefined
 * if it is not given.
 *
 * Further records and unknown options are refused, because they would be dropped silently. The
 * extra arguments that `map`, `forEach` or a stream pass to a callback are ignored, so that
 * `append` can be used as one.
 */
export function expectedOffsetOf(first: unknown, further: readonly unknown[]): bigint | undefined {
  const [second, third] = further
  // `append` was called as a callback: the methods of an array pass an index next, and `forEach` of
  // a Map or a Set passes a key and the collection.
  if (typeof second === 'number' || types.isMap(third) || types.isSet(third)) return undefined
  const hasOptions = isPlainObject(second) && 'expectedOffset' in second
  if (further.slice(Number(hasOptions)).some((each) => wouldBeDropped(each, first))) {
    throw new InvalidArgumentError(
      'append takes nothing after its first argument but { expectedOffset }',
      {
        hint: 'pass several records as an array, and other options to openLog',
      },
    )
  }
  if (!hasOptions) return undefined
  const { expectedOffset } = checkedOptions<AppendLogOptions>(second, 'append', APPEND_TYPES)
  if (expectedOffset === undefined) return undefined
  if (expectedOffset < 0)
    throw wrongArgument('the option expectedOffset', 'at least 0', expectedOffset)
  return BigInt(expectedOffset)
}

/**
 * Whether an extra argument of `append` looks like a record or an option, which the caller expects
 * to have an effect.
 */
function wouldBeDropped(argument: unknown, first: unknown): boolean {
  // A bare bigint was probably meant as `expectedOffset`.
  if (typeof argument === 'bigint') return true
  if (typeof argument !== 'object' || argument === null) return false
  if (Array.isArray(argument)) return true
  const prototype: unknown = Object.getPrototypeOf(argument)
  // The test avoids `Object.prototype`, because an object literal of another realm, as in Jest, has
  // a different one.
  const isLiteral = prototype === null || Object.getPrototypeOf(prototype) === null
  // The methods of a stream, such as `forEach`, pass `{ signal }` to their callback.
  if (isLiteral) return Object.keys(argument).some((name) => name !== 'signal')
  // An instance of the same class as the first argument is probably another record.
  return prototype === Object.getPrototypeOf(first ?? 0)
}

/**
 * The fields that `read` and `readRecords` add to a record. They are ignored when such a record is
 * appended, because the log assigns them anew.
 */
const IGNORED_FIELDS = new Set([
  ...['topic', 'partition', 'offset', 'timestampType', 'partitionLeaderEpoch'],
  ...['producerId', 'producerEpoch', 'sequence', 'isTransactional'],
])

/**
 * Converts a caller's record into the input of a batch builder. An unknown field is refused,
 * because an application's event that is passed in place of a record would be stored as an empty
 * record.
 */
export function inputOf(record: RecordToAppend): RecordInput {
  if (record?.value === undefined) refuseNonRecord(record)
  for (const name in record) {
    if (name === 'value' || name === 'key' || name === 'headers' || name === 'timestamp') continue
    if ('offset' in record && IGNORED_FIELDS.has(name)) continue
    throw new InvalidArgumentError(
      `a record has no field ${name}, only key, value, headers and timestamp`,
      { hint: 'store an object as { value: JSON.stringify(object) }' },
    )
  }
  const key = bytesOf(record.key, 'the key of a record')
  const value = bytesOf(record.value, 'the value of a record')
  const { headers } = record
  return headers === undefined || headers === null
    ? { key, value }
    : { key, value, headers: headersOf(headers) }
}

/**
 * Throws unless a record without a value is a plain object. An iterator or a promise has no fields
 * of its own, and would be stored as an empty record.
 */
function refuseNonRecord(record: object): void {
  const members = ['then', 'next', Symbol.iterator, Symbol.asyncIterator]
  if (isPlainObject(record) && !members.some((name) => name in record)) return
  throw wrongArgument('a record', 'an object such as { key, value }', record)
}

function headersOf(headers: unknown): NonNullable<RecordInput['headers']> {
  const isList = typeof headers === 'object' && headers !== null && Symbol.iterator in headers
  if (!isList && !isPlainObject(headers))
    throw wrongArgument('the headers of a record', 'an object or a list', headers)
  const list = isList ? (headers as Iterable<unknown>) : Object.entries(headers as object)
  return Array.from(list, (header) => {
    const isPair = Array.isArray(header) && header.length === 2
    const { key, value, ...others } = (
      isPair ? { key: header[0] as unknown, value: header[1] as unknown } : Object(header)
    ) as Record<string, unknown>
    const name = bytesOf(key, 'the key of a header')
    if (name === null || Object.keys(others).length > 0)
      throw wrongArgument('a header', '{ key, value } or [key, value]', header)
    return { key: name, value: bytesOf(value, 'the value of a header') }
  })
}

function bytesOf(field: unknown, what: string): Uint8Array | null {
  if (field === undefined || field === null) return null
  if (typeof field === 'string') return Buffer.from(field)
  if (isBytes(field)) return field
  const isMemory = types.isAnyArrayBuffer(field) || ArrayBuffer.isView(field)
  const way = isMemory
    ? 'a Uint8Array over its bytes'
    : typeof field === 'object'
      ? 'JSON.stringify'
      : 'String'
  throw new InvalidArgumentError(
    `${what} must be a string, bytes or null, but it is of type ${typeof field}; convert it with ${way}`,
  )
}

export function timeArgument(value: unknown, what: string): bigint {
  return checkArgument(value, what, TIME) as bigint
}

export function integerArgument(value: unknown, what: string): bigint {
  return checkArgument(value, what, INTEGER) as bigint
}
