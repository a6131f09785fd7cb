/**
 * The entry of `read`, `export` and the other commands that select records. It takes a
 * `PartitionSource` for each stored partition, and returns sources that deliver only the selected,
 * decoded records. read/partition-source.ts lists the layers below.
 *
 * A pass is one ordered walk over a partition's records. A piece is a byte range of a partition
 * that a worker thread reads ahead (read/pieces/pieces.ts).
 */
import { decoderOfTopic, type InternalDecoder } from '../kafka/internal-topics/internal-topics.ts'
import type { Source } from '../sources/locate/source.ts'
import { watchAddedPartitions } from './partition/added-partitions.ts'
import type { RecordFilter } from './filter/record-filter.ts'
import { filteredSource, type InternalForm } from './filter/filtered-source.ts'
import { hintedSource } from './filter/hinted-source.ts'
import type { LatestOptions } from './latest/latest-record-chooser.ts'
import { latestSources } from './latest/latest-source.ts'
import { LeftOutRecords, requireDecided } from './transactions/left-out-passes.ts'
import { pieceSize } from './pieces/piece-cut.ts'
import type { Pieces } from './pieces/pieces.ts'
import type { PiecePoolOptions } from './pieces/pool.ts'
import {
  derivedSource,
  type OpenedRecords,
  type PartitionSource,
  partitionSourcesOf,
  type SourceSelection,
  type SourcesWrapper,
} from './partition-source.ts'
import { checkedSources } from './mistaken-conditions/checked-sources.ts'
import { openCompleteRecords, type CompleteReadOptions } from './complete-records.ts'

/**
 * The record limit from which an unfiltered read uses pieces. Fewer records are read sooner than a
 * worker starts.
 */
const PIECES_FROM_RECORDS = 100_000

export interface PipelineOptions extends LatestOptions {
  /**
   * A wrapper that is applied directly to the stored partitions, so that it sees every pass over
   * them.
   */
  readonly watched?: SourcesWrapper | undefined
  readonly latestPerKey?: boolean | undefined
  /** False if the caller checks the conditions of `--where` itself, with `refuseMistakes`. */
  readonly checksConditions?: false
  /**
   * The maximum number of records that the consumer takes from each partition. `maxTotal` is the
   * maximum for all together.
   */
  readonly maxRecords?: number
  readonly maxTotal?: number
  /**
   * Returns the decoder with which the records of an internal topic are printed. Only the `read`
   * command gives this.
   */
  readonly printedWith?: ((topic: string) => InternalDecoder | undefined) | undefined
}

/**
 * The one way from stored partitions to selected records. It wraps each source in up to three
 * stages, in this order: choosing the latest record of each stored key, decoding, and filtering.
 * Call {@link noteFindings} after reading.
 */
export class PartitionSourcePipeline {
  /** The partitions that were opened, without any of the stages. */
  stored: readonly PartitionSource[] = []
  readonly #options: PipelineOptions
  #pieces: Pieces | undefined
  /** Whether the conditions of `--where` need no further check for mistakes. */
  #areConditionsChecked: boolean
  readonly #leftOut: LeftOutRecords

  constructor(options: PipelineOptions) {
    this.#options = options
    this.#areConditionsChecked = options.checksConditions === false
    this.#leftOut = new LeftOutRecords(options)
  }

  /**
   * Opens the selected records in the files of a source. Large logs are read in pieces, on several
   * threads. Close the result.
   * @param deliversPart whether the records that are here are delivered even if others are stored
   * elsewhere
   */
  openFiles(
    source: Source,
    { isResumed, ...workers }: PiecePoolOptions & Pick<CompleteReadOptions, 'isResumed'>,
    deliversPart = false,
  ): Promise<OpenedRecords> {
    const { selection } = this.#options
    return openCompleteRecords(source, { selection, isResumed, deliversPart }, (reading) =>
      this.#openFiles(source, partitionSourcesOf(source, reading), workers),
    )
  }

