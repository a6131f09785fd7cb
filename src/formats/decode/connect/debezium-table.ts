/**
 * Makes the result of `--latest-per-key` on a Debezium topic match the rows of the database table.
 * It removes the rows whose last event is a deletion, and detects rows in which Debezium has put a
 * placeholder instead of a large value.
 */
import { JsonField } from '../../../base/text/json-fields.ts'
import type { LogRecord } from '../../../records/record.ts'
import { NO_FILTER, RecordFilter } from '../../../read/filter/record-filter.ts'
import { openSelected } from '../../../read/last/last-matches.ts'
import type { ReadEvent, SelectedBatch } from '../../../read/partition/listing-pass.ts'
import {
  derivedSource,
  type PartitionSource,
  type SourcesWrapper,
} from '../../../read/partition-source.ts'
import { WrongRecordsError } from '../../../read/wrong-records-error.ts'
import type { NoteOnce } from '../decoder-cache.ts'

const UNAVAILABLE = '__debezium_unavailable_value'
/**
 * The forms of the placeholder in JSON: a whole string, a string inside the JSON text of a column,
 * and the base64 of bytes whose schema is unknown.
 */
const PLACEHOLDERS = [`"${UNAVAILABLE}"`, `"${UNAVAILABLE}\\"`, `"${btoa(UNAVAILABLE)}"`]
const PLACEHOLDER_TEXT = `${UNAVAILABLE} in place of a large value that an update did not change`
const PLACEHOLDER_HINT =
  'only an earlier record of its key can have the value; --skip-damaged gives such rows as they are, and REPLICA IDENTITY FULL on the table prevents them'
const UNAVAILABLE_BYTES = Buffer.from(UNAVAILABLE)
const BASE64_BYTES = Buffer.from(btoa(UNAVAILABLE))

interface RowTests {
  /**
   * Whether a record belongs in the result. `wantsDeleted` is set if the filter asks for
   * tombstones, and the result is then the deletions instead of the rows.
   */
  readonly isSelected: (record: LogRecord, wantsDeleted: boolean) => boolean
  /** Whether a row has a placeholder that makes the result wrong. */
  readonly isIncomplete: (record: LogRecord) => boolean
}

/**
 * Returns a wrapper for the sources of the decoded latest records, or undefined unless the decoder
 * is `debezium` or `connect`.
 *
 * With `debezium` the wrapper drops deletions that are not tombstones, and throws WrongRecordsError
 * at a row with a placeholder. `connect` is meant to give records and not a table, so it keeps both
 * kinds and prints a note.
 */
export function findDebeziumTableWrapper(
  valueDecoder: string | undefined,
  noteOnce: NoteOnce,
): SourcesWrapper | undefined {
  const decoder = String(valueDecoder).toLowerCase()
  if (decoder !== 'debezium' && decoder !== 'connect') return undefined
  const isDeletion = deletionTest()
  const hasPlaceholder = placeholderTest()
  const tests: RowTests = {
    isSelected: ({ value }, wantsDeleted) => {
      if (value === null) return wantsDeleted
      if (!isDeletion(value)) return !wantsDeleted
      if (decoder === 'debezium') return wantsDeleted
      noteOnce(
        'some keys end with a null payload or a delete event, which is no tombstone; with --value-decoder debezium, --latest-per-key takes those for deletions',
      )
      return !wantsDeleted
    },
    isIncomplete: ({ value }) => {
      if (value === null || !hasPlaceholder(value)) return false
      if (decoder === 'connect') noteOnce(`some records have ${PLACEHOLDER_TEXT}`)
      return decoder === 'debezium'
    },
  }
  return (sources) => sources.map((source) => tableSource(source, tests))
}

/**
 * Returns a test of whether a value has a placeholder. In a change event only the new row counts,
 * and not the state `before` it.
 */
function placeholderTest(): (json: Buffer) => boolean {
  const root = new JsonField()
  const [before, after] = [root.fieldAt(['before']), root.fieldAt(['after'])]
  return (json) => {
    if (!json.includes(UNAVAILABLE_BYTES) && !json.includes(BASE64_BYTES)) return false
    const isEnvelope = root.read(json, 0, json.length) && before.kind !== 'missing'
    const row = isEnvelope && after.kind === 'nested' ? after.text() : json
    return PLACEHOLDERS.some((each) => row.includes(each))
  }
}

/**
 * Returns a test of whether a value is a deletion: a null payload, a change event with the
 * operation `d`, or a row that is marked `__deleted`.
 */
function deletionTest(): (json: Buffer) => boolean {
  const root = new JsonField()
  const operation = root.fieldAt(['op'])
  const before = root.fieldAt(['before'])
  const after = root.fieldAt(['after'])
  const connector = root.fieldAt(['source', 'connector'])
  const mark = root.fieldAt(['__deleted'])
  // A transform may have dropped parts of an envelope, and an unwrapped row may have a column `op`.
  const isEnvelope = (): boolean =>
    before.kind !== 'missing' || after.kind === 'null' || connector.kind === 'string'
  return (json) =>
    root.read(json, 0, json.length) &&
    (root.kind === 'null' ||
      (isEnvelope() && operation.kind === 'string' && operation.text() === 'd') ||
      (mark.kind !== 'missing' && mark.text() === 'true'))
}

function tableSource(
  source: PartitionSource,
  { isSelected, isIncomplete }: RowTests,
): PartitionSource {
  const table: PartitionSource = derivedSource(source, {
    open: async (selection) => {
      const { filter, last } = selection
      // A filter, even an empty one, makes `openSelected` count the last records on this source,
      // from which the deleted rows are gone.
      if (last !== undefined)
        return openSelected(table, { ...selection, filter: filter ?? new RecordFilter(NO_FILTER) })
      const wantsDeleted = filter?.options.tombstones === true
      // A deletion need not be a tombstone, so `isSelected` and not the filter decides between rows
      // and deletions.
      const pass = await source.open({ ...selection, filter: filter?.withAnyValue() })
      let hasIncomplete = false
      let report: ReadEvent | undefined
      const onIncomplete = ({ offset }: LogRecord): void => {
        const text = `the row at offset ${offset} of ${source.name} has ${PLACEHOLDER_TEXT}`
        // `corrects` is set by `--skip-damaged`, which delivers such rows and reports the first.
        if (selection.corrects !== true)
          throw new WrongRecordsError(text, { hint: PLACEHOLDER_HINT })
        if (!hasIncomplete)
          report = { kind: 'omission', cause: 'lost', text: `${text}, as others may` }
        hasIncomplete = true
      }
      function* rowsIn({ records }: SelectedBatch): Generator<LogRecord, void, void> {
        for (const record of records()) {
          if (!isSelected(record, wantsDeleted)) continue
          if (!wantsDeleted && isIncomplete(record)) onIncomplete(record)
          yield record
        }
      }
      const rowsOf = (event: ReadEvent | undefined): ReadEvent | undefined =>
        event?.kind === 'batch'
          ? { ...event, count: undefined, records: () => rowsIn(event) }
          : event
      return {
        get isDone() {
          return report === undefined && pass.isDone
        },
        next: () => {
          const event = report ?? pass.next()
          report = undefined
          return event instanceof Promise ? event.then(rowsOf) : rowsOf(event)
        },
        // No window of stored records is offered, because it would include the deleted rows.
        nextWindow: () => undefined,
        refresh: () => pass.refresh(),
        close: () => pass.close(),
      }
    },
  })
  return table
}
