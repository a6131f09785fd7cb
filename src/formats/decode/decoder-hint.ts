import { isUtf8 } from 'node:buffer'
import { InvalidInputError } from '../../base/errors.ts'
import { shellQuoted } from '../../base/text/shell-quoted.ts'
import type { LogRecord } from '../../records/record.ts'
import { type FilterOptions, isWanted, type Wanted } from '../../sources/read/filter.ts'
import { keyFormHint } from '../../sources/read/key-form.ts'
import { unframe } from './framing.ts'
import { hasGlueHeader } from './glue.ts'
import { MIRROR_MAKER_DECODERS, type MirrorMakerDecoder, readMirrorMaker } from './mirror-maker.ts'
import { findWindow, WINDOW_KINDS } from './windowed-key.ts'

/** The names of the decoders that a search has already. */
interface Given {
  readonly keyDecoder?: string | undefined
  readonly valueDecoder?: string | undefined
  readonly headerDecoders?: Readonly<Record<string, string>> | undefined
}

const CONNECT_START = /^\s*\{\s*"schema"\s*:\s*(?:\{\s*"type"|null\s*,\s*"payload")/
const NUMBERS: Readonly<Record<number, string>> = { 4: 'int', 8: 'long' }

/** Says why a filter may miss a stored record, and guesses the decoder that would help. */
export function decoderHint(
  record: LogRecord,
  { keys, keyPattern, valuePattern, conditions, headers }: FilterOptions,
  { keyDecoder, valueDecoder, headerDecoders = {} }: Given,
): string | undefined {
  const key = keyPattern !== undefined || keys?.some(isText) ? record.key : null
  const value = valuePattern !== undefined || conditions.length > 0 ? record.value : null
  const isKeyRaw = key !== null && keepsText(keyDecoder)
  const isValueRaw = value !== null && keepsText(valueDecoder)

  const mirrored = (isKeyRaw || isValueRaw) && MIRROR_MAKER_DECODERS.find((it) => fits(it, record))
  if (mirrored)
    return `seems to be a topic of MirrorMaker${keys ? ', whose keys are objects that --key-regex searches' : ''}; try --decoder ${mirrored}`

  const windowed = key && guessWindowed(key)
  // A module, whose path has a dot or a slash, may read the window itself.
  if (windowed && !/[./]/.test(keyDecoder ?? '')) {
    const given = keyDecoder?.split(':').at(-1)
    const inner =
      keepsText(given) && windowed.inner !== 'string' ? windowed.inner : (given ?? 'string')
    const decoder = `${windowed.kind}:${inner}`
    if (decoder.toLowerCase() !== keyDecoder?.toLowerCase())
      return `seems to have windowed keys of Kafka Streams; try --key-decoder ${decoder}`
  }

  const hint = (isKeyRaw && partHint('key', key)) || (isValueRaw && partHint('value', value))
  if (hint) return hint
  if (isKeyRaw && !isText(key)) return `has keys that are not text; try --key-decoder ${guess(key)}`

  for (const { key: name, value: bytes } of record.headers) {
    if (bytes === null || isText(bytes) || Object.hasOwn(headerDecoders, name.toString())) continue
    if (!headers.some((it) => it.value && isText(it.value) && isWanted(name, it.name))) continue
    return `has a header that is not text; try --header-decoder ${shellQuoted(`${name.toString()}=${guess(bytes)}`)}`
  }
  return key !== null && keyDecoder === undefined ? keyFormHint(key, keys) : undefined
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
  if (CONNECT_START.test(bytes.toString('latin1', 0, 64))) return 'connect'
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
