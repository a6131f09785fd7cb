import { decoderOfTopic, type InternalDecoder } from '../../internal-topics/internal-topics.ts'
import type { Source } from '../locate/source.ts'
import { yieldToEventLoop } from '../operation.ts'
import { countRecords } from './count.ts'
import { type FilteredPartition, NO_FILTER, RecordFilter } from './filter.ts'
import { type LatestOptions, latestSource } from './latest-source.ts'
import { derivedSource, type RecordSource, sizeOfSources, sourcesOf } from './record-source.ts'

/** Makes the records of partitions come decoded. */
export type Decoding = (sources: readonly RecordSource[]) => readonly RecordSource[]

type Work<T> = (sources: readonly RecordSource[]) => Promise<T>

export interface SearchOptions extends LatestOptions {
  readonly decoding: Decoding
  /** Wraps the stored partitions, so it sees every pass over them. */
  readonly watched?: Decoding | undefined
  readonly latestPerKey?: boolean | undefined
  /** The decoder with which the records of a topic are printed. Only `read` has one. */
  readonly printedWith?: ((topic: string) => InternalDecoder | undefined) | undefined
}

/**
 * The one way from stored partitions to selected records. The latest records are chosen by their stored keys, then they are decoded,
 * and then they are filtered.
 */
export class RecordSearch {
  readonly #options: SearchOptions
  #settled: Promise<void> | undefined

  constructor(options: SearchOptions) {
    this.#options = options
  }

  /** Lets `work` read the selected records of these partitions, and then issues the final notes. */
  async run<T>(stored: readonly RecordSource[], work: Work<T>): Promise<T> {
    const result = await work(this.sourcesOf(stored))
    this.noteFindings()
    return result
  }

  /** {@link run} on the files of a source. With a filter, they are searched with all cores. */
  async runOnFiles<T>(source: Source, work: Work<T>): Promise<T> {
    if (this.#options.selection.filter === undefined || !source.allowsThreads)
      return this.run(sourcesOf(source), work)
    const { SearchThreads } = await import('./search-threads.ts')
    const threads = new SearchThreads({ totalBytes: () => sizeOfSources(stored) ?? 0 })
    const stored = sourcesOf(source, threads)
    return this.run(stored, work).finally(() => threads.close())
  }

  /** Yields the partitions of a source to a caller that sets the pace, and then issues the final notes. */
  *eachIn(source: Source): Generator<RecordSource, void, void> {
    yield* this.sourcesOf(sourcesOf(source))
    this.noteFindings()
  }

  /** Opening a source throws InvalidArgumentError for a condition whose doubtful text is in none of the sources of the first call. */
  sourcesOf(partitions: readonly RecordSource[]): readonly RecordSource[] {
    const options = this.#options
    const { decoding, latestPerKey } = options
    const { filter } = options.selection
    const stored = options.watched?.(partitions) ?? partitions
    const sources = decoding(
      latestPerKey === true ? stored.map((it) => latestSource(it, options)) : stored,
    )
    if (filter === undefined) return sources
    noteStoredBytes(stored, filter, options)
    const settle = (): Promise<void> =>
      (this.#settled ??= settleDoubts(() => decoding(stored), filter, options))
    return sources.map((source) => filteredSource(source, options, settle))
  }

  noteFindings(): void {
    const { selection, onNote } = this.#options
    selection.filter?.noteFindings((text) => onNote(text, false))
  }
}

function filteredSource(
  source: RecordSource,
  options: SearchOptions,
  before?: () => Promise<void>,
): RecordSource {
  return derivedSource(source, {
    open: async (selection) => {
      await before?.()
      const filter = selection.filter?.inPartition(await partitionOf(source, options))
      return source.open({ ...selection, filter })
    },
  })
}

async function partitionOf(
  { name, topic }: RecordSource,
  { printedWith, selection }: SearchOptions,
): Promise<FilteredPartition> {
  const decoder = (printedWith ?? decoderOfTopic)(topic)
  const isPrinted = printedWith !== undefined
  const { keys = [], keyPattern, valuePattern, conditions } = selection.filter?.options ?? NO_FILTER
  // Decoding is slow, and each printed key has a brace.
  const needsTexts =
    (keyPattern ?? valuePattern) !== undefined || keys.some((key) => Buffer.from(key).includes('{'))
  if (decoder === undefined || !(conditions.length > 0 || (isPrinted && needsTexts)))
    return { name }
  const { printedRecord } = await import('./printed-record.ts')
  return { name, printed: (record) => printedRecord(record, decoder, isPrinted) }
}

/** A pattern such as `group` matches the name of a field in each decoded key, so `erase` would remove all commits for it. */
function noteStoredBytes(
  sources: readonly RecordSource[],
  { options: { keyPattern, valuePattern } }: RecordFilter,
  { printedWith, onNote }: SearchOptions,
): void {
  if (printedWith !== undefined || (keyPattern ?? valuePattern) === undefined) return
  const internal = sources.find(({ topic }) => decoderOfTopic(topic) !== undefined)
  if (internal === undefined) return
  const text = `regular expressions see the stored bytes of ${internal.topic} here, as in read with --decoder none; --where sees the decoded value`
  onNote(text, false)
}

/** A mistyped condition must be refused before anything is printed or erased, so the doubtful text is searched first. */
async function settleDoubts(
  sources: () => readonly RecordSource[],
  filter: RecordFilter,
  options: SearchOptions,
): Promise<void> {
  const { signal, selection } = options
  const { maxDecompressedBytes, includesDeleted } = selection
  for (const { doubt, ignoreCase } of filter.options.conditions) {
    if (doubt === undefined) continue
    const proof = new RecordFilter({
      ...NO_FILTER,
      conditions: [{ expression: doubt.proof, ignoreCase }],
    })
    const count = await countRecords(
      sources().map((source) => filteredSource(source, options)),
      {
        selection: { filter: proof, maxDecompressedBytes, includesDeleted },
        ...{ maxRecords: 1, maxTotal: 1, signal, yieldToEventLoop },
        // The search itself reports damage.
        ...{ skipDamaged: true, onNote: () => undefined, onError: () => undefined },
      },
    )
    signal?.throwIfAborted()
    if (count === 0) throw doubt.error
  }
}
