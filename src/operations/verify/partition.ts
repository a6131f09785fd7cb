import { basename, join, resolve } from 'node:path'
import { positionAmong } from '../../base/collections/count-while.ts'
import { highest } from '../../base/collections/highest.ts'
import { CorruptCheckpointError, StorageIoError } from '../../base/errors.ts'
import {
  type FileSystem,
  LEADER_EPOCH_CHECKPOINT_NAME,
  PARTITION_METADATA_NAME,
  type ProducerSnapshotEntry,
  readPartitionMetadata,
  storedOffsetsOf,
} from '../../storage/index.ts'
import type { LoadState } from '../../sources/start-checks/trial.ts'
import {
  type FindingReporter,
  type Instead,
  reportDenied,
  reportUnreadable,
} from '../../sources/finding.ts'
import type { OffsetSpan } from '../../sources/losses/missing-offsets.ts'
import type { BatchesAhead } from '../../sources/parallel/chunks.ts'
import { EpochCheck } from './epochs.ts'
import { listPartition, snapshotPath, type PartitionFiles } from './folder.ts'
import type { SoundBatch } from './log.ts'
import { HeaderCheck } from '../../sources/scan/header-check.ts'
import { verifyLoad } from '../../sources/start-checks/findings.ts'
import { ProducerReplay, type PassedMarker } from './replay.ts'
import { verifySegment } from './segment.ts'
import { verifySnapshot } from './snapshot.ts'
import type { PartitionWatcher } from './watcher.ts'
import { isBeforeProducers } from './writer-era.ts'
import { BesideWriter } from './writer-steps.ts'
import { unlisted } from '../../sources/scan/partition-listing.ts'

/** One partition directory as a unit of work, as plain data. */
export interface PartitionTask {
  readonly dir: string
  readonly deep: boolean
  /** The metadata.version of its node is newer than all that are known. */
  readonly isOfNewerKafka?: boolean | undefined
  /** What the log directory holds about it; undefined if it is in none. */
  readonly root: PartitionInRoot | undefined
  /** False: do not find out what a broker makes of a damaged partition. */
  readonly load?: boolean | undefined
  /** Walk only the segment with this base offset (-1: none), against which one of its files is checked. */
  readonly onlySegment?: bigint | undefined
}

export interface PartitionInRoot extends LoadState {
  /** Its log was closed in order: the broker was, and a stop trims the indexes of this partition. */
  readonly wasClosed: boolean
  /** The root is of a Kafka before 0.11: one before 0.10.1 wrote no time indexes. */
  readonly mayLackTimeIndexes: boolean
}

/** What a partition amounts to, as plain data. */
export interface PartitionReport {
  /** Name of the directory. */
  readonly partition: string
  readonly segments: number
  /** Of its logs. */
  readonly logBytes: number
  readonly batches: number
  readonly records: number
  /** Of the newest record; -1 without one. */
  readonly maxTimestamp: bigint
  /** Base offset of the first segment; undefined if there is none. */
  readonly firstBaseOffset: bigint | undefined
  /** Base offset of the last segment. */
  readonly activeBaseOffset: bigint | undefined
  readonly logEndOffset: bigint
  /** The leader epoch of the last intact batch; -1 without one. */
  readonly lastEpoch: number
  /** False if the last segment cannot be read. */
  readonly isEndKnown: boolean
  /** See {@link PartitionFiles}, like the next. */
  readonly isTooDeep: boolean
  readonly macOsFiles: number
  /** The offsets between two intact segments that neither has. */
  readonly gaps: readonly OffsetSpan[]
  /** Bytes that are no intact batch follow the last one. */
  readonly isEndDamaged: boolean
  /** Bytes after the last whole batch of the last segment. */
  readonly tailBytes: number
  /** The part of `logBytes` in the zeros that end the log. */
  readonly zeroTailBytes: number
  readonly hasSnapshotAtEnd: boolean
  /** As brokers before 0.11 left it, without snapshots. */
  readonly isBeforeProducers: boolean
  readonly topicId: string | undefined
  /** For the hints of all findings about the partition. */
  readonly instead: Instead
}

/** What other threads know of segments before the walk reaches them. */
export interface SegmentsAhead {
  /** Undefined if nothing is known of a log. */
  batches(log: string): BatchesAhead | undefined
}

