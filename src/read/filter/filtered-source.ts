import type { InternalDecoder } from '../../kafka/internal-topics/internal-topics.ts'
import type { FilteredPartition, FilterOptions } from './record-filter.ts'
import { derivedSource, type PartitionSource } from '../partition-source.ts'

/**
 * How the records of a topic are decoded for a filter, if it is one of Kafka's internal topics.
 * `decoder` is undefined for any other topic.
 */
export interface InternalForm {
  readonly decoder: InternalDecoder | undefined
  /**
   * Whether the command prints the records with that decoder, so that keys and patterns must match
   * the printed text too.
   */
  readonly isPrinted: boolean
}

/**
 * Wraps a source so that the filter of each selection is bound to this partition. The filter then
 * names the partition in its messages, and sees the records of an internal topic decoded.
 */
export function filteredSource(source: PartitionSource, form: InternalForm): PartitionSource {
  return derivedSource(source, {
    open: async ({ filter, ...selection }) => {
      const own = filter?.inPartition(await partitionOf(source.name, filter.options, form))
      return source.open({ ...selection, filter: own })
    },
  })
}

async function partitionOf(
  name: string,
  { keys = [], keyPattern, valuePattern, conditions }: FilterOptions,
  { decoder, isPrinted }: InternalForm,
): Promise<FilteredPartition> {
  // Decoding is slow, so it is skipped for wanted keys that cannot be a printed key. Every printed
  // key has a brace.
  const needsTexts =
    (keyPattern ?? valuePattern) !== undefined || keys.some((key) => Buffer.from(key).includes('{'))
  if (decoder === undefined || !(conditions.length > 0 || (isPrinted && needsTexts)))
    return { name }
  const { printedRecord } = await import('./printed-record.ts')
  return { name, printed: (record) => printedRecord(record, decoder, isPrinted) }
}
