/**
 * Refuses a `--where` that cannot work because the values are not JSON. A condition selects only
 * JSON, so it would silently miss records in Avro or Protobuf that no decoder has read.
 */
import { InvalidArgumentError } from '../../base/errors.ts'
import { JsonField } from '../../base/text/json-fields.ts'
import { isKafkaInternalTopic } from '../../kafka/internal-topics/internal-topics.ts'
import type { Decoding } from '../decoding.ts'
import type { RecordFilter } from '../filter/record-filter.ts'
import type { ConditionFindings } from '../where/condition-findings.ts'
import { ALWAYS } from '../where/condition-terms.ts'
import { WrongRecordsError } from '../wrong-records-error.ts'
import { conditionFilterOf, type FoundRecord, type Search } from './proof-searches.ts'

const HINT =
  'for Avro or Protobuf, give --value-decoder and the schema; --value-regex searches text'

interface UnparsedOptions {
  /** Searches the selected offsets and times. */
  readonly selected: Search
  /** Searches the whole logs. */
  readonly all: Search
  readonly decoding: Decoding
  /** A text that is appended to an error's message, to say what became of the command. */
  readonly outcome?: string
}

/**
 * Whether a search has seen values that call for {@link refuseUnparsed}: one that begins like a
 * schema id, or only values that are not JSON.
 */
export function hasUnparsedValues(findings: ConditionFindings | undefined): boolean {
  return (
    findings !== undefined && (findings.hasBinary || (findings.hasUnparsed && !findings.hasParsed))
  )
}

/**
 * Throws WrongRecordsError for a selected value that names a schema and has no decoder, and
 * InvalidArgumentError if no value of the logs is JSON. Other values that are not JSON are
 * accepted, because a topic of JSON may have a few.
 */
export async function refuseUnparsed(
  filter: RecordFilter,
  { selected, all, decoding, outcome = '' }: UnparsedOptions,
): Promise<void> {
  const hintFor = ({ record }: FoundRecord): string => {
    const fitting = decoding.hintFor(record, filter.options)
    return fitting === undefined ? HINT : `the topic ${fitting}`
  }
  const encoded = await findEncoded(filter, selected, decoding)
  if (encoded !== undefined) {
    throw new WrongRecordsError(
      `--where cannot judge the value at offset ${encoded.record.offset} of ${encoded.source.name}, which is not JSON and names a schema${outcome}`,
      { hint: hintFor(encoded) },
    )
  }
  const untried = await findUntried(filter, selected)
  if (untried === undefined) return
  const hint = hintFor(untried)
  if (await all(conditionFilterOf([ALWAYS]))) return
  throw new InvalidArgumentError(
    `--where could not be tried, because no value of ${untried.source.topic} is JSON${outcome}`,
    { hint },
  )
}

/**
 * Finds the first record that passes the filter's other criteria, and whose value is still encoded
 * with the schema that it names.
 */
export async function findEncoded(
  { options }: RecordFilter,
  search: Search,
  { needsValueDecoder }: Decoding,
): Promise<FoundRecord | undefined> {
  // With a value decoder there is nothing to find, because the decoder reports the values that it
  // cannot read.
  if (needsValueDecoder === undefined) return undefined
  const json = new JsonField()
  return search(conditionFilterOf([], false, options), {
    accepts: ({ record, source }) =>
      record.value !== null &&
      needsValueDecoder(record) &&
      // Two cases need no decoder: conditions see the values of an internal topic decoded, and a
      // header can name the schema of plain JSON.
      !isKafkaInternalTopic(source.topic) &&
      !json.read(record.value, 0, record.value.length),
  })
}

/**
 * Finds the first record with a value that passes the filter's other criteria. Returns undefined if
 * any such value is JSON, because the conditions could then be tried.
 */
export async function findUntried(
  { options }: RecordFilter,
  search: Search,
): Promise<FoundRecord | undefined> {
  if (await search(conditionFilterOf([ALWAYS], false, options))) return undefined
  return search(conditionFilterOf([], false, options), {
    accepts: ({ record }) => record.value !== null,
  })
}
