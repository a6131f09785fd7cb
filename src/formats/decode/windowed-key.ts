import { InvalidInputError } from '../../base/errors.ts'
import { type ColumnType, TypedValue } from './types/column-type.ts'
import { decodedBytesOf, jsonTextOf, typedValueOf } from './json-text.ts'
import { type Decoder, isPromiseLike } from './record-decoder.ts'

/**
 * The kinds of windowed keys of Kafka Streams, which appends the window to the bytes of the key.
 * Times are milliseconds since 1970.
 *
 *   session        key, end int64, start int64        output topics and changelogs
 *   window         key, start int64                   output topics
 *   window-store   key, start int64, sequence int32   changelogs
 *
 * Kafka: streams/state/internals/SessionKeySchema.java, WindowKeySchema.java
 */
export const WINDOW_KINDS = ['session', 'window', 'window-store'] as const

type WindowKind = (typeof WINDOW_KINDS)[number]

interface Window {
  readonly start: bigint
  readonly end?: bigint
  readonly sequence?: number
}

const WINDOW_BYTES = { session: 16, window: 8, 'window-store': 12 }
/**
 * The latest time that a `Date` holds. Eight bytes of text give a larger number, so they are not
 * mistaken for a time.
 */
const MAX_TIME_MS = 8_640_000_000_000_000n
const TIME: ColumnType = { kind: 'timestamp', unit: 'MILLIS', isUtc: true }

/**
 * Splits a key into the inner key and its window. Returns undefined if it does not end with a
 * plausible window of this kind.
 */
export function findWindow(
  kind: WindowKind,
  bytes: Buffer,
): { readonly inner: Buffer; readonly window: Window } | undefined {
  const at = bytes.length - WINDOW_BYTES[kind]
  if (at < 0) return undefined
  const time = bytes.readBigInt64BE(at)
  const window: Window =
    kind === 'session'
      ? { start: bytes.readBigInt64BE(at + 8), end: time }
      : { start: time, ...(kind === 'window-store' && { sequence: bytes.readInt32BE(at + 8) }) }
  const { start, end = start, sequence = 0 } = window
  const fits = start >= 0n && start <= end && end <= MAX_TIME_MS && sequence >= 0
  return fits ? { inner: bytes.subarray(0, at), window } : undefined
}

export function windowedDecoder(kind: WindowKind, decodeInner: Decoder): Decoder {
  return (bytes, ...rest) => {
    const found = findWindow(kind, bytes)
    if (found === undefined)
      throw new InvalidInputError(`it does not end like a ${kind} key of Kafka Streams`)
    const wrap = (key: unknown): WindowedKey => new WindowedKey(key, found.inner, found.window)
    const key = decodeInner(found.inner, ...rest)
    return isPromiseLike(key) ? key.then(wrap) : wrap(key)
  }
}

class WindowedKey extends TypedValue {
  override readonly innerKey: Buffer

  /**
   * @param decoded the result of the inner decoder for `bytes`, which are those of the inner key
   */
  constructor(decoded: unknown, bytes: Buffer, window: Window) {
    const key = typedValueOf(decoded)
    const fields = new Map([['key', key.type]])
    for (const name in window) fields.set(name, name === 'sequence' ? { kind: 'int' } : TIME)
    const { text, json } = decodedBytesOf(decoded, bytes)
    const keyJson = json === 'text' ? jsonTextOf(key.value) : json.toString()
    super(
      () => ({ key: key.value, ...window }),
      { kind: 'record', fields },
      Buffer.from(`{"key":${keyJson},${jsonTextOf(window).slice(1)}`),
    )
    this.innerKey = key.innerKey ?? text
  }
}
