/**
 * Builds the picture of one partition for the `report` command: the data from which the HTML page
 * draws its segments, index density, write rate, leader epochs, transactions and damage.
 */
import type { KafkatsError } from '../../base/errors.ts'
import type { FileSystem } from '../../storage/index.ts'
import { segmentEntries, segmentIndexes } from '../dump/index-entries.ts'
import { inspectLog } from '../../sources/locate/partition/inspect-log.ts'
import type { PartitionPath } from '../../sources/locate/resolve-path.ts'
import { findSegments, type SegmentPaths } from '../../sources/locate/files/segment-paths.ts'
import { usedSizesOf } from '../../sources/locate/partition/used-sizes.ts'
import { countedAfter } from '../../sources/operation.ts'
import { collectDataError } from '../../sources/collect-data-error.ts'
import { type EpochRange, epochsOf } from '../summary/epochs.ts'
import { inspectOffsets, type PartitionOffsets } from '../summary/offsets.ts'
import { segmentStats, type SegmentStats } from '../summary/segment-stats.ts'
import { type RateStats, rateStats } from '../summary/record-rate.ts'
import { readTransactions } from '../transactions/run.ts'
import type { SeverityCounts } from '../../sources/finding-list.ts'
import { PictureSums, type TransactionSpans } from './picture-sums.ts'
import type { SampleRecord } from './samples.ts'
import type { Finding } from '../../sources/finding.ts'
import { basename, resolve } from 'node:path'

/** The maximum number of segment blocks, and of leader epochs, in a picture. */
const MAX_BLOCKS = 150
/** The number of equal cells into which the log's bytes are divided to count index entries. */
const CELLS = 200

/** One segment, or a group of neighbouring segments if there are too many to draw each. */
export interface SegmentBlock extends Pick<
  SegmentStats,
  'file' | 'batches' | 'records' | 'firstTimestamp' | 'lastTimestamp'
> {
  readonly segments: number
  readonly baseOffset: bigint
  /** The end offset, exclusive. */
  readonly endOffset: bigint
  readonly bytes: number
}

/** The distribution of the offset index's entries over the log. */
export interface IndexDensity {
  readonly entries: number
  /**
   * The number of entries that point into each cell of the log. All cells have `cellBytes` bytes.
   */
  readonly cells: readonly number[]
  readonly cellBytes: number
  /** The longest stretch of one segment without an entry. */
  readonly widestGapBytes: number
}

/** A place at which `verify` found the log damaged. */
export interface DamageMark {
  /**
   * The byte position in all segments laid end to end, or undefined if the finding is not about a
   * segment.
   */
  readonly position: number | undefined
  readonly offset: bigint | undefined
  readonly finding: Finding
}

/** The data from which a partition is drawn. Its size does not depend on the size of the log. */
export interface PartitionPicture {
  readonly partition: string
  readonly path: string
  readonly bytes: number
  readonly batches: number
  readonly records: number
  /** The partition's offsets, or undefined if the log could not be opened. */
  readonly offsets: PartitionOffsets | undefined
  readonly segments: readonly SegmentBlock[]
  readonly index: IndexDensity
  readonly rate: RateStats | null
  readonly epochs: readonly EpochRange[]
  readonly epochsLeftOut: number
  /** The transactions, or undefined if the log has none. */
  readonly transactions: TransactionSpans | undefined
  /** The numbers of the partition's findings, by severity. */
  readonly found: SeverityCounts
  readonly damage: readonly DamageMark[]
  readonly samples: readonly SampleRecord[]
  readonly errors: readonly KafkatsError[]
}

/**
 * Builds a picture from a partition's indexes and batch headers. Yields the number of bytes read so
 * far.
 * @param options.maxBlocks the maximum number of segment blocks and of leader epochs
 * @param options.watched the sums that were collected during `verify`, which save reading the
 * headers again
 * @param options.plainEnd the log end offset, if `verify` has found the log intact and without
 * transactions, for {@link inspectOffsets}
 * @param options.findings the findings of `verify`. Those in the partition's log become damage
 * marks.
 */
