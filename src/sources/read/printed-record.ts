import { decodeInternalRecord } from '../../internal-topics/internal-records.ts'
import type { InternalDecoder } from '../../internal-topics/internal-topics.ts'
import type { LogRecord } from '../../records/record.ts'
import type { PrintedRecord } from './filter.ts'
import { internalRecordJson } from './record-json.ts'

/**
 * A record of an internal topic as `read` prints it in text and in JSON; undefined if it cannot be decoded. Conditions get the
 * fields of both, so that `offset` and `data.offset` are the same.
 *
 * @param withTexts false leaves keys and patterns to the stored bytes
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
    json: Buffer.from(data === '{}' ? json.value : `${json.value.slice(0, -1)},${data.slice(1)}`),
  }
}
