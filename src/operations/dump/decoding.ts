import { DecodedRecord } from '../../formats/decode/decoded-record.ts'
import type { RecordDecoder } from '../../formats/decode/record-decoder.ts'
import { viewsOfRecords } from '../../sources/read/record-view.ts'
import type { DumpedBatch } from './log.ts'

/** The next piece of a dump may be asked for once this has resolved. */
export interface DumpPause {
  readonly kind: 'pause'
  readonly until: Promise<void>
}

/** Adds the decoded records to an intact batch. A decoder may have to wait, as for a registry. */
export function* withDecoded(
  item: DumpedBatch,
  decoder: RecordDecoder,
): Generator<DumpPause, DumpedBatch, void> {
  const { batch, valid } = item
  if (!valid || batch.isControl) return item
  const decoded: DecodedRecord[] = []
  decoder.beginBatch()
  const next = viewsOfRecords(batch, batch.records())
  for (let view = next(); view !== undefined; view = next()) {
    const record = new DecodedRecord(view)
    const until = decoder.decode(record)
    if (until !== undefined) yield { kind: 'pause', until }
    decoded.push(record)
  }
  return { ...item, decoded }
}
