/** A condition selects only JSON, so it misses records in Avro or Protobuf that no decoder has read. */
import { InvalidArgumentError } from '../../../base/errors.ts'
import type { LogRecord } from '../../../records/record.ts'
import type { Decoding } from '../decoding.ts'
import { RecordFilter } from '../filter.ts'
import type { ConditionFindings } from '../where/condition-findings.ts'
import { WrongRecordsError } from '../wrong-records-error.ts'
import { filterOf, type LookAhead } from './look-ahead.ts'

const HINT =
  'for Avro or Protobuf, give --value-decoder and the schema; --value-regex searches text'

/** Whether the values that a search has met call for {@link refuseUnparsed}. */
export function hasUnread(findings: ConditionFindings | undefined): boolean {
  return (
    findings !== undefined && (findings.hasBinary || (findings.hasUnparsed && !findings.hasParsed))
  )
}

/**
 * Throws WrongRecordsError for a value that names a schema and has no decoder, and InvalidArgumentError if no value is JSON. Other
 * values that are not JSON are no reason, because a topic of JSON may have a few.
 */
export async function refuseUnparsed(
  { options }: RecordFilter,
  records: LookAhead,
  { needsValueDecoder, hintFor }: Decoding,
): Promise<void> {
  // A decoder reports the values that it cannot read.
  if (needsValueDecoder === undefined) return
  let found: LogRecord | undefined
  const others = new RecordFilter({ ...options, conditions: [] })
  const findFirst = (test: (record: LogRecord) => boolean): Promise<boolean> =>
    records.all(others, { accepts: (record) => test((found = record)) })
  const hint = (): string => {
    const fitting = found && hintFor(found, options)
    return fitting === undefined ? HINT : `the topic ${fitting}`
  }
  if (await findFirst(needsValueDecoder)) {
    throw new WrongRecordsError(
      `--where cannot judge the value at offset ${found?.offset}, which is not JSON and names a schema`,
      { hint: hint() },
    )
  }
  if (await records.all(filterOf([{ kind: 'and', parts: [] }]))) return
  if (!(await findFirst(({ value }) => value !== null))) return
  throw new InvalidArgumentError('--where could not be tried, because no value is JSON', {
    hint: hint(),
  })
}
