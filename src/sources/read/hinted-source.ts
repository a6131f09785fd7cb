/**
 * To suggest a decoder, a search samples the records that it reads anyway. It shows each
 * partition's first records to `formats/decode/decoder-hint.ts`, so the command reads the
 * partition's first piece itself, and does not take it from a worker.
 */
import { DecompressedTooLargeError } from '../../base/errors.ts'
import { isKafkasOwn } from '../../internal-topics/internal-topics.ts'
import type { LogRecord } from '../../records/record.ts'
import { isDamage } from './damage.ts'
import type { FilterOptions } from './filter.ts'
import type { RecordSource, SourceSelection } from './record-source.ts'
import { watchedSource } from './watched-source.ts'

/** Says which decoder a filter may need for a stored record, in words that follow a topic's name. */
export type HintFor = (record: LogRecord, filter: FilterOptions) => string | undefined

export const SAMPLE_RECORDS = 10

/** The same source, whose first records give the filter its hint for a search that finds nothing. */
export function hintedSource(
  source: RecordSource,
  selection: SourceSelection,
  hintFor: HintFor,
): RecordSource {
  const { filter, maxDecompressedBytes } = selection
  if (filter === undefined || isKafkasOwn(source.topic)) return source
  const { outcome, options } = filter
  let left = SAMPLE_RECORDS
  return watchedSource(source, (event) => {
    if (left === 0 || outcome.hasSelected || outcome.hint !== undefined) return
    if (event.kind === 'cut') {
      // The sample ends with its piece, so that it does not depend on which thread reads the next one.
      if (left < SAMPLE_RECORDS) left = 0
      else {
        const { skip } = event
        event.skip = (range) => !range.hasBatches && skip(range)
      }
    }
    if (event.kind !== 'batch' || event.batch.isControl) return
    try {
      for (const record of event.batch.records({ maxDecompressedBytes })) {
        const hint = hintFor(record, options)
        if (hint !== undefined) outcome.hint = `no record matches, but ${source.topic} ${hint}`
        if (--left === 0 || hint !== undefined) return
      }
    } catch (error) {
      // The search itself reports a batch that it cannot read.
      if (!isDamage(error) && !(error instanceof DecompressedTooLargeError)) throw error
    }
  })
}
