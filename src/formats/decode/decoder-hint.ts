import { isUtf8 } from 'node:buffer'
import { InvalidInputError } from '../../base/errors.ts'
import { shellQuoted } from '../../base/text/shell-quoted.ts'
import type { LogRecord, RecordHeader } from '../../records/record.ts'
import { type FilterOptions, isWanted, type Wanted } from '../../sources/read/filter.ts'
import { keyFormHint } from '../../sources/read/key-form.ts'
import { unframe } from './framing.ts'
import { hasGlueHeader } from './glue.ts'
import { MIRROR_MAKER_DECODERS, type MirrorMakerDecoder, readMirrorMaker } from './mirror-maker.ts'
import { namesSchema } from './schema-ids.ts'
import { findWindow, WINDOW_KINDS } from './windowed-key.ts'

/** The names of the decoders that a search has already. */
interface Given {
  readonly keyDecoder?: string | undefined
  readonly valueDecoder?: string | undefined
  readonly headerDecoders?: Readonly<Record<string, string>> | undefined
}

const CONNECT_START = /^\s*\{\s*"schema"\s*:\s*(?:\{\s*"type"|null\s*,\s*"payload")/
/** Text keys may have tabs and line breaks, but Avro and Protobuf begin with such bytes. */
const TEXT_KEY = /^(?:\P{Cc}[\P{Cc}\t\n\r]*)?$/u
const NUMBERS: Readonly<Record<number, string>> = { 4: 'int', 8: 'long' }

/** A key that a filter cannot see into. */
export interface EncodedKey {
  /** Names the decoder, in words that follow the name of a topic. */
  readonly hint: string
  /** The key names or carries a schema, so it is not just stray bytes. */
  readonly hasSchema: boolean
}

/** Says why a filter may miss a stored record, and guesses the decoder that would help. */
export function decoderHint(
  record: LogRecord,
  { keys, keyPattern, valuePattern, conditions, headers }: FilterOptions,
  { keyDecoder, valueDecoder, headerDecoders = {} }: Given,
): string | undefined {
  const key = keyPattern !== undefined || keys?.some(isTextKey) ? record.key : null
  const value = valuePattern !== undefined || conditions.length > 0 ? record.value : null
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
    if (!headers.some((it) => it.value && isText(it.value) && isWanted(name, it.name))) continue
    return `has a header that is not text; try --header-decoder ${shellQuoted(`${name.toString()}=${guess(bytes)}`)}`
  }
  return key !== null && keyDecoder === undefined ? keyFormHint(key, keys) : undefined
}

/**
 * Tells whether a key needs a decoder before a filter can judge it. A key that is wanted as its stored bytes needs none.
 * @param record as the filter has seen it. A decoder that has failed, or has only made text of the bytes, leaves the key encoded.
 */
export function findEncodedKey(record: LogRecord, { keys }: FilterOptions): EncodedKey | undefined {
  const key = record.innerKey ?? record.key
  if (key === null) return undefined
  // A regular expression sees all of Connect's JSON, and so does a wanted key of that form.
  if (isConnectJson(key) && (keys?.some(isConnectJson) ?? true)) return undefined
  if (!isTextKey(key) && keys?.every(isTextKey) === false) return undefined
  const headers = record.keyJson === undefined ? record.headers : []
  const hint =
    mirrorMakerHint(record, keys !== undefined) ?? windowHint(key) ?? keyHint(key, headers)
  if (hint === undefined) return undefined
  return { hint, hasSchema: isConnectJson(key) || namesSchema(key, { headers, part: 'key' }) }
}

function mirrorMakerHint(record: LogRecord, wantsKeys: boolean): string | undefined {
  const decoder = MIRROR_MAKER_DECODERS.find((it) => fits(it, record))
  return (
    decoder &&
    `seems to be a topic of MirrorMaker${wantsKeys ? ', whose keys are objects that --key-regex searches' : ''}; try --decoder ${decoder}`
  )
}

function windowHint(key: Buffer, keyDecoder = 'string'): string | undefined {
  const windowed = guessWindowed(key)
  // A module, whose path has a dot or a slash, may read the window itself.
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
    if (isInHeader && decoder === 'json-schema') return undefined
    // A schema's decoder goes first because it fails for a number, whereas `long` would take any eight bytes.
    const number = isInHeader ? undefined : NUMBERS[key.length]
    return `has keys that are not text; try --key-decoder ${decoder}${number ? ` (or ${number}, if they are numbers)` : ''}`
  }
  const hint = partHint('key', key)
  if (hint !== undefined || isTextKey(key)) return hint
  const decoder = NUMBERS[key.length] ?? (key.length === 16 ? 'uuid' : undefined)
  return decoder === undefined
    ? 'has keys that are not text; give their decoder with --key-decoder and --key-schema, or the bytes of a key with --key-encoding hex'
    : `has keys that are not text; try --key-decoder ${decoder}`
}

