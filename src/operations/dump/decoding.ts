/**
 * Decodes the keys and values of a batch for the `dump` command. A dump is a synchronous generator,
 * so it yields a pause whenever a decoder has to wait, for example for a schema registry.
 */
import { DecodedRecord } from '../../formats/decode/decoded-record.ts'
import type { RecordDecoder } from '../../formats/decode/record-decoder.ts'
import { viewsOfRecords } from '../../read/selection/record-view.ts'
import type { DumpedBatch } from './log.ts'

/**
 * A request to the consumer of a dump to await `until` before it asks for the next piece of output.
 */
export interface DumpPause {
  readonly kind: 'pause'
  readonly until: Promise<void>
}

/**
 * Returns the batch with its decoded records in `decoded`. A damaged batch or a control batch is
 * returned unchanged.
 */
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
