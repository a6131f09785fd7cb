/**
 * Suggests a decoder when a search finds nothing. For that it samples the first records of each
 * partition, which the search reads anyway, and shows them to formats/decode/decoder-hint.ts. The
 * command must therefore read a partition's first piece (a byte range, see
 * read/pieces/pieces.ts) itself, and not take it from a worker.
 */
import { DecompressedTooLargeError } from '../../base/errors.ts'
import { isKafkaInternalTopic } from '../../kafka/internal-topics/internal-topics.ts'
import type { LogRecord } from '../../records/record.ts'
import { isBatchDamage } from '../damage.ts'
import type { FilterOptions } from './record-filter.ts'
import type { PartitionSource, SourceSelection } from '../partition-source.ts'
import { watchedSource } from '../watched-source.ts'

/**
 * Returns advice on the decoder that a filter may need for a stored record, or undefined. The text
 * completes a sentence that begins with the topic's name.
 */
export type HintFor = (record: LogRecord, filter: FilterOptions) => string | undefined

export const HINT_SAMPLE_RECORDS = 10

/**
 * Wraps a source so that its first records give the filter its hint, which is printed if the search
 * finds nothing.
 */
export function hintedSource(
  source: PartitionSource,
  selection: SourceSelection,
  hintFor: HintFor,
): PartitionSource {
  const { filter, maxDecompressedBytes } = selection
  if (filter === undefined || isKafkaInternalTopic(source.topic)) return source
  const { outcome, options } = filter
  let left = HINT_SAMPLE_RECORDS
  return watchedSource(source, (event) => {
    if (left === 0 || outcome.hasSelected || outcome.hint !== undefined) return
    if (event.kind === 'cut') {
      // A `cut` event begins a piece. The sample ends with its first piece, so that it does not
      // depend on which thread reads the next one.
      if (left < HINT_SAMPLE_RECORDS) left = 0
      else {
        // Nothing is sampled yet, so the pass may take this piece from a worker only if it has no
        // batch to sample.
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
      if (!isBatchDamage(error) && !(error instanceof DecompressedTooLargeError)) throw error
    }
  })
}