/**
 * Guesses the format of what follows a schema id.
 * @param withIndexes the same bytes after the message indexes of Protobuf, if there are any
 */
function guessFramed(bytes: Buffer, withIndexes: Buffer): string {
  if (/^(?:\{\s*"|".*"$|-?\d+$)/s.test(bytes.toString('latin1'))) return 'json-schema'
  // The first message of a schema has the index 0, and its first field is a number (8) or a text (10).
  const [index, tag] = withIndexes
  return index === 0 && (tag === 8 || tag === 10) ? 'protobuf' : 'avro'
}

function partHint(part: 'key' | 'value', bytes: Buffer): string | undefined {
  if (hasGlueHeader(bytes))
    return `seems to have ${part}s of AWS Glue; try --${part}-decoder avro or protobuf with --${part}-schema, or json-schema`
  const decoder = guess(bytes)
  if (decoder === 'connect' && bytes.includes('"io.debezium.connector.'))
    return `has ${part}s of Debezium; try --${part}-decoder debezium, which gives the payload and reads its times and decimals`
  if (decoder === 'connect')
    return `has ${part}s with a schema of Kafka Connect; try --${part}-decoder connect, which gives the payload and reads its decimals`
  return decoder === NUMBERS[bytes.length]
    ? `has ${part}s that are not text; try --${part}-decoder ${decoder}`
    : undefined
}

/** Several layouts can fit a key, so one that leaves a text goes first. */
function guessWindowed(key: Buffer): { readonly kind: string; readonly inner: string } | undefined {
  const all = WINDOW_KINDS.flatMap((kind) => {
    const inner = findWindow(kind, key)?.inner
    // The zeros of a schema's id also pass for the start of a time.
    const isInId = inner !== undefined && inner.length < 4 && inner[0] === 0
    return inner?.length && !isInId ? [{ kind, inner: guess(inner) }] : []
  })
  return all.find(({ inner }) => inner === 'string') ?? all[0]
}

function guess(bytes: Buffer): string {
  if (isConnectJson(bytes)) return 'connect'
  if (isText(bytes)) return 'string'
  const isFramed = hasGlueHeader(bytes) || unframe(bytes, [], 'key').schema !== undefined
  return NUMBERS[bytes.length] ?? (isFramed ? 'avro' : bytes.length === 16 ? 'uuid' : 'hex')
}

function fits(name: MirrorMakerDecoder, { key, value }: LogRecord): boolean {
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

export function keepsText(decoder = 'string'): boolean {
  return /^(?:string|json)$/i.test(decoder)
}

/** Small numbers are valid UTF-8, but they have zero bytes. */
function isText(bytes: Wanted): boolean {
  return typeof bytes === 'string' || (isUtf8(bytes) && !bytes.includes(0))
}

function isTextKey(key: Wanted): boolean {
  return isText(key) && TEXT_KEY.test(Buffer.from(key).toString())
}

function isConnectJson(bytes: Wanted): boolean {
  return CONNECT_START.test(Buffer.from(bytes.slice(0, 64)).toString('latin1'))
}
