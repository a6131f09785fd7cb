import { decodeInternalRecord } from '../../kafka/internal-topics/internal-records.ts'
import type { InternalDecoder } from '../../kafka/internal-topics/internal-topics.ts'
import type { LogRecord } from '../../records/record.ts'
import type { PrintedRecord } from './record-filter.ts'
import { internalRecordJson } from '../print/record-json.ts'

/**
 * Decodes a record of one of Kafka's internal topics into the forms in which `read` prints it, as
 * text and as JSON, so that a filter can match what the user sees. Returns undefined if it cannot
 * be decoded. The JSON for `--where` has the fields of both forms, so that `offset` and
 * `data.offset` are the same.
 *
 * @param withTexts false leaves out the printed keys and values, so that keys and patterns match
 * only the stored bytes
 */
export function printedRecord(
  record: LogRecord,
  decoder: InternalDecoder,
  withTexts: boolean,
): PrintedRecord | undefined {
  const found = decodeInternalRecord(decoder, record)
  if (found.kind !== 'record') return undefined
  const { key, value } = found
  const json = internalRecordJson(found)
  const forms = (...texts: string[]): Buffer[] =>
    withTexts ? texts.map((it) => Buffer.from(it)) : []
  const keys = key === undefined ? [] : forms(`${key.type} ${key.data}`, json.key)
  if (value === null) return { keys, values: [], json: null }
  const { type, data } = value
  return {
    keys,
    values: forms(key === undefined ? `${type} ${data}` : data, json.value),
    // The two JSON objects are joined into one, by dropping the closing brace of the first and the
    // opening brace of the second.
    json: Buffer.from(data === '{}' ? json.value : `${json.value.slice(0, -1)},${data.slice(1)}`),
  }
}
