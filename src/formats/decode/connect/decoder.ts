import { isUtf8 } from 'node:buffer'
import { InvalidInputError } from '../../../base/errors.ts'
import { CLOSE_OBJECT, OPEN_OBJECT, QUOTE } from '../../../base/text/json-scan.ts'
import { TypedValue } from '../types/column-type.ts'
import { type ConnectType, connectType } from './types.ts'
import { ABSENT, JsonMembers } from '../json-members.ts'
import { decodeJson, typedValueOf } from '../json-text.ts'
import type { Dialect } from '../types/logical-types.ts'
import { PayloadPrinter } from './payload-printer.ts'

/**
 * The number of compiled schemas that a decoder caches. Each record embeds its schema, so a topic
 * can have any number of them.
 */
const MAX_CACHED_SCHEMAS = 16

interface CachedSchema {
  /** The bytes that the converter writes before a payload with this schema. */
  readonly head: Buffer
  readonly type: ConnectType
}

/**
 * Returns a decoder that extracts the payload from `{"schema":…,"payload":…}`, which Kafka
 * Connect's JsonConverter writes. The dialect `debezium` also accepts the plain JSON that the
 * converter writes when schemas are disabled.
 */
export function connectDecoder(dialect: Dialect): (bytes: Buffer) => unknown {
  const envelope = new JsonMembers(['schema', 'payload'])
  const printer = new PayloadPrinter()
  let cached: CachedSchema[] = []

  /**
   * Decodes a record that repeats a cached schema byte for byte, as nearly all do, without parsing
   * the schema. Returns undefined for any other record.
   */
  const withCachedSchema = (bytes: Buffer): TypedValue | undefined => {
    const end = bytes.length - 1
    const found = cached.find(
      ({ head }) => head.length < end && head.compare(bytes, 0, head.length) === 0,
    )
    if (found === undefined || bytes[end] !== CLOSE_OBJECT || !isUtf8(bytes)) return undefined
    if (found !== cached[0]) cached = [found, ...cached.filter((it) => it !== found)]
    const { head, type } = found
    const json = printer.print(type, bytes, head.length, end)
    const read = (): unknown => type.read(bytes.subarray(head.length, end))
    return json && new TypedValue(read, type.column, json[0] === QUOTE ? undefined : json)
  }

  const withAnySchema = (bytes: Buffer): unknown => {
    const decoded = decodeJson(bytes)
    const json = typeof decoded === 'string' ? bytes : decoded.bytes
    const { starts, ends } = envelope
    if (
      json[0] !== OPEN_OBJECT ||
      !envelope.find(json, 0, json.length) ||
      starts.includes(ABSENT)
    ) {
      if (dialect === 'debezium') return decoded
      throw new InvalidInputError(
        'it is not an object with just "schema" and "payload"; the decoder json reads plain JSON',
      )
    }
    const schema = json.toString('utf8', starts[0], ends[0])
    const payload = json.subarray(starts[1], ends[1])
    // The converter writes a null schema for data that has none, so the type is inferred from the
    // payload.
    if (schema === 'null') return typedValueOf(decodeJson(payload))
    const head = Buffer.from(`{"schema":${schema},"payload":`)
    let type = cached.find((it) => it.head.equals(head))?.type
    if (type === undefined) {
      type = connectType(JSON.parse(schema), ['payload'], dialect)
      cached = [{ head, type }, ...cached].slice(0, MAX_CACHED_SCHEMAS)
    }
    return new TypedValue(type.read(payload), type.column)
  }

  return (bytes) => withCachedSchema(bytes) ?? withAnySchema(bytes)
}
