/**
 * The main loop of an export, which reads the selected records of each partition, passes them to a
 * format's writer and counts them. Worker threads may export pieces, which are ranges of a
 * partition (src/read/pieces/pieces.ts), and their bytes are joined here in order. A piece's
 * "facts" are the metadata that comes with its bytes, and a "cut" is the end of a piece.
 */
import { unlessAborted } from '../../base/concurrency/unless-aborted.ts'
import { consume } from '../../read/consume.ts'
import { type PartitionColumns, partitionColumnsOf } from '../../read/print/record-json.ts'
import type { SelectedBatch } from '../../read/partition/listing-pass.ts'
import { openSelected } from '../../read/last/last-matches.ts'
import { mergedSource, type MergeOrder } from '../../read/merged-source.ts'
import type { PartitionSource, SourceSelection } from '../../read/partition-source.ts'
import type { GzipSum } from '../../records/gzip.ts'
import type { FinishedPiece, OutputJob, PieceOutput } from '../../read/pieces/piece-cut.ts'
import type { GzipOutput } from '../../formats/output/gzip-output.ts'
import type { ExportWriter, WriterJob } from '../../formats/export/export-writer.ts'
import {
  type NextView,
  type RecordContext,
  type RecordView,
  viewsOfRecords,
} from '../../read/selection/record-view.ts'
import type { IsCommitted, RecordWindow } from '../../read/selection/record-window.ts'
import { windowOf } from '../../read/selection/selected-records.ts'
import type { Reporting } from '../../sources/omission.ts'

/** The records that were exported from one partition. The offsets are null if there are none. */
export interface ExportedPartition {
  readonly partition: string
  readonly firstOffset: bigint | null
  /** The offset of the last exported record. */
  readonly lastOffset: bigint | null
  readonly records: number
}

/** The choice of the records to export, and the callbacks for the export's progress. */
export interface ExportSelection extends Reporting {
  readonly selection: SourceSelection
  /** Whether each row names its partition, as it does unless a single partition was asked for. */
  readonly isLabelled: boolean
  /**
   * The order in which the records of several partitions are merged. By default one partition
   * follows the other.
   */
  readonly merge?: MergeOrder | undefined
  /** The maximum number of records of each partition, or of the merged partitions. */
  readonly maxRecords: number
  /** The maximum number of records of all partitions together. */
  readonly maxTotal: number
  readonly skipDamaged: boolean
  /** Called with the total size of the batches that are read so far. */
  readonly onProgress?: ((doneBytes: number) => void) | undefined
  /**
   * Ends the export after the batches that are being processed, without waiting for further ones.
   */
  readonly signal?: AbortSignal | undefined
  /** Lets the event loop run, so that signals and streams are handled. */
  readonly yieldToEventLoop: () => Promise<void> | undefined
}

export interface WriteRecordsOptions extends ExportSelection {
  readonly writer: ExportWriter
  /** Receives the bytes of the file, and returns false if the output's reader has gone. */
  readonly write: (bytes: Uint8Array) => boolean | Promise<boolean>
  /**
   * The compressor to which `write` passes the bytes, if the file is gzipped. Workers then compress
   * their pieces themselves.
   */
  readonly gzip?: GzipOutput | undefined
  /** Whether the beginning of the file, such as a CSV header, is written already. */
  readonly isContinued?: boolean | undefined
  /** Whether a single field names a row's partition, as in files of the first release. */
  readonly hasLegacyLayout?: boolean | undefined
}

export interface ExportOutcome {
  readonly partitions: readonly ExportedPartition[]
  /**
   * Whether the export ran to its end. It is false if the signal aborted it or the output's reader
   * has gone.
   */
  readonly isComplete: boolean
  /**
   * The number of exported records whose transactions were aborted or are open. It is null if there
   * may be some, but the source does not know.
   */
  readonly uncommittedRecords: number | null
}

/** The settings with which a worker thread exports pieces (operations/export/export-piece.ts). */
export interface ExportJob
  extends OutputJob, Pick<WriteRecordsOptions, 'isLabelled' | 'hasLegacyLayout'> {
  readonly kind: 'export'
  readonly writer: WriterJob
  readonly isGzip: boolean
}

/** The metadata that a worker returns with the bytes of a piece. */
export interface ExportFacts extends Pick<ExportedPartition, 'firstOffset' | 'lastOffset'> {
  readonly uncommittedRecords: number
  readonly writerFacts: unknown
  readonly gzipSum: GzipSum | undefined
}

/**
 * Writes the selected records of the sources, one source after the other unless they are merged.
 * Throws at the first damage, unless `skipDamaged` is set.
 */