  async #openFiles(
    source: Source,
    sources: readonly PartitionSource[],
    workers: PiecePoolOptions,
  ): Promise<OpenedRecords> {
    await this.#requireDecided(sources)
    if (source.allowsThreads && this.#mayReadMuch(sources)) {
      const { Pieces } = await import('./pieces/pieces.ts')
      const { endOffset } = this.#options.selection
      this.#pieces = new Pieces({ ...workers, sources, endOffset, formOf: this.#formOf })
    }
    const mayGrow = this.#options.selection.follow === true && source.topics?.isSeveral === true
    const changes = mayGrow && source.isList ? watchAddedPartitions(source, sources) : undefined
    return this.open({ sources, changes, close: async () => this.#pieces?.close() })
  }

  /**
   * Refuses in advance to read records whose transaction is undecided. The check is skipped for
   * `read`, which prints what it can, and for an export of a few records, which is refused only if
   * it reaches such a record.
   */
  async #requireDecided(stored: readonly PartitionSource[]): Promise<void> {
    const { printedWith, selection, maxRecords = Infinity, maxTotal = Infinity } = this.#options
    const most = Math.min(selection.last ?? Infinity, maxRecords, maxTotal)
    // Only the `read` command gives `printedWith`.
    if (printedWith !== undefined || most < Infinity) return
    await requireDecided(stored, this.#quietSelection, (parts) => this.#filtered(parts))
  }

  /**
   * The selection for extra passes. What its filter sees has no effect on the notes for the user.
   */
  get #quietSelection(): SourceSelection {
    const { selection } = this.#options
    return { ...selection, filter: selection.filter?.quiet() }
  }

  /**
   * Wraps stored partitions in decoding and filtering only, for the extra passes that check or
   * count records.
   */
  #filtered(stored: readonly PartitionSource[]): readonly PartitionSource[] {
    const { selection, decoding } = this.#options
    if (selection.filter === undefined) return stored
    return decoding.decoded(stored).map((it) => filteredSource(it, this.#formOf(it)))
  }

  /**
   * Whether the read may be large enough for pieces. The answer must not depend on the number of
   * threads, because Parquet's row groups end where pieces do.
   */
  #mayReadMuch(sources: readonly PartitionSource[]): boolean {
    const { selection, latestPerKey, maxRecords = Infinity, maxTotal = Infinity } = this.#options
    const { follow, filter, last = Infinity } = selection
    const isFew = Math.min(last, maxRecords, maxTotal) < PIECES_FROM_RECORDS
    if (follow === true || (isFew && filter === undefined && latestPerKey !== true)) return false
    let bytes = 0
    return sources.some(({ sizeInBytes = 0 }) => (bytes += sizeInBytes) > pieceSize.bytes)
  }

  /**
   * Returns how a filter sees the records of a partition, if it belongs to one of Kafka's internal
   * topics.
   */
  readonly #formOf = ({ topic }: PartitionSource): InternalForm => {
    const { printedWith } = this.#options
    return { decoder: (printedWith ?? decoderOfTopic)(topic), isPrinted: printedWith !== undefined }
  }

  /**
   * Opens the selected records of partitions that the caller has opened, such as those of a
   * cluster. `stored` is closed with the result, or at once if this fails.
   */
  async open(stored: OpenedRecords): Promise<OpenedRecords> {
    const { sources, changes } = stored
    this.stored = sources
    try {
      return {
        sources: this.sourcesOf(sources),
        changes: changes && {
          wait: (ms) => changes.wait(ms),
          added: () => this.sourcesOf(changes.added()),
        },
        close: () => stored.close(),
      }
    } catch (error) {
      await stored.close()
      throw error
    }
  }

  /**
   * Wraps stored partitions in all stages. The conditions of `--where` are checked against the
   * partitions of the first call, and opening one of its results throws InvalidArgumentError for a
   * mistake.
   * @param logs the whole partitions, if the caller has limited each of `partitions` to a range of
   * its own
   */
  sourcesOf(partitions: readonly PartitionSource[], logs = partitions): readonly PartitionSource[] {
    const options = this.#options
    const { decoding, latestPerKey } = options
    const { filter } = options.selection
    const pieces = this.#pieces
    // These wrappers do not change which records are selected. `hinted` samples records to suggest
    // a decoder, `searched` lets workers find the ranges without a match, and `inPieces` lets
    // workers make the output.
    const hinted: SourcesWrapper = (all) =>
      all.map((it) => hintedSource(it, options.selection, decoding.hintFor))
    const searched: SourcesWrapper = (all) => pieces?.searched(all) ?? all
    const inPieces: SourcesWrapper = (all) => pieces?.selected(all, decoding.message) ?? all

    // `#leftOut` counts the records that the isolation leaves out, for the final notes.
    const counted = partitions.map((it) => this.#leftOut.watched(this.#limited(it)))
    const watched = options.watched?.(counted) ?? counted
    const stored = searched(hinted(watched))
    const latest = (): readonly PartitionSource[] => {
      // A search for keys may end with the first pass of `--latest-per-key`, so that pass has to
      // sample the records for the decoder hint.
      if (filter?.ofKeys() !== undefined) return latestSources(stored, options)
      return searched(hinted(latestSources(watched, options, pieces?.whole)))
    }
    const decoded = decoding.decoded(latestPerKey === true ? latest() : stored)
    const sources = inPieces(
      (latestPerKey === true && decoding.withoutDeleted?.(decoded)) || decoded,
    )
    if (filter === undefined) return sources
    noteStoredBytes(stored, filter, options)
    const filtered = sources.map((source) => filteredSource(source, this.#formOf(source)))
    if (this.#areConditionsChecked || filter.options.conditions.length === 0) return filtered
    this.#areConditionsChecked = true
    // The check reads all records as the filter sees them, and not only the latest of each key.
    const seen = this.#filtered(watched)
    return checkedSources(
      filtered,
      { decoded: seen, logs: logs === partitions ? seen : this.#filtered(logs) },
      filter,
      options,
    )
  }

  /**
   * Wraps a stored partition so that its passes know the record limit, and pin fewer files. A
   * search may need any number of records to find that many, so it gets no limit.
   */
  #limited(stored: PartitionSource): PartitionSource {
    const {
      selection,
      latestPerKey,
      maxRecords: most = Infinity,
      maxTotal = Infinity,
    } = this.#options
    const maxRecords = Math.min(most, maxTotal)
    const isSearch =
      (selection.filter ?? selection.endTimestamp) !== undefined || latestPerKey === true
    if (maxRecords === Infinity || isSearch) return stored
    const { selectsLast } = stored
    return derivedSource(stored, {
      selectsLast,
      open: (own) => stored.open({ ...own, maxRecords }),
    })
  }

  /**
   * Gives the final notes, such as that no record had a field. Do not call it after a failed
   * search, where they would mislead.
   */
  async noteFindings(): Promise<void> {
    const { selection, onNote } = this.#options
    selection.filter?.noteFindings((text) => onNote(text))
    await this.#leftOut.note((stored) => this.#filtered(stored), this.#quietSelection)
  }
}

/**
 * Notes that patterns match the stored bytes of an internal topic in commands other than `read`. On
 * decoded keys, a pattern such as `group` would match a field name in each of them, and `erase`
 * would remove all commits.
 */
function noteStoredBytes(
  sources: readonly PartitionSource[],
  { options: { keyPattern, valuePattern } }: RecordFilter,
  { printedWith, onNote }: PipelineOptions,
): void {
  if (printedWith !== undefined || (keyPattern ?? valuePattern) === undefined) return
  const internal = sources.find(({ topic }) => decoderOfTopic(topic) !== undefined)
  if (internal === undefined) return
  const text = `regular expressions see the stored bytes of ${internal.topic} here, as in read with --decoder none; --where sees the decoded value`
  onNote(text)
}
