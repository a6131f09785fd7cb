import type { Source } from '../locate/source.ts'
import {
  type RecordSource,
  sizeOfSources,
  type SourceSelection,
  sourcesOf,
} from './record-source.ts'
import type { SearchThreads } from './search-threads.ts'

/** Makes the records of partitions come decoded. */
export type Decoding = (sources: readonly RecordSource[]) => readonly RecordSource[]

/** The records of a source for `read`, `export` and their functions, after notes on what they do without. */
export function selectedSources(
  source: Source,
  decoding: Decoding,
  threads?: SearchThreads,
): readonly RecordSource[] {
  source.noteDamage()
  source.noteAbsent()
  return decoding(sourcesOf(source, threads))
}

/** {@link selectedSources} for `use`. A selection with a filter is searched with all cores. */
export async function withFolderSources<T>(
  source: Source,
  { decoding, selection }: { readonly decoding: Decoding; readonly selection: SourceSelection },
  use: (sources: readonly RecordSource[]) => Promise<T>,
): Promise<T> {
  if (selection.filter === undefined || !source.allowsThreads)
    return use(selectedSources(source, decoding))
  const { SearchThreads } = await import('./search-threads.ts')
  const threads = new SearchThreads({ totalBytes: () => sizeOfSources(sources) ?? 0 })
  const sources = selectedSources(source, decoding, threads)
  try {
    return await use(sources)
  } finally {
    await threads.close()
  }
}