export async function writeRecords(
  sources: readonly PartitionSource[],
  options: WriteRecordsOptions,
): Promise<ExportOutcome> {
  const { writer, write, selection } = options
  if (options.isContinued !== true) await write(writer.begin())
  const partitions: ExportedPartition[] = []
  const progress: Progress = { doneBytes: 0, records: 0, uncommittedRecords: 0 }
  const { merge } = options
  const inOrder =
    sources.length > 1 && merge !== undefined ? [mergedSource(sources, merge)] : sources
  let run: PartitionExport | undefined
  const output = outputOf(options, () => run?.recordsLeft ?? 0)
  for (const source of inOrder) {
    const names = inOrder === sources ? [source.name] : sources.map(({ name }) => name)
    const maxRecords = Math.min(options.maxRecords, options.maxTotal - progress.records)
    run = new PartitionExport(source, { ...options, maxRecords }, names, progress)
    let isComplete: boolean
    try {
      isComplete = await run.readAll({ ...selection, output })
    } finally {
      // The records before any damage are written too.
      await write(writer.flush())
    }
    partitions.push(...run.totals)
    const { uncommittedRecords } = progress
    if (!isComplete) return { partitions, isComplete, uncommittedRecords }
  }
  await write(writer.end())
  return { partitions, isComplete: true, uncommittedRecords: progress.uncommittedRecords }
}

function outputOf(
  { writer: { pieces }, isLabelled, hasLegacyLayout, gzip }: WriteRecordsOptions,
  recordsLeft: () => number,
): PieceOutput | undefined {
  if (pieces === undefined) return undefined
  let job: ExportJob | undefined
  return {
    sizing: pieces.sizing,
    needsNext: () => pieces.needsNext?.() === true,
    job: () => {
      const writer = pieces.job()
      if (job?.writer !== writer)
        job = writer && {
          kind: 'export',
          writer,
          isLabelled,
          hasLegacyLayout,
          isGzip: gzip !== undefined,
        }
      return job
    },
    // A piece that reaches the limit of records is read by this thread, which can stop at the right
    // record.
    accepts: ({ records, facts }, isLast) =>
      records < recordsLeft() &&
      pieces.accepts?.((facts as ExportFacts).writerFacts, isLast) !== false,
  }
}

/** The running totals of all partitions. */
interface Progress {
  doneBytes: number
  records: number
  uncommittedRecords: number | null
}

/** The running totals of one partition. */
interface Tally {
  records: number
  firstOffset: bigint | null
  lastOffset: bigint | null
}

/**
 * The records of one batch, or of a window, which is a table with the records of several batches.
 */
interface RecordRun {
  readonly next: NextView
  /** The window that `next` moves through, if there is one. */
  readonly window: RecordWindow | undefined
  readonly sizeInBytes: number
  readonly isCommitted: IsCommitted | undefined
}

/** Exports one source, which is a partition or several merged ones. */
class PartitionExport {
  readonly #source: PartitionSource
  readonly #options: WriteRecordsOptions
  readonly #progress: Progress
  readonly #tallies = new Map<string, Tally>()
  #records = 0

  /** @param names the names of the partitions in the source */
  constructor(
    source: PartitionSource,
    options: WriteRecordsOptions,
    names: readonly string[],
    progress: Progress,
  ) {
    this.#source = source
    this.#options = options
    this.#progress = progress
    for (const name of names) this.#tally(name)
  }

