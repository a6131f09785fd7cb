/** Decodes the keys and values of MirrorMaker 2's internal topics. */
import { Reader } from '../../base/bytes/reader.ts'
import { InvalidInputError } from '../../base/errors.ts'
import { type ColumnType, TypedValue } from './types/column-type.ts'
import type { Part } from './part.ts'

export const MIRROR_MAKER_DECODERS = ['checkpoints', 'offset-syncs', 'heartbeats'] as const

export type MirrorMakerDecoder = (typeof MIRROR_MAKER_DECODERS)[number]

type Field = readonly [read: (reader: Reader) => unknown, column: ColumnType]
type Layout = Readonly<Record<Part, Record<string, Field>> & { hasVersion: boolean }>

const STRING: Field = [(it) => it.bytes(it.int16()).toString(), { kind: 'string' }]
const INT32: Field = [(it) => it.int32(), { kind: 'int' }]
const INT64: Field = [(it) => it.int64(), { kind: 'long' }]
const TIME: Field = [
  (it) => it.int64(),
  { kind: 'timestamp', unit: 'MILLIS', isUtc: true, time: { kind: 'timestamp', unit: 'MILLIS' } },
]

/**
 * The fields of the keys and values of each topic, in their stored order. If `hasVersion` is set,
 * the value begins with the version 0 as an int16.
 *
 * Kafka: connect/mirror/Checkpoint.java, OffsetSync.java, Heartbeat.java
 */
const LAYOUTS: Readonly<Record<MirrorMakerDecoder, Layout>> = {
  checkpoints: {
    key: { group: STRING, topic: STRING, partition: INT32 },
    hasVersion: true,
    value: { upstreamOffset: INT64, downstreamOffset: INT64, metadata: STRING },
  },
  'offset-syncs': {
    key: { topic: STRING, partition: INT32 },
    hasVersion: false,
    value: { upstreamOffset: INT64, downstreamOffset: INT64 },
  },
  heartbeats: {
    key: { sourceClusterAlias: STRING, targetClusterAlias: STRING },
    hasVersion: true,
    value: { timestamp: TIME },
  },
}

/** Decodes a key or value. Throws InvalidInputError if the bytes have another layout. */
export function readMirrorMaker(name: MirrorMakerDecoder, part: Part, bytes: Buffer): TypedValue {
  const fail = (reason: string): InvalidInputError =>
    new InvalidInputError(`it is not a ${part} of MirrorMaker's ${name}: ${reason}`)
  const reader = new Reader(bytes, {}, { fail })
  const version = part === 'value' && LAYOUTS[name].hasVersion ? reader.int16() : 0
  if (version !== 0) throw fail(`its version is ${version}, not 0`)
  const value: Record<string, unknown> = {}
  const fields = new Map<string, ColumnType>()
  for (const [field, [read, column]] of Object.entries(LAYOUTS[name][part])) {
    value[field] = read(reader)
    fields.set(field, column)
  }
  if (reader.remaining > 0) throw fail(`it has ${bytes.length} bytes, not ${reader.consumed}`)
  return new TypedValue(value, { kind: 'record', fields })
}
