/**
 * Guesses from a record's bytes which decoder the user has forgotten. A filter such as `--key`
 * compares text, so it misses keys and values that are in a binary format. The hints are phrased to
 * follow the name of a topic.
 */
import { isUtf8 } from 'node:buffer'
import { InvalidInputError } from '../../base/errors.ts'
import { shellQuoted } from '../../base/text/shell-quoted.ts'
import type { LogRecord, RecordHeader } from '../../records/record.ts'
import { type FilterOptions, isWanted, type WantedBytes } from '../../read/filter/record-filter.ts'
import { keyFormHint } from '../../read/filter/key-form.ts'
import { unframe } from './schemas/framing.ts'
import { hasGlueHeader } from './schemas/glue.ts'
import { MIRROR_MAKER_DECODERS, type MirrorMakerDecoder, readMirrorMaker } from './mirror-maker.ts'
import { namesSchema } from './schemas/ids.ts'
import { findWindow, WINDOW_KINDS } from './windowed-key.ts'

/** The names of the decoders that the user has chosen. */
interface ChosenDecoders {
  readonly keyDecoder?: string | undefined
  readonly valueDecoder?: string | undefined
  readonly headerDecoders?: Readonly<Record<string, string>> | undefined
}

const CONNECT_START = /^\s*\{\s*"schema"\s*:\s*(?:\{\s*"type"|null\s*,\s*"payload")/
/**
 * Matches a key that is plain text. It may contain tabs and line breaks, but not at its start,
 * because Avro and Protobuf begin with such bytes.
 */
const TEXT_KEY = /^(?:\P{Cc}[\P{Cc}\t\n\r]*)?$/u
/** The decoder of the numbers that have each size in bytes. */
const NUMBER_DECODERS: Readonly<Record<number, string>> = { 4: 'int', 8: 'long' }

/** The description of a key that a filter cannot match until it is decoded. */
export interface EncodedKey {
  /** The hint that suggests a decoder, phrased to follow the name of a topic. */
  readonly hint: string
  /** Whether the key names or embeds a schema, which shows that it is not just stray bytes. */
  readonly hasSchema: boolean
}

/**
 * Returns a hint that says why the filter may miss a stored record and which decoder would help, or
 * undefined if the record gives no reason for one.
 */
export function decoderHint(
  record: LogRecord,
  { keys, keyPattern, valuePattern, conditions, headers }: FilterOptions,
  { keyDecoder, valueDecoder, headerDecoders = {} }: ChosenDecoders,
): string | undefined {
  const key = keyPattern !== undefined || keys?.some(isTextKey) ? record.key : null
  const value = valuePattern !== undefined || conditions.length > 0 ? record.value : null
  // A key or value is "raw" if the filter looks at it and no decoder changes its stored bytes.
  const isKeyRaw = key !== null && keepsText(keyDecoder)
  const isValueRaw = value !== null && keepsText(valueDecoder)

  const hint =
    ((isKeyRaw || isValueRaw) && mirrorMakerHint(record, keys !== undefined)) ||
    (key && windowHint(key, keyDecoder)) ||
    (isKeyRaw && keyHint(key, record.headers)) ||
    (isValueRaw && partHint('value', value))
  if (hint) return hint

  for (const { key: name, value: bytes } of record.headers) {
    if (bytes === null || isText(bytes) || Object.hasOwn(headerDecoders, name.toString())) continue
    // A binary header matters only if the filter compares a header of this name with text.
    if (!headers.some((it) => it.value && isText(it.value) && isWanted(name, it.name))) continue
    return `has a header that is not text; try --header-decoder ${shellQuoted(`${name.toString()}=${guessDecoder(bytes)}`)}`
  }
  return key !== null && keyDecoder === undefined ? keyFormHint(key, keys) : undefined
}

/**
 * Describes the record's key if it must be decoded before the filter can match it, and otherwise
 * returns undefined. A key needs no decoder if the filter asks for its stored bytes.
 *
 * @param record the record as the filter has seen it. Its key is still encoded if a decoder has
 * failed, or has only converted the bytes to text.
 */
export function findEncodedKey(record: LogRecord, { keys }: FilterOptions): EncodedKey | undefined {
  const key = record.innerKey ?? record.key
  if (key === null) return undefined
  // A regular expression can search Connect's JSON as it is, and a key that the user gives in that
  // form can match too.
  if (isConnectJson(key) && (keys?.some(isConnectJson) ?? true)) return undefined
  // The user has given a binary key, so the filter compares stored bytes on purpose.
  if (!isTextKey(key) && keys?.every(isTextKey) === false) return undefined
  // A schema id in a header describes the stored key, so it is ignored once the key is decoded.
  const headers = record.keyJson === undefined ? record.headers : []
  const hint =
    mirrorMakerHint(record, keys !== undefined) ?? windowHint(key) ?? keyHint(key, headers)
  if (hint === undefined) return undefined
  return { hint, hasSchema: isConnectJson(key) || namesSchema(key, { headers, part: 'key' }) }
}

function mirrorMakerHint(record: LogRecord, wantsKeys: boolean): string | undefined {
  const decoder = MIRROR_MAKER_DECODERS.find((it) => fitsMirrorMaker(it, record))
  return (
    decoder &&
    `seems to be a topic of MirrorMaker${wantsKeys ? ', whose keys are objects that --key-regex searches' : ''}; try --decoder ${decoder}`
  )
}

function windowHint(key: Buffer, keyDecoder = 'string'): string | undefined {
  const windowed = guessWindowed(key)
  // A decoder module, whose path has a dot or a slash, may read the window itself.
  if (windowed === undefined || /[./]/.test(keyDecoder)) return undefined
  const given = keyDecoder.split(':').at(-1)
  const inner = keepsText(given) && windowed.inner !== 'string' ? windowed.inner : given
  const decoder = `${windowed.kind}:${inner}`
  return decoder.toLowerCase() === keyDecoder.toLowerCase()
    ? undefined
    : `seems to have windowed keys of Kafka Streams; try --key-decoder ${decoder}`
}

function keyHint(key: Buffer, headers: readonly RecordHeader[]): string | undefined {
  if (!hasGlueHeader(key) && namesSchema(key, { headers, part: 'key' })) {
    const { bytes, indexes } = unframe(key, headers, 'key')
    const isInHeader = bytes === key
    const decoder = guessFramed(bytes, isInHeader ? Buffer.concat([indexes, bytes]) : bytes)
    // With its id in a header, such a key is plain JSON, which the filter can match as it is.
    if (isInHeader && decoder === 'json-schema') return undefined
    // The schema's decoder is suggested first because it fails for a number, whereas `long` would
    // accept any eight bytes.
    const number = isInHeader ? undefined : NUMBER_DECODERS[key.length]
    return `has keys that are not text; try --key-decoder ${decoder}${number ? ` (or ${number}, if they are numbers)` : ''}`
  }
  const hint = partHint('key', key)
  if (hint !== undefined || isTextKey(key)) return hint
  const decoder = NUMBER_DECODERS[key.length] ?? (key.length === 16 ? 'uuid' : undefined)
  return decoder === undefined
    ? 'has keys that are not text; give their decoder with --key-decoder and --key-schema, or the bytes of a key with --key-encoding hex'
    : `has keys that are not text; try --key-decoder ${decoder}`
}

/**
 * Guesses the decoder for the bytes that follow a schema id.
 *
 * @param withIndexes the same bytes, preceded by Protobuf's message indexes if there are any
 */
function guessFramed(bytes: Buffer, withIndexes: Buffer): string {
  if (/^(?:\{\s*"|".*"$|-?\d+$)/s.test(bytes.toString('latin1'))) return 'json-schema'
  // The first message of a schema has the index 0, and the tag of its field 1 is 8 for a number or
  // 10 for a string.
  const [index, tag] = withIndexes
  return index === 0 && (tag === 8 || tag === 10) ? 'protobuf' : 'avro'
}

function partHint(part: 'key' | 'value', bytes: Buffer): string | undefined {
  if (hasGlueHeader(bytes))
    return `seems to have ${part}s of AWS Glue; try --${part}-decoder avro or protobuf with --${part}-schema, or json-schema`
  const decoder = guessDecoder(bytes)
  if (decoder === 'connect' && bytes.includes('"io.debezium.connector.'))
    return `has ${part}s of Debezium; try --${part}-decoder debezium, which gives the payload and reads its times and decimals`
  if (decoder === 'connect')
    return `has ${part}s with a schema of Kafka Connect; try --${part}-decoder connect, which gives the payload and reads its decimals`
  return decoder === NUMBER_DECODERS[bytes.length]
    ? `has ${part}s that are not text; try --${part}-decoder ${decoder}`
    : undefined
}

/**
 * Guesses the window kind of a Kafka Streams key, and the decoder of its inner key. If several
 * layouts fit, one whose inner key is text is preferred.
 */
function guessWindowed(key: Buffer): { readonly kind: string; readonly inner: string } | undefined {
  const all = WINDOW_KINDS.flatMap((kind) => {
    const inner = findWindow(kind, key)?.inner
    // The leading zeros of a schema id can be mistaken for the start of a timestamp.
    const isInId = inner !== undefined && inner.length < 4 && inner[0] === 0
    return inner?.length && !isInId ? [{ kind, inner: guessDecoder(inner) }] : []
  })
  return all.find(({ inner }) => inner === 'string') ?? all[0]
}

function guessDecoder(bytes: Buffer): string {
  if (isConnectJson(bytes)) return 'connect'
  if (isText(bytes)) return 'string'
  const isFramed = hasGlueHeader(bytes) || unframe(bytes, [], 'key').schema !== undefined
  return NUMBER_DECODERS[bytes.length] ?? (isFramed ? 'avro' : bytes.length === 16 ? 'uuid' : 'hex')
}

function fitsMirrorMaker(name: MirrorMakerDecoder, { key, value }: LogRecord): boolean {
  if (key === null || value === null || isText(key)) return false
  try {
    readMirrorMaker(name, 'key', key)
    readMirrorMaker(name, 'value', value)
    return true
  } catch (error) {
    if (error instanceof InvalidInputError) return false
    throw error
  }
}

/** Whether a decoder leaves the stored text as it is. That also holds if no decoder is given. */
export function keepsText(decoder = 'string'): boolean {
  return /^(?:string|json)$/i.test(decoder)
}

/**
 * Whether bytes are UTF-8 without zero bytes. Small binary numbers are valid UTF-8 too, but they
 * contain zeros.
 */
function isText(bytes: WantedBytes): boolean {
  return typeof bytes === 'string' || (isUtf8(bytes) && !bytes.includes(0))
}

function isTextKey(key: WantedBytes): boolean {
  return isText(key) && TEXT_KEY.test(Buffer.from(key).toString())
}

function isConnectJson(bytes: WantedBytes): boolean {
  return CONNECT_START.test(Buffer.from(bytes.slice(0, 64)).toString('latin1'))
}