export function* partitionPicture(
  fs: FileSystem,
  partition: PartitionPath,
  {
    maxBlocks = MAX_BLOCKS,
    findings = [],
    watched,
    plainEnd,
  }: {
    readonly maxBlocks?: number
    readonly findings?: readonly Finding[]
    readonly watched?: PictureSums | undefined
    readonly plainEnd?: bigint | undefined
  } = {},
): Generator<number, Omit<PartitionPicture, 'found' | 'samples'>, void> {
  const errors: KafkatsError[] = []
  const files = findSegments(fs, partition.displayPath).filter(({ log }) => fs.exists(log))
  const log = collectDataError(errors, () => inspectOffsets(partition, { plainEnd }).result)
  // An index may lead past damage, so it is trusted only if `verify` has found none.
  const epochs =
    collectDataError(errors, () =>
      inspectLog(partition, epochsOf, { usesUntrimmedIndexes: watched !== undefined }),
    ) ?? []
  const sizes = usedSizesOf(
    partition,
    files.map((segment) => basename(segment.log)),
  )
  const bytes = sizes.reduce((sum, size) => sum + size, 0)
  const density = new DensitySums(bytes)
  // A running broker may have added or deleted segments since `verify`.
  const isWatched =
    watched?.segments.size === files.length &&
    files.every(({ baseOffset }) => watched.segments.has(baseOffset))
  const sums = isWatched ? watched : new PictureSums(partition)
  const blocks = new BlockList(Math.ceil(files.length / maxBlocks))
  let doneBytes = 0
  for (const [i, segment] of files.entries()) {
    const watchedStats = sums.segments.get(segment.baseOffset)?.stats(fs, segment, sizes[i] ?? 0)
    const { stats, error } =
      watchedStats === undefined
        ? yield* countedAfter(doneBytes, segmentStats(fs, segment, sums.onCounted))
        : { stats: watchedStats, error: undefined }
    if (error !== undefined) errors.push(error)
    const next = files[i + 1]?.baseOffset
    const last = stats.lastOffset === null ? segment.baseOffset : stats.lastOffset + 1n
    blocks.add({ ...stats, size: sizes[i] ?? 0 }, next ?? log?.logEndOffset ?? last)
    collectDataError(errors, () => {
      density.add(fs, segment, sizes[i] ?? 0)
    })
    doneBytes += sizes[i] ?? 0
    yield doneBytes
  }
  let transactions: TransactionSpans | undefined
  if (sums.hasTransactions) {
    // If the sums come from `verify`, they have the transactions already. Otherwise the log is
    // walked a second time for them.
    transactions = sums.spans(
      isWatched
        ? collectDataError(errors, () => sums.transactions.overview())
        : yield* countedAfter(
            doneBytes,
            untilDamage(readTransactions(fs, partition, sums.onCompleted), errors),
          ),
    )
  }
  return {
    partition: partition.name,
    path: partition.displayPath,
    bytes,
    batches: blocks.sum('batches'),
    records: blocks.sum('records'),
    offsets: log,
    segments: blocks.blocks,
    index: density.result(),
    rate: rateStats(sums.rate),
    epochs: epochs.slice(-maxBlocks),
    epochsLeftOut: Math.max(0, epochs.length - maxBlocks),
    transactions,
    damage: damageMarks(partition, files, sizes, findings),
    errors,
  }
}

function damageMarks(
  { dir }: PartitionPath,
  files: readonly SegmentPaths[],
  sizes: readonly number[],
  findings: readonly Finding[],
): DamageMark[] {
  const starts = new Map<string, number>()
  let start = 0
  for (const [i, { log }] of files.entries()) {
    starts.set(resolve(log), start)
    start += sizes[i] ?? 0
  }
  return findings.flatMap((finding) => {
    const { severity, code, file, position, offset } = finding
    const before = starts.get(resolve(file))
    // Among the findings about the directory, only these two name missing offsets.
    const isGap = resolve(file) === dir && (code === 'N8-segment-missing' || code === 'P4-lost-end')
    if (severity === 'info' || (before === undefined && !isGap)) return []
    return {
      position: before === undefined ? undefined : before + (position ?? 0),
      offset,
      finding,
    }
  })
}

/** Merges neighbouring segments into blocks of the same number of segments. */
class BlockList {
  readonly blocks: SegmentBlock[] = []
  readonly #groupSize: number

  constructor(groupSize: number) {
    this.#groupSize = groupSize
  }

  add(stats: SegmentStats, endOffset: bigint): void {
    const { baseOffset, file, size: bytes, batches, records } = stats
    const { firstTimestamp, lastTimestamp } = stats
    const last = this.blocks.at(-1)
    if (last === undefined || last.segments >= this.#groupSize) {
      const own = { file, bytes, batches, records, firstTimestamp, lastTimestamp }
      this.blocks.push({ segments: 1, baseOffset, endOffset, ...own })
      return
    }
    this.blocks[this.blocks.length - 1] = {
      ...last,
      segments: last.segments + 1,
      endOffset,
      bytes: last.bytes + bytes,
      batches: last.batches + batches,
      records: last.records + records,
      firstTimestamp: last.firstTimestamp ?? firstTimestamp,
      lastTimestamp: lastTimestamp ?? last.lastTimestamp,
    }
  }

  sum(field: 'batches' | 'records'): number {
    return this.blocks.reduce((sum, block) => sum + block[field], 0)
  }
}

class DensitySums {
  readonly #cells = new Array<number>(CELLS).fill(0)
  readonly #totalBytes: number
  #entries = 0
  #widestGapBytes = 0
  #start = 0

  constructor(totalBytes: number) {
    this.#totalBytes = totalBytes
  }

  add(fs: FileSystem, segment: SegmentPaths, size: number): void {
    const start = this.#start
    this.#start += size
    let before = 0
    for (const { position } of segmentEntries(fs, segmentIndexes(fs, segment, ['offset'])).offset) {
      this.#entries++
      this.#widestGapBytes = Math.max(this.#widestGapBytes, position - before)
      before = position
      const cell = Math.floor(((start + position) * CELLS) / this.#totalBytes)
      const count = this.#cells[cell]
      // An index entry that points outside the log has no cell.
      if (count !== undefined) this.#cells[cell] = count + 1
    }
    this.#widestGapBytes = Math.max(this.#widestGapBytes, size - before)
  }

  result(): IndexDensity {
    return {
      entries: this.#entries,
      cells: this.#cells,
      cellBytes: this.#totalBytes / CELLS,
      widestGapBytes: this.#widestGapBytes,
    }
  }
}

/**
 * Runs a walk until it ends or hits damage, which is added to `errors`. The transactions before the
 * damage are still drawn.
 */
function* untilDamage<T>(
  walk: Generator<number, T, void>,
  errors: KafkatsError[],
): Generator<number, T | undefined, void> {
  for (;;) {
    const step = collectDataError(errors, () => walk.next())
    if (step === undefined || step.done === true) return step?.value
    yield step.value
  }
}