/**
 * Checks a partition directory: the log batch by batch, and everything else against it. Findings come as they are found.
 * Yields the bytes of the log that are done, every 8 MiB and after each segment.
 */
export function* verifyPartition(
  fileSystem: FileSystem,
  task: PartitionTask,
  reporter: FindingReporter,
  ahead?: SegmentsAhead,
  watcher?: PartitionWatcher,
): Generator<number, PartitionReport, void> {
  reporter.takeCodes()
  const ofFiles = new BesideWriter(fileSystem, task.dir, reporter)
  const files = listPartition(fileSystem, task.dir, ofFiles)
  const verification = new PartitionVerification(fileSystem, task, files, ofFiles)
  let report: Omit<PartitionReport, 'instead'>
  try {
    report = yield* verification.run(ahead, watcher)
  } finally {
    verification.close()
  }
  const instead =
    task.onlySegment === undefined && task.load !== false
      ? verifyLoad(fileSystem, task.dir, task.root, reporter, task.isOfNewerKafka)
      : {}
  reporter.flush()
  return { ...report, instead }
}

/** After a crash, a broker recovers the segment with the recovery point and those that follow. */
function isTrusted(root: PartitionInRoot | undefined, nextBaseOffset: bigint | undefined): boolean {
  if (root === undefined) return false
  const isFlushed = nextBaseOffset !== undefined && nextBaseOffset <= (root.recoveryPoint ?? 0n)
  return root.wasClosed || isFlushed
}

class PartitionVerification {
  readonly #fileSystem: FileSystem
  readonly #task: PartitionTask
  readonly #files: PartitionFiles
  readonly #reporter: FindingReporter
  readonly #replay: ProducerReplay
  readonly #epochs: EpochCheck
  readonly #headers: HeaderCheck
  /** Snapshots that the walk has not reached yet, rising. */
  readonly #ahead: bigint[]
  readonly #readable = new Set<bigint>()
  #expected: bigint | undefined
  readonly #logStartOffset: bigint
  #lastEpoch = -1
  /** Since the last valid batch there was damage, which is reported: no gap that compaction left. */
  #hasDamage = false
  #gaps = { count: 0, offsets: 0n, first: undefined as SoundBatch | undefined }

