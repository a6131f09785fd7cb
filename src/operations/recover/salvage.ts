/**
 * The work of `recover --salvage`, which copies every batch that can still be trusted from a
 * damaged partition into a new one, and reports what was left behind. Unlike a recovery, it keeps
 * the batches after the damage and does not change the source.
 *
 * Records are called unproven if they still parse in damaged bytes, although no checksum confirms
 * them. They are counted, but not copied. An absence is a range of offsets that no segment holds,
 * with a verdict (`fate`) on whether it is lost.
 */
import { statSync } from 'node:fs'
import { basename, join, resolve } from 'node:path'
import { closeAfter } from '../../base/close-after.ts'
import { StorageIoError } from '../../base/errors.ts'
import { ifIntact, isDataError } from '../../base/machine-failure.ts'
import { logPlace } from '../../sources/locate/log-place.ts'
import { refuseForeignDir } from '../../sources/locate/destinations/foreign-dir.ts'
import type { Batch } from '../../records/batch.ts'
import { MAX_OFFSET_DELTA, PARTITION_LEADER_EPOCH_POSITION } from '../../records/layout.ts'
import {
  batchFrom,
  copyAndSync,
  type FileSystem,
  Log,
  LOG_SUFFIX,
  logFileName,
  LogWalk,
  OFFSET_INDEX_SUFFIX,
  type OffsetBounds,
  offsetOfFileName,
  osErrorCode,
  parseLogConfig,
  parsePartitionDir,
  PARTITION_METADATA_NAME,
  permitWithoutCuts,
  requireEmpty,
  SwapView,
} from '../../storage/index.ts'
import { QUORUM_STATE_NAME } from '../../kafka/internal-topics/metadata/quorum-state.ts'
import { soundSnapshots } from '../../sources/start-checks/metadata-files.ts'
import { highest } from '../../base/collections/highest.ts'
import type { Absence } from '../../sources/losses/absence.ts'
import { MissingOffsets as Absences } from '../../sources/losses/missing-offsets.ts'
import { throwIfNewerBatch } from '../../sources/start-checks/newer-kafka.ts'
import {
  appendMarker,
  type LostMarker,
  type TransactionInDoubt,
} from '../../sources/outcomes/lost-marker.ts'
import { TransactionOutcomes } from '../../sources/outcomes/transaction-outcomes.ts'
import { withRightNames } from '../../sources/scan/misnamed-segments.ts'
import { claimOf, type BatchEndPosition, HeaderCheck } from '../../sources/scan/header-check.ts'
import { withOffset, withRightSize } from '../../sources/scan/header-correction.ts'
import { countUnproven } from '../../sources/scan/unproven-batches.ts'
import { displayPathOfFile, type RepairTarget } from '../repair/result.ts'
import type { RepairOptions } from '../repair/run-repair.ts'
import { Inputs } from '../../sources/locate/destinations/inputs.ts'
import { storedStartOf } from '../../sources/locate/partition/log-start.ts'
import { partitionPath } from '../../sources/locate/resolve-path.ts'
import { newCopyDestinations } from '../../sources/locate/destinations/copy-destinations.ts'
import { isBatchDamage } from '../../read/damage.ts'

/** A range of bytes in the source that is not in the new partition. */
export interface LostBytes {
  readonly file: string
  readonly position: number
  readonly bytes: number
  readonly reason: string
}

/**
 * A range of offsets around damage that no valid batch contains. Both ends are included. `last` is
 * null if the range is at the end of the log, and its end is unknown.
 */
export interface SalvageGap {
  readonly first: bigint
  readonly last: bigint | null
}

/**
 * A wrong field in a batch header, which no checksum covers, with its value in the source and in
 * the new partition.
 */
export interface CorrectedField {
  readonly file: string
  readonly position: number
  readonly field: 'baseOffset' | 'batchLength' | 'partitionLeaderEpoch'
  readonly before: bigint
  readonly after: bigint
}

/** A transaction marker that the new partition has in place of a lost one. */
export interface AddedMarker extends Pick<LostMarker, 'producerId' | 'firstOffset' | 'outcome'> {
  readonly offset: bigint
}

