import { JsonField } from '../../base/text/json-fields.ts'
import type { LogRecord } from '../../records/record.ts'
import { NO_FILTER, RecordFilter } from '../../sources/read/filter.ts'
import { openSelected } from '../../sources/read/last-matches.ts'
import type { ReadEvent } from '../../sources/read/record-pass.ts'
import {
  derivedSource,
  type RecordSource,
  type SourcesWrapper,
} from '../../sources/read/record-source.ts'
import type { NoteOnce } from './findings.ts'

const UNAVAILABLE = '__debezium_unavailable_value'

type RowTest = (record: LogRecord, wantsDeleted: boolean) => boolean

/**
 * Leaves deleted rows out of the decoded latest records, for the deletions that are no tombstones.
 * `connect` keeps them with a note. Undefined for the other decoders.
 */
export function findTableSources(
  valueDecoder: string | undefined,
  noteOnce: NoteOnce,
): SourcesWrapper | undefined {
  const decoder = String(valueDecoder).toLowerCase()
  if (decoder !== 'debezium' && decoder !== 'connect') return undefined
  const isDeletion = deletionTest()
  const isSelected: RowTest = ({ value }, wantsDeleted) => {
    if (value === null) return wantsDeleted
    if (isDeletion(value)) {
      if (decoder === 'debezium') return wantsDeleted
      noteOnce(
        'some keys end with a null payload or a delete event, which is no tombstone; with --value-decoder debezium, --latest-per-key takes those for deletions',
      )
    } else if (!wantsDeleted && value.includes(UNAVAILABLE)) {
      noteOnce(
        `some rows have ${UNAVAILABLE} in place of a large value that an update did not change; only an earlier record of the key can have that value`,
      )
    }
    return !wantsDeleted
  }
  return (sources) => sources.map((source) => tableSource(source, isSelected))
}

/** A deletion is a null payload, an envelope with the operation `d`, or a row that is marked as deleted. */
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

function tableSource(source: RecordSource, isSelected: RowTest): RecordSource {
  const table: RecordSource = derivedSource(source, {
    open: async (selection) => {
      const { filter, last } = selection
      // With a filter, the last records are counted here, where the deleted ones are gone.
      if (last !== undefined)
        return openSelected(table, { ...selection, filter: filter ?? new RecordFilter(NO_FILTER) })
      const wantsDeleted = filter?.options.tombstones === true
      const pass = await source.open({ ...selection, filter: filter?.withAnyValue() })
      const rowsOf = (event: ReadEvent | undefined): ReadEvent | undefined => {
        if (event?.kind !== 'batch') return event
        const records = (): LogRecord[] =>
          [...event.records()].filter((it) => isSelected(it, wantsDeleted))
        return { ...event, count: undefined, records }
      }
      return {
        get isDone() {
          return pass.isDone
        },
        next: () => {
          const event = pass.next()
          return event instanceof Promise ? event.then(rowsOf) : rowsOf(event)
        },
        // A window would have the deleted rows too.
        nextWindow: () => undefined,
        refresh: () => pass.refresh(),
        close: () => pass.close(),
      }
    },
  })
  return table
}