  constructor(
    fileSystem: FileSystem,
    task: PartitionTask,
    files: PartitionFiles,
    reporter: FindingReporter,
  ) {
    this.#fileSystem = fileSystem
    this.#task = task
    this.#files = files
    this.#reporter = reporter
    const startOffset = files.segments[0]?.baseOffset ?? 0n
    // The coordinators of the internal topics do not number their batches.
    const checkSequences = !basename(resolve(task.dir)).startsWith('__')
    const { logStartOffset } = storedOffsetsOf(unlisted(fileSystem), task.dir, task.root)
    this.#logStartOffset = logStartOffset ?? 0n
    this.#replay = new ProducerReplay({
      startOffset,
      logStartOffset,
      checkSequences,
      isOfNewerKafka: task.isOfNewerKafka,
      reporter,
    })
    this.#epochs = new EpochCheck(
      fileSystem,
      join(task.dir, LEADER_EPOCH_CHECKPOINT_NAME),
      reporter,
    )
    this.#headers = HeaderCheck.ofPartition(fileSystem, task.dir)
    this.#ahead = [...files.snapshots]
    while (this.#ahead[0] !== undefined && this.#ahead[0] <= startOffset) {
      const offset = this.#ahead.shift() ?? 0n
      const entries = this.#readSnapshot(offset)
      if (offset === startOffset && offset > 0n && entries !== undefined) this.#replay.seed(entries)
    }
  }

  *run(
    ahead: SegmentsAhead | undefined,
    watcher: PartitionWatcher | undefined,
  ): Generator<number, Omit<PartitionReport, 'instead'>, void> {
    const { segments } = this.#files
    const { root, deep, isOfNewerKafka, onlySegment } = this.#task
    const topicId = this.#readTopicId()
    const sums = {
      bytes: 0,
      batches: 0,
      records: 0,
      tailBytes: 0,
      zeroTailBytes: 0,
      maxTimestamp: -1n,
      lastMagic: undefined as number | undefined,
    }
    let logEndOffset = segments[0]?.baseOffset ?? 0n
    let isUnreadable = false
    let isIntact = true
    const gaps: OffsetSpan[] = []
    const lacksTimeIndexes =
      root?.mayLackTimeIndexes === true && segments.every(({ hasTimeIndex }) => !hasTimeIndex)
    for (const [i, files] of segments.entries()) {
      if (onlySegment !== undefined && files.baseOffset !== onlySegment) continue
      const nextBaseOffset = segments[i + 1]?.baseOffset
      if (!this.#hasDamage && logEndOffset < files.baseOffset)
        gaps.push({ from: logEndOffset, to: files.baseOffset })
      this.#gaps = { count: 0, offsets: 0n, first: undefined }
      watcher?.segment(files.baseOffset)
      const walk = verifySegment(
        this.#fileSystem,
        {
          files,
          nextBaseOffset,
          expectedOffset: this.#expected,
          wasClosed: root?.wasClosed ?? false,
          servedFrom: isTrusted(root, nextBaseOffset) ? this.#logStartOffset : undefined,
          mayLackTimeIndex: lacksTimeIndexes,
          deep,
          isOfNewerKafka,
          headers: this.#headers,
          ahead: ahead?.batches(files.log),
          watcher,
        },
        {
          batch: (sound, file) => this.#batch(sound, file),
          damaged: () => {
            this.#hasDamage = true
            this.#replay.damaged()
          },
        },
        this.#reporter,
      )
      for (let step = walk.next(); ; step = walk.next()) {
        if (step.done !== true) {
          yield sums.bytes + step.value
          continue
        }
        const report = step.value
        logEndOffset = files.baseOffset
        sums.tailBytes = 0
        isUnreadable = report === undefined
        isIntact &&= report?.isDamaged === false
        // What it has is not known, so that nothing is known to be missing.
        this.#hasDamage ||= isUnreadable
        if (report !== undefined) {
          sums.bytes += report.size
          sums.zeroTailBytes += report.zeroTailBytes
          sums.batches += report.batches
          sums.records += report.records
          sums.maxTimestamp = highest(sums.maxTimestamp, report.maxTimestamp)
          sums.tailBytes = report.size - report.end
          sums.lastMagic = report.lastMagic ?? sums.lastMagic
          if (report.lastOffset !== undefined) logEndOffset = report.lastOffset + 1n
        }
        break
      }
      this.#reportGaps(files.log)
      this.#checkModified(files.log)
      yield sums.bytes
    }
    if (isIntact) watcher?.complete()
    // If the last segment could not be read, the log end is unknown, and so is what lies beyond it.
    const isBefore = isBeforeProducers(
      this.#fileSystem,
      this.#task.dir,
      this.#files,
      sums.lastMagic,
    )
    if (!isUnreadable) {
      this.#compareSnapshots(logEndOffset)
      if (!isBefore) this.#checkSnapshotNames(logEndOffset)
      this.#epochs.end({
        start: highest(segments[0]?.baseOffset ?? 0n, this.#logStartOffset),
        logEndOffset,
        lastMagic: sums.lastMagic,
      })
    }
    return {
      partition: basename(resolve(this.#task.dir)),
      segments: segments.length,
      logBytes: sums.bytes,
      batches: sums.batches,
      records: sums.records,
      maxTimestamp: sums.maxTimestamp,
      firstBaseOffset: segments[0]?.baseOffset,
      activeBaseOffset: segments.at(-1)?.baseOffset,
      logEndOffset,
      lastEpoch: this.#lastEpoch,
      isEndKnown: !isUnreadable,
      isTooDeep: this.#files.isTooDeep,
      macOsFiles: this.#files.macOsFiles,
      gaps,
      isEndDamaged: this.#hasDamage || sums.tailBytes > 0,
      tailBytes: sums.tailBytes,
      zeroTailBytes: sums.zeroTailBytes,
      hasSnapshotAtEnd: this.#files.snapshots.includes(logEndOffset),
      isBeforeProducers: isBefore,
      topicId,
    }
  }

  close(): void {
    this.#headers.close()
  }

  #batch(sound: SoundBatch, file: string): PassedMarker | undefined {
    const { baseOffset, nextOffset } = sound
    this.#compareSnapshots(baseOffset)
    const expected = this.#expected ?? this.#files.segments[0]?.baseOffset ?? 0n
    if (baseOffset > expected && !this.#hasDamage) {
      this.#gaps.count++
      this.#gaps.offsets += baseOffset - expected
      this.#gaps.first ??= sound
    }
    this.#hasDamage = false
    this.#expected = nextOffset
    this.#lastEpoch = sound.leaderEpoch
    // A broker forgets the epochs below the log start offset.
    if (nextOffset > this.#logStartOffset) this.#epochs.batch(sound, file)
    return this.#replay.apply(sound, file)
  }

  #reportGaps(file: string): void {
    const { count, offsets, first } = this.#gaps
    if (first === undefined) return
    this.#reporter.report(
      'N2-offset-gap',
      { file, position: first.position, offset: first.baseOffset },
      `${offsets} ${offsets === 1n ? 'offset is' : 'offsets are'} missing at ${count} ${count === 1 ? 'place' : 'places'}, the first before offset ${first.baseOffset}; compaction leaves such gaps, and so does a lost segment`,
    )
  }

  #readSnapshot(offset: bigint): readonly ProducerSnapshotEntry[] | undefined {
    const path = snapshotPath(this.#task.dir, offset)
    try {
      const entries = verifySnapshot(this.#fileSystem, path, offset, this.#reporter)
      if (entries !== undefined) this.#readable.add(offset)
      return entries
    } catch (error) {
      reportUnreadable(this.#reporter, path, error)
      return undefined
    }
  }

  /** Holds every snapshot up to `offset` against the state there. */
  #compareSnapshots(offset: bigint): void {
    for (let next = this.#ahead[0]; next !== undefined && next <= offset; next = this.#ahead[0]) {
      this.#ahead.shift()
      const entries = this.#readSnapshot(next)
      if (entries === undefined) continue
      this.#replay.compare(next, entries, snapshotPath(this.#task.dir, next))
    }
  }

  #checkSnapshotNames(logEndOffset: bigint): void {
    const { segments, snapshots } = this.#files
    const { dir } = this.#task
    for (const offset of this.#ahead) this.#readSnapshot(offset) // beyond the log end: only by itself
    const bases = segments.map(({ baseOffset }) => baseOffset)
    const start = highest(bases[0] ?? 0n, this.#logStartOffset)
    const known = new Set(bases)
    for (const offset of snapshots) {
      const place = { file: snapshotPath(dir, offset), offset }
      if (offset > logEndOffset) {
        this.#reporter.report('S2-beyond-log-end', place, `the log ends at offset ${logEndOffset}`)
      } else if (!known.has(offset) && offset !== logEndOffset) {
        this.#reporter.report('S2-stray-snapshot', place, 'no segment begins at this offset')
      }
    }
    const last = bases.at(-1)
    for (const base of bases) {
      if (base <= start || positionAmong(snapshots, base) >= 0) continue
      this.#reporter.report(
        base === last ? 'S5-snapshot-missing' : 'S5-older-snapshot-missing',
        { file: snapshotPath(dir, base), offset: base },
        `the segment at offset ${base} has no producer snapshot`,
      )
    }
  }

  #readTopicId(): string | undefined {
    const path = join(this.#task.dir, PARTITION_METADATA_NAME)
    if (!this.#fileSystem.exists(path)) return undefined
    try {
      const { version, topicId } = readPartitionMetadata(this.#fileSystem, path)
      const written = ['\n', '\r\n'].map((end) => `version: 0${end}topic_id: ${topicId}`)
      if (version !== 0 || !written.includes(this.#fileSystem.readFile(path, 65_536).toString())) {
        this.#reporter.report(
          'K8-metadata-edited',
          { file: path },
          'a broker can read the file, but Kafka does not write it in this form',
        )
      }
      return topicId
    } catch (error) {
      if (!(error instanceof CorruptCheckpointError || error instanceof StorageIoError)) throw error
      if (reportDenied(this.#reporter, path, error)) return undefined
      this.#reporter.report('K8-metadata-format', { file: path }, error.message)
      return undefined
    }
  }

  #checkModified(path: string): void {
    const modified = this.#fileSystem.stat(path)?.mtimeMs ?? 0
    if (modified <= Date.now() + 60_000) return
    this.#reporter.report(
      'K12-modified-in-future',
      { file: path },
      `the file was modified at ${new Date(modified).toISOString()}; retention uses it if records have no timestamps`,
    )
  }
}