export interface SalvageResult {
  /** The source partition directory, as the user gave it. */
  readonly partition: string
  /** The new partition directory. */
  readonly salvaged: string
  readonly logStartOffset: bigint
  readonly logEndOffset: bigint
  readonly batches: number
  readonly bytes: number
  readonly lostBytes: readonly LostBytes[]
  /**
   * The number of records in `lostBytes` that still parse, although no checksum confirms their
   * bytes or offsets. See {@link unprovenBatches}.
   */
  readonly unprovenRecords: number
  /** The ranges of offsets in which the `dump` command finds those records. */
  readonly unprovenOffsets: readonly SalvageGap[]
  readonly missingOffsets: readonly SalvageGap[]
  readonly correctedFields: readonly CorrectedField[]
  readonly addedMarkers: readonly AddedMarker[]
  readonly transactionsInDoubt: readonly TransactionInDoubt[]
  readonly dryRun?: true
}

/**
 * Copies every valid batch of a partition to a new one. A batch is valid if its checksum is right,
 * its offsets fit those of its neighbours, and the engine accepts it as a follower would.
 *
 * No checksum covers the base offset, the size and the leader epoch. A wrong one is corrected if
 * the neighbouring batches leave only one possible value, and otherwise the batch is left out. Lost
 * transaction markers are replaced, and the deleted records below the log start are left out. The
 * source is only read.
 *
 * Throws InvalidArgumentError if the destination is not empty.
 *
 * @param destinationDir an absent or empty directory. It becomes the partition directory if it is
 * named like one, and otherwise contains it.
 */
export function salvagePartition(
  target: RepairTarget,
  destinationDir: string,
  options: RepairOptions,
): SalvageResult {
  const { fs } = options
  const isPartition = parsePartitionDir(basename(resolve(destinationDir))) !== undefined
  const salvaged = isPartition ? destinationDir : join(destinationDir, salvagedName(target))
  refuseForeignDir(fs, destinationDir, '--salvage')
  const created = newCopyDestinations(fs, [salvaged], new Inputs([target.dir]), {
    flag: '--salvage',
  })
  requireEmpty(fs, destinationDir)
  if (options.dryRun) return { ...salvageInto(undefined, target, salvaged, options), dryRun: true }
  return closeAfter(created, () => {
    const [staged] = created.begin([salvaged], [{ fs, dir: target.dir }])
    const result = salvageInto(staged, target, salvaged, options)
    options.beforeChange?.()
    created.finish()
    return result
  })
}

/** The facts that the user needs to replace a partition with its salvaged copy. */
export interface Replacement extends Pick<SalvageResult, 'partition' | 'salvaged'> {
  /**
   * The `UID:GID` of the source if the copy has a different owner, in which case the broker might
   * not be able to write it. Otherwise it is undefined.
   */
  readonly owner: string | undefined
}

export function replacementOf({ partition, salvaged }: SalvageResult): Replacement {
  const [wanted, own] = [partition, salvaged].map((path) => {
    const { uid, gid } = statSync(path)
    return `${uid}:${gid}`
  })
  return { partition, salvaged, owner: wanted === own ? undefined : wanted }
}

/**
 * Copies the valid batches into a new log.
 * @param dir the directory to write, or undefined for a dry run
 * @param salvaged the final path of the new partition, for the result
 */