  #tally(name: string): Tally {
    let tally = this.#tallies.get(name)
    if (tally === undefined) {
      tally = { records: 0, firstOffset: null, lastOffset: null }
      this.#tallies.set(name, tally)
    }
    return tally
  }

  get recordsLeft(): number {
    return this.#options.maxRecords - this.#records
  }

  get totals(): ExportedPartition[] {
    return [...this.#tallies].map(([partition, { firstOffset, lastOffset, records }]) => ({
      partition,
      firstOffset,
      lastOffset,
      records,
    }))
  }

  /**
   * Exports the source's records. Returns false if the signal aborted or the output's reader has
   * gone.
   */
  async readAll(selection: SourceSelection): Promise<boolean> {
    const { skipDamaged, onNote, onOmission, yieldToEventLoop, maxRecords, signal } = this.#options
    if (maxRecords === 0) return true
    const opening = openSelected(this.#source, { ...selection, asksCommitted: true })
    const pass = await unlessAborted(opening, signal)
    if (pass === undefined) {
      // The signal aborted while the source was opening, so its pass is closed whenever it arrives.
      opening.then((late) => late.close()).catch(() => undefined)
      return false
    }
    try {
      const take = (selected: SelectedBatch): Promise<boolean> => {
        const { batch, isCommitted, source } = selected
        const records = selected.records()
        const window = windowOf(records)
        const next = window?.next ?? viewsOfRecords(batch, records)
        return this.#take(
          { next, window, sizeInBytes: batch.sizeInBytes, isCommitted },
          source?.name,
        )
      }
      const takeWindow = (window: RecordWindow): Promise<boolean> => {
        const { next, sizeInBytes, isCommitted } = window
        return this.#take({ next, window, sizeInBytes, isCommitted })
      }
      const onPassed = (bytes: number): boolean => {
        this.#progressBy(bytes)
        return signal?.aborted !== true
      }
      const options = {
        skipDamaged,
        take,
        takeWindow,
        onPassed,
        onNote,
        onOmission,
        signal,
        yieldToEventLoop,
      }
      const end = await consume(pass, this.#source, {
        ...options,
        onCut: () => this.#endPiece(),
        takePiece: (made) => this.#join(made),
      })
      // A stop at the limit of records still counts as complete.
      return end !== 'stopped' || this.#records >= maxRecords
    } finally {
      pass.close()
    }
  }

  async #endPiece(): Promise<boolean> {
    const { writer, write, gzip } = this.#options
    const hasReader = writer.pieces === undefined || (await write(writer.pieces.cut()))
    gzip?.body.endPart()
    return hasReader
  }

  async #join({ bytes, records, facts }: FinishedPiece): Promise<boolean> {
    const { writer, write, gzip } = this.#options
    const { firstOffset, lastOffset, uncommittedRecords, writerFacts, gzipSum } =
      facts as ExportFacts
    const from = this.#columnsOf(this.#source.name)
    writer.pieces?.join?.({ facts: writerFacts, sizeInBytes: bytes.length, from, lastOffset })
    const tally = this.#tally(this.#source.name)
    tally.firstOffset ??= firstOffset
    this.#records += records
    this.#count(tally, records, lastOffset, uncommittedRecords)
    if (gzipSum === undefined) return write(bytes)
    await gzip?.join(bytes, gzipSum)
    return true
  }

  #count(
    tally: Tally,
    records: number,
    lastOffset: number | bigint | null,
    uncommitted: number,
  ): void {
    const progress = this.#progress
    tally.records += records
    progress.records += records
    if (lastOffset !== null) tally.lastOffset = BigInt(lastOffset)
    if (progress.uncommittedRecords !== null) progress.uncommittedRecords += uncommitted
  }

  #progressBy(bytes: number): void {
    this.#options.onProgress?.((this.#progress.doneBytes += bytes))
  }

  #isCommitted(view: RecordView, isCommitted: IsCommitted | undefined): boolean {
    if (isCommitted === undefined) this.#progress.uncommittedRecords = null
    return isCommitted?.(view) === true
  }

  #columnsOf(name: string): PartitionColumns | undefined {
    const { isLabelled, hasLegacyLayout } = this.#options
    if (hasLegacyLayout === true) return { partition: name }
    return isLabelled ? partitionColumnsOf(name) : undefined
  }

  async #take(
    { next, window, sizeInBytes, isCommitted }: RecordRun,
    name = this.#source.name,
  ): Promise<boolean> {
    const { writer, maxRecords, signal } = this.#options
    const from = this.#columnsOf(name)
    const tally = this.#tally(name)
    const before = this.#records
    let lastOffset: number | bigint | undefined
    let context: RecordContext | undefined
    let isUncommitted = false
    let uncommitted = 0
    let hasReader = true
    /**
     * The number of upcoming records that `addRows` has written already, and that only have to be
     * counted.
     */
    let rowsWrittenAhead = 0
    try {
      while (hasReader && this.#records < maxRecords) {
        const view = next()
        if (view === undefined) break
        const chunks = rowsWrittenAhead > 0 ? undefined : writer.add(view, from)
        this.#records++
        if (view.context.isTransactional && !view.context.isControl) {
          // A transaction marker takes an offset, so consecutive offsets of a producer belong to
          // the same transaction.
          const isSame = view.context === context && view.offset === Number(lastOffset) + 1
          if (!isSame) isUncommitted = !this.#isCommitted(view, isCommitted)
          if (isUncommitted) uncommitted++
        }
        context = view.context
        lastOffset = view.offset
        tally.firstOffset ??= BigInt(lastOffset)
        if (chunks !== undefined) hasReader = await this.#write(chunks)
        if (rowsWrittenAhead > 0) rowsWrittenAhead--
        // All rows of this window are selected, so the writer may take many of them at once.
        else if (hasReader && window?.isWhole === true)
          rowsWrittenAhead = writer.addRows?.(window, maxRecords - this.#records) ?? 0
      }
    } finally {
      // Records before damage count, too.
      this.#count(tally, this.#records - before, lastOffset ?? null, uncommitted)
    }
    this.#progressBy(sizeInBytes)
    return hasReader && this.#records < maxRecords && signal?.aborted !== true
  }

  /** Writes the chunks, and returns false if the output's reader has gone. */
  async #write(chunks: Iterable<string | Uint8Array>): Promise<boolean> {
    for (const chunk of chunks) {
      const bytes = typeof chunk === 'string' ? Buffer.from(chunk) : chunk
      if (!(await this.#options.write(bytes))) return false
    }
    return true
  }
}
