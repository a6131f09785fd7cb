import type { InternalDecoder } from '../../internal-topics/internal-topics.ts'
import type { FilteredPartition, FilterOptions } from './filter.ts'
import { derivedSource, type RecordSource } from './record-source.ts'

/** How a filter sees the records of an internal topic. */
export interface InternalForm {
  readonly decoder: InternalDecoder | undefined
  /** The command prints them with that decoder. */
  readonly isPrinted: boolean
}

/** The same source, whose filter knows the partition. */
export function filteredSource(source: RecordSource, form: InternalForm): RecordSource {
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
  // Decoding is slow, and each printed key has a brace.
  const needsTexts =
    (keyPattern ?? valuePattern) !== undefined || keys.some((key) => Buffer.from(key).includes('{'))
  if (decoder === undefined || !(conditions.length > 0 || (isPrinted && needsTexts)))
    return { name }
  const { printedRecord } = await import('./printed-record.ts')
  return { name, printed: (record) => printedRecord(record, decoder, isPrinted) }
}