function salvageInto(
  dir: string | undefined,
  target: RepairTarget,
  salvaged: string,
  options: RepairOptions,
): SalvageResult {
  const { fs } = options
  const source = withRightNames(SwapView.over(fs, target.dir), target.dir)
  const all = segmentBases(source, target.dir)
  const storedStartOffset =
    storedStartOf(partitionPath(fs, target.dir, target.displayPath, target.node)) ?? 0n
  const first = all.find((base) => source.exists(join(target.dir, logFileName(base))))
  const start = highest(storedStartOffset, first)
  // Segments that lie wholly below the stored log start offset are left out. The last segment
  // always stays.
  const bases = all.filter((_, i) => (all[i + 1] ?? storedStartOffset + 1n) > storedStartOffset)
  const config = parseLogConfig(options.config)
  const log =
    dir === undefined
      ? undefined
      : Log.load(dir, {
          fs,
          permit: permitWithoutCuts(),
          config,
          now: () => options.now,
          highWatermark: 'logEndOffset',
          maxDecompressedBytes: undefined,
        })
  log?.leaderEpochs.assignAllLater()
  const salvage = new Salvage(target, { ...options, fs: source }, log, start)
  try {
    for (const baseOffset of bases) salvage.segment(baseOffset)
    salvage.finish()
    salvage.close()
    const result = salvage.result(salvaged)
    log?.flush()
    log?.close()
    if (dir !== undefined) copySideFiles(fs, target.dir, dir)
    return result
  } catch (error) {
    salvage.close()
    log?.abandon()
    throw error
  }
}

/**
 * Returns the name of the new partition directory. It is the name of the source, unless that is a
 * copy such as `orders-0.orig`, which gets a name that a broker accepts.
 */
export function salvagedName({ dir }: RepairTarget): string {
  const name = basename(dir)
  if (parsePartitionDir(name) !== undefined) return name
  return /^[\w.-]+-\d+(?=\D)/.exec(name)?.[0] ?? `${name.replace(/[^\w.-]/g, '_')}-0`
}

/**
 * Returns the base offsets of the segments in order, including those of which only the offset index
 * is left.
 */
function segmentBases(fs: FileSystem, dir: string): readonly bigint[] {
  const offsets = new Set<bigint>()
  for (const name of fs.list(dir)) {
    const offset = offsetOfFileName(name)
    if (offset === undefined || fs.stat(join(dir, name))?.isFile !== true) continue
    if (name.endsWith(LOG_SUFFIX) || name.endsWith(OFFSET_INDEX_SUFFIX)) offsets.add(offset)
  }
  return [...offsets].sort((a, b) => (a < b ? -1 : 1))
}

/**
 * Copies the files that cannot be derived from the batches: the topic id, which a broker needs to
 * accept the directory, and the quorum state and intact snapshots of a metadata log.
 */
function copySideFiles(fs: FileSystem, from: string, to: string): void {
  const files = [PARTITION_METADATA_NAME, QUORUM_STATE_NAME].map((name) => join(from, name))
  const snapshots = soundSnapshots(fs, from).map(({ file }) => file)
  for (const path of [...files, ...snapshots]) {
    if (fs.stat(path)?.isFile === true) copyAndSync(fs, path, join(to, basename(path)))
  }
  fs.syncDirectory(to)
}

interface SourcePlace extends BatchEndPosition {
  /** The path of the `.log` file that holds the batch. */
  readonly path: string
  readonly position: number
}

/**
 * The state of one salvage. Call `segment` for each segment in order, then `finish`, and finally
 * `close`.
 */
class Salvage {
  readonly #target: RepairTarget
  readonly #fs: FileSystem
  /** The new log, or undefined in a dry run. */
  readonly #log: Log | undefined
  readonly #lostBytes: LostBytes[] = []
  #unprovenCount = 0
  /** The length of `#lostBytes` and the count of unproven records at the last valid batch. */
  #lossCountsAtLastBatch = { ranges: 0, unproven: 0 }
  /**
   * The offsets of the records that parse in damaged bytes. The last range has no end until a valid
   * batch follows it.
   */
  readonly #unprovenOffsets: SalvageGap[] = []
  /** The offsets of the lost segments before the first remaining one. */
  readonly #missingAtStart: SalvageGap[] = []
  /** The ranges of offsets that were lost between two valid batches. */
  readonly #missing: SalvageGap[] = []
  /** The most recent range of offsets that was skipped without damage, as compaction leaves it. */
  #lastOrdinaryGap = { first: 0n, last: -1n }
  readonly #logStartOffset: bigint
  /** Whether the first segment that still has a `.log` file has been reached. */
  #hasBegun = false
  /** The lowest offset that the next batch may have. */
  #nextOffset = 0n
  #batches = 0
  #bytes = 0
  readonly #check: HeaderCheck
  readonly #corrected: CorrectedField[] = []
  readonly #absences: Absences
  /** Follows the open transactions, and decides the outcome of those whose marker is lost. */
  readonly #outcomes: TransactionOutcomes
  readonly #markers: AddedMarker[] = []
  /** Whether anything was lost since the last batch that was kept. */
  #hasRecentLoss = false

  constructor(
    target: RepairTarget,
    { fs, config }: RepairOptions,
    log: Log | undefined,
    logStartOffset: bigint,
  ) {
    this.#target = target
    this.#logStartOffset = logStartOffset
    this.#fs = fs
    this.#log = log
    this.#check = HeaderCheck.ofPartition(fs, target.dir)
    const source = { fs, dir: target.dir, node: target.node }
    this.#absences = new Absences(source, { config })
    this.#outcomes = new TransactionOutcomes(logPlace(source, 'whole'))
  }

  segment(baseOffset: bigint): void {
    const name = logFileName(baseOffset)
    const path = join(this.#target.dir, name)
    if (!this.#fs.exists(path)) {
      this.#lose(path, 0, 0, 'the file is missing, and only its index is left')
      return
    }
    closeAfter(this.#fs.open(path, 'read'), (file) => {
      this.#beginSegment(baseOffset, file.size() === 0)
      using walk = new LogWalk(file, { read: 'checked', bounds: () => this.#bounds() })
      for (let event = walk.next(); event !== undefined; event = walk.next()) {
        const { position } = event
        const place = { path, segment: baseOffset, position, end: walk.position }
        if (event.kind === 'batch') {
          this.#copyBatch(walk.whole(event.batch), place)
          continue
        }
        // The bytes may be an intact batch whose size field alone is wrong.
        const correction = withRightSize(file, { position, end: event.end, logEnd: walk.end })
        if (correction === undefined) {
          this.#addUnproven(countUnproven(file, event))
          this.#lose(path, position, event.end - position, event.problem.error.message)
          continue
        }
        const { batch, end } = correction
        this.#correct(place, correction)
        walk.seek(end)
        this.#copyBatch(batch, { ...place, end })
      }
    })
  }

  #bounds(): OffsetBounds {
    return { first: this.#nextOffset, last: this.#nextOffset + BigInt(MAX_OFFSET_DELTA) }
  }

  #beginSegment(baseOffset: bigint, isEmpty: boolean): void {
    const log = this.#log
    if (!this.#hasBegun) {
      this.#hasBegun = true
      this.#nextOffset = baseOffset < this.#logStartOffset ? baseOffset : this.#logStartOffset
      log?.truncateFullyAndStartAt(this.#logStartOffset)
      const before = this.#absences.atStart()
      if (before?.fate === 'lost')
        this.#missingAtStart.push({ first: before.from, last: before.to - 1n })
    }
    this.#noteAbsence(this.#absences.between({ from: this.#nextOffset, to: baseOffset }))
    this.#replaceMarkers(this.#outcomes.lostBefore({ baseOffset }))
    if (log === undefined || log.segments.at(-1)?.size === 0) return
    // After a loss the new segment starts at the log end, because a gap between segments would
    // still look like a loss in the new partition. An empty segment keeps its base offset, because
    // only its name records the log end.
    log.roll(
      this.#hasRecentLoss && !isEmpty ? log.logEndOffset : highest(baseOffset, log.logEndOffset),
    )
  }

  /**
   * Accounts for the offsets and transaction markers that are lost at the end of the log. Call it
   * after the last segment.
   */
  finish(): void {
    this.#noteAbsence(this.#absences.atEnd(this.#nextOffset))
    this.#replaceMarkers(this.#outcomes.lostAtEnd())
  }

  #noteAbsence(absence: Absence | undefined): void {
    this.#hasRecentLoss ||= absence?.fate === 'lost'
  }

  /** Appends a new transaction marker for each lost one at or above the log start. */
  #replaceMarkers(markers: readonly LostMarker[]): void {
    for (const marker of markers) {
      const { producerId, firstOffset, lastOffset: offset, outcome } = marker
      if (offset < this.#logStartOffset) continue
      if (this.#log !== undefined) appendMarker(this.#log, marker)
      this.#markers.push({ offset, producerId, firstOffset, outcome })
      this.#hasRecentLoss = true
    }
  }

  #withRightOffset(batch: Batch, place: SourcePlace): Batch | undefined {
    const offset = this.#check.correctOffset(batch, place, this.#nextOffset)
    if (offset === undefined) return undefined
    const correction = withOffset(batch, offset, place.end)
    this.#correct(place, correction)
    return correction.batch
  }

  #correct(
    { path, position }: SourcePlace,
    { field, before, after }: Pick<CorrectedField, 'field' | 'before' | 'after'>,
  ): void {
    this.#corrected.push({
      file: displayPathOfFile(this.#target, path),
      position,
      field,
      before,
      after,
    })
  }

  /**
   * Copies a batch with a correct checksum, or records it as lost if its offsets are wrong or the
   * engine refuses it.
   */
  #copyBatch(found: Batch, place: SourcePlace): void {
    const { path, position } = place
    // A compressed message of magic 0 or 1 has its base offset in its records. If they cannot be
    // read, no log accepts it.
    try {
      void found.baseOffset
    } catch (error) {
      if (!isBatchDamage(error)) throw error
      return this.#lose(path, position, found.sizeInBytes, error.message)
    }
    const before = {
      nextOffset: this.#nextOffset,
      isAdjacent: position === 0 || !this.#hasRecentLoss,
    }
    const problem = this.#check.offsetProblem(claimOf(found), place, before)
    // `found` is the batch as it was read. `batch` has the right base offset, and is undefined if
    // that cannot be determined. `undeletedPart` is what gets appended, and is also undefined for a
    // batch below the log start offset.
    const batch = problem === undefined ? found : this.#withRightOffset(found, place)
    const undeletedPart = batch && this.#undeleted(batch)
    const { sizeInBytes, lastOffset, baseOffset } = batch ?? found
    if (batch !== undefined) this.#replaceMarkers(this.#outcomes.lostBefore(batch))
    // The batch is appended here. A refusal is the reason why it is left out: its offsets are
    // wrong, or the engine rejects it.
    const refusal =
      batch === undefined
        ? `its ${problem?.text}`
        : undeletedPart && this.#append(undeletedPart, place)
    if (refusal !== undefined) {
      if (!found.isControl) this.#addUnproven(found.count ?? 0)
      this.#lose(path, position, sizeInBytes, refusal)
      // The batch fits into the previous gap, so it has changed places with the batch before it,
      // and that gap is a loss.
      if (
        found.baseOffset >= this.#lastOrdinaryGap.first &&
        found.lastOffset <= this.#lastOrdinaryGap.last
      ) {
        this.#missing.push({ first: found.baseOffset, last: found.lastOffset })
      }
      return
    }
    // Skipped offsets are missing if they follow a loss. Otherwise they are an ordinary gap, as
    // compaction leaves it.
    if (baseOffset > this.#nextOffset) {
      const gap = { first: this.#nextOffset, last: baseOffset - 1n }
      if (this.#hasRecentLoss) this.#missing.push(gap)
      else this.#lastOrdinaryGap = gap
      if (gap.last < this.#logStartOffset) this.#forgetDeleted()
    }
    // The marker may be unreadable here, because a dry run has no log that would have refused it.
    ifIntact(() => this.#outcomes.observe(batch ?? found))
    this.#hasRecentLoss = false
    this.#endUnproven(baseOffset)
    this.#lossCountsAtLastBatch = { ranges: this.#lostBytes.length, unproven: this.#unprovenCount }
    this.#nextOffset = lastOffset + 1n
    if (undeletedPart === undefined) return
    this.#batches++
    this.#bytes += undeletedPart.sizeInBytes
  }

  /**
   * Returns the part of a batch from the log start offset on, or undefined if the batch ends before
   * that.
   */
  #undeleted(batch: Batch): Batch | undefined {
    const start = this.#logStartOffset
    if (batch.lastOffset < start) return undefined
    if (batch.baseOffset >= start) return batch
    // Records that cannot be decoded cannot be removed, so the batch stays whole, and the engine
    // refuses it.
    return ifIntact(() => batchFrom(batch, start)) ?? batch
  }

  /**
   * Forgets the losses since the last valid batch. Those bytes held only records below the log
   * start, so they are no loss.
   */
  #forgetDeleted(): void {
    this.#lostBytes.length = this.#lossCountsAtLastBatch.ranges
    this.#unprovenCount = this.#lossCountsAtLastBatch.unproven
    if (this.#unprovenOffsets.at(-1)?.last === null) this.#unprovenOffsets.pop()
  }

  #addUnproven(records: number): void {
    this.#unprovenCount += records
    if (records > 0 && this.#unprovenOffsets.at(-1)?.last !== null)
      this.#unprovenOffsets.push({ first: this.#nextOffset, last: null })
  }

  /**
   * Ends the open range of unproven offsets, if there is one.
   * @param baseOffset the base offset of the batch that follows the damage
   */
  #endUnproven(baseOffset: bigint): void {
    const open = this.#unprovenOffsets.at(-1)
    if (open?.last !== null) return
    // If no offset is missing, the range must include the batches on both sides, so that a dump of
    // it covers the bytes between them.
    const range =
      open.first < baseOffset
        ? { first: open.first, last: baseOffset - 1n }
        : { first: highest(baseOffset - 1n, 0n), last: baseOffset }
    this.#unprovenOffsets.splice(-1, 1, range)
  }

  /**
   * Returns a copy of the batch's bytes, with its leader epoch corrected if the neighbouring
   * batches contradict it.
   */
  #bytesOf(batch: Batch, place: SourcePlace): Buffer {
    const bytes = Buffer.from(batch.buffer)
    const epoch = this.#check.correctEpoch(batch, place)
    if (epoch === undefined) return bytes
    bytes.writeInt32BE(epoch, PARTITION_LEADER_EPOCH_POSITION)
    const before = BigInt(batch.partitionLeaderEpoch)
    this.#correct(place, { field: 'partitionLeaderEpoch', before, after: BigInt(epoch) })
    return bytes
  }

  /**
   * Appends a batch to the new log. Returns the reason if the engine refuses it, and otherwise
   * undefined.
   */
  #append(batch: Batch, place: SourcePlace): string | undefined {
    const bytes = this.#bytesOf(batch, place)
    try {
      this.#log?.appendAsFollower(bytes)
      return undefined
    } catch (error) {
      throwIfNewerBatch(error, this.#target.node)
      if (!isDataError(error)) throw error
      if (error instanceof StorageIoError && osErrorCode(error) !== undefined) throw error
      return error.message
    }
  }

  #lose(path: string, position: number, bytes: number, reason: string): void {
    this.#hasRecentLoss = true
    this.#outcomes.damaged()
    this.#lostBytes.push({ file: displayPathOfFile(this.#target, path), position, bytes, reason })
  }

  result(salvaged: string): SalvageResult {
    const start = this.#logStartOffset
    const missing = this.#hasRecentLoss
      ? [...this.#missing, { first: this.#nextOffset, last: null }]
      : this.#missing
    return {
      partition: this.#target.displayPath,
      salvaged,
      logStartOffset: start,
      logEndOffset: highest(
        start,
        highest(this.#nextOffset - 1n, this.#markers.at(-1)?.offset) + 1n,
      ),
      batches: this.#batches,
      bytes: this.#bytes,
      lostBytes: this.#lostBytes,
      unprovenRecords: this.#unprovenCount,
      unprovenOffsets: this.#unprovenOffsets,
      missingOffsets: [
        ...this.#missingAtStart,
        ...missing
          .filter(({ last }) => (last ?? start) >= start)
          .map(({ first, last }) => ({ first: highest(first, start), last })),
      ],
      correctedFields: this.#corrected,
      addedMarkers: this.#markers,
      transactionsInDoubt: this.#outcomes.doubts.filter(({ lastOffset }) => lastOffset >= start),
    }
  }

  close(): void {
    this.#check.close()
  }
}
