/**
 * Verifies one partition directory. It walks the segments in order (operations/verify/segment.ts),
 * and checks the side files against their batches: the producer snapshots, the leader epochs and
 * the topic id. The totals go into a `PartitionReport`, against which the caller checks the
 * checkpoints of the log directory and looks for lost offsets.
 */
import { basename, join, resolve } from 'node:path'
import { positionAmong } from '../../base/collections/binary-search.ts'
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
import type { LoadState } from '../../sources/start-checks/load-trial.ts'
import {
  type FindingReporter,
  type CureOverrides,
  reportIfUnreadable,
  reportUnreadable,
} from '../../sources/finding.ts'
import type { OffsetSpan } from '../../sources/losses/missing-offsets.ts'
import type { BatchesAhead } from '../../sources/parallel/chunks.ts'
import { EpochCheck } from './epochs.ts'
import { listPartition, snapshotPath, type PartitionFiles } from './partition-files.ts'
import type { SoundBatch } from './log.ts'
import { HeaderCheck } from '../../sources/scan/header-check.ts'
import { verifyLoad } from '../../sources/start-checks/verify-load.ts'
import { ProducerReplay, type ReplayedMarker } from './producer-replay.ts'
import { verifySegment } from './segment.ts'
import { verifySnapshot } from './snapshot.ts'
import type { PartitionWatcher } from './watcher.ts'
import { isBeforeProducers } from './older-releases.ts'
import { LiveWriterFilter } from './live-writer-filter.ts'
import { unlisted } from '../../sources/scan/partition-listing.ts'

/**
 * The description of one partition directory to verify. It is plain data, so that it can be sent to
 * a worker.
 */
export interface PartitionTask {
  readonly dir: string
  readonly deep: boolean
  /** Whether the node's `metadata.version` is newer than all known ones. */
  readonly isOfNewerKafka?: boolean | undefined
  /**
   * The state that the log directory's files give the partition, or undefined if it is in no log
   * directory.
   */
  readonly logDir: PartitionInLogDir | undefined
  /**
   * Whether to load a damaged partition in memory, to find out what a broker would do with it. The
   * default is true.
   */
  readonly load?: boolean | undefined
  /**
   * The base offset of the only segment to walk, if just one of its files is to be checked. With
   * -1, no segment is walked.
   */
  readonly onlySegment?: bigint | undefined
}

export interface PartitionInLogDir extends LoadState {
  /**
   * Whether the log was closed cleanly: the broker shut down cleanly, and a shutdown trims the
   * indexes of this partition.
   */
  readonly wasClosed: boolean
  /**
   * Whether the log directory is from a Kafka before 0.11. It may then have no time indexes, which
   * came with 0.10.1.
   */
  readonly mayLackTimeIndexes: boolean
}

/** The totals and the state of a verified partition, as plain data. */
export interface PartitionReport {
  /** The name of the partition directory. */
  readonly partition: string
  readonly segments: number
  /** The total size of the `.log` files. */
  readonly logBytes: number
  readonly batches: number
  readonly records: number
  /** The largest timestamp of any record, or -1 if there is none. */
  readonly maxTimestamp: bigint
  /** The base offset of the first segment, or undefined if there is none. */
  readonly firstBaseOffset: bigint | undefined
  /** The base offset of the last segment, or undefined if there is none. */
  readonly activeBaseOffset: bigint | undefined
  readonly logEndOffset: bigint
  /** The leader epoch of the last intact batch, or -1 if there is none. */
  readonly lastEpoch: number
  /** Whether `logEndOffset` is reliable. It is not if the last segment cannot be read. */
  readonly isEndKnown: boolean
  /** Whether the partition's files are one level too deep, in a subdirectory of the same name. */
  readonly isTooDeep: boolean
  /** The number of macOS metadata files that keep a broker from loading the partition. */
  readonly macOsFiles: number
  /** The ranges of offsets between two intact segments that neither of them has. */
  readonly gaps: readonly OffsetSpan[]
  /** Whether the last intact batch is followed by bytes that are not an intact batch. */
  readonly isEndDamaged: boolean
  /** The number of bytes after the last whole batch of the last segment. */
  readonly tailBytes: number
  /** The part of `logBytes` that consists of the zeros at the end of the log. */
  readonly zeroTailBytes: number
  readonly hasSnapshotAtEnd: boolean
  /** Whether the partition is as brokers before 0.11 left it, without producer snapshots. */
  readonly isBeforeProducers: boolean
  readonly topicId: string | undefined
  /**
   * The remedies that replace the plain hints to run `recover` or `reindex`, if those would not
   * work for this partition.
   */
  readonly instead: CureOverrides
}

/** The batches that worker threads have verified before the main walk reaches them. */
export interface SegmentsAhead {
  /**
   * Returns the verified batches of the `.log` file at this path, or undefined if no worker checks
   * it.
   */
  batches(log: string): BatchesAhead | undefined
}

/**
 * Checks a partition directory: the log batch by batch, and all other files against it. Findings
 * are reported as they are found, except those that only show a running writer at work. It yields
 * the number of log bytes that are done, every 8 MiB and after each segment.
 */
export function* verifyPartition(
  fileSystem: FileSystem,
  task: PartitionTask,
  reporter: FindingReporter,
  ahead?: SegmentsAhead,
  watcher?: PartitionWatcher,
): Generator<number, PartitionReport, void> {
  reporter.takeCodes()
  const filteredReporter = new LiveWriterFilter(fileSystem, task.dir, reporter)
  const files = listPartition(fileSystem, task.dir, filteredReporter)
  const verification = new PartitionVerification(fileSystem, task, files, filteredReporter)
  let report: Omit<PartitionReport, 'instead'>
  try {
    report = yield* verification.run(ahead, watcher)
  } finally {
    verification.close()
  }
  const instead =
    task.onlySegment === undefined && task.load !== false
      ? verifyLoad(fileSystem, task.dir, task.logDir, reporter, task.isOfNewerKafka)
      : {}
  reporter.flush()
  return { ...report, instead }
}

/**
 * Whether a broker would serve a segment without recovering it. After a crash, it recovers the
 * segment with the recovery point and all later ones.
 */
function isTrusted(
  logDir: PartitionInLogDir | undefined,
  nextBaseOffset: bigint | undefined,
): boolean {
  if (logDir === undefined) return false
  const isFlushed = nextBaseOffset !== undefined && nextBaseOffset <= (logDir.recoveryPoint ?? 0n)
  return logDir.wasClosed || isFlushed
}

class PartitionVerification {
  readonly #fileSystem: FileSystem
  readonly #task: PartitionTask
  readonly #files: PartitionFiles
  readonly #reporter: FindingReporter
  readonly #replay: ProducerReplay
  readonly #epochs: EpochCheck
  readonly #headers: HeaderCheck
  /** The offsets of the snapshots that the walk has not reached yet, in ascending order. */
  readonly #pendingSnapshots: bigint[]
  #expectedOffset: bigint | undefined
  readonly #logStartOffset: bigint
  #lastEpoch = -1
  /**
   * Whether damage was reported since the last valid batch. Missing offsets are then not reported
   * again as a gap.
   */
  #hasDamage = false
  /**
   * The gaps in the offsets before the batches of the current segment: their number, the number of
   * missing offsets, and the batch after the first gap.
   */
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
    // The coordinators of the internal topics give their batches no sequence numbers.
    const checkSequences = !basename(resolve(task.dir)).startsWith('__')
    const { logStartOffset } = storedOffsetsOf(unlisted(fileSystem), task.dir, task.logDir)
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
    this.#pendingSnapshots = [...files.snapshots]
    // Snapshots up to the first segment cannot be compared with batches. The one at its base offset
    // gives the replay its initial state.
    while (this.#pendingSnapshots[0] !== undefined && this.#pendingSnapshots[0] <= startOffset) {
      const offset = this.#pendingSnapshots.shift() ?? 0n
      const entries = this.#readSnapshot(offset)
      if (offset === startOffset && offset > 0n && entries !== undefined) this.#replay.seed(entries)
    }
  }

  *run(
    ahead: SegmentsAhead | undefined,
    watcher: PartitionWatcher | undefined,
  ): Generator<number, Omit<PartitionReport, 'instead'>, void> {
    const { segments } = this.#files
    const { logDir, deep, isOfNewerKafka, onlySegment } = this.#task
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
      logDir?.mayLackTimeIndexes === true && segments.every(({ hasTimeIndex }) => !hasTimeIndex)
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
          expectedOffset: this.#expectedOffset,
          wasClosed: logDir?.wasClosed ?? false,
          servedFrom: isTrusted(logDir, nextBaseOffset) ? this.#logStartOffset : undefined,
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
        // The offsets of an unreadable segment are unknown, so no gap may be reported after it.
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
    // If the last segment could not be read, the log end is unknown, so the checks against it are
    // skipped below.
    const predatesProducers = isBeforeProducers(
      this.#fileSystem,
      this.#task.dir,
      this.#files,
      sums.lastMagic,
    )
    if (!isUnreadable) {
      this.#compareSnapshots(logEndOffset)
      if (!predatesProducers) this.#checkSnapshotNames(logEndOffset)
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
      isBeforeProducers: predatesProducers,
      topicId,
    }
  }

  close(): void {
    this.#headers.close()
  }

  #batch(sound: SoundBatch, file: string): ReplayedMarker | undefined {
    const { baseOffset, nextOffset } = sound
    this.#compareSnapshots(baseOffset)
    const expected = this.#expectedOffset ?? this.#files.segments[0]?.baseOffset ?? 0n
    if (baseOffset > expected && !this.#hasDamage) {
      this.#gaps.count++
      this.#gaps.offsets += baseOffset - expected
      this.#gaps.first ??= sound
    }
    this.#hasDamage = false
    this.#expectedOffset = nextOffset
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
      return verifySnapshot(this.#fileSystem, path, offset, this.#reporter)
    } catch (error) {
      reportUnreadable(this.#reporter, path, error)
      return undefined
    }
  }

  /**
   * Compares every snapshot up to `offset` with the producer state that the log has at that point.
   */
  #compareSnapshots(offset: bigint): void {
    for (
      let next = this.#pendingSnapshots[0];
      next !== undefined && next <= offset;
      next = this.#pendingSnapshots[0]
    ) {
      this.#pendingSnapshots.shift()
      const entries = this.#readSnapshot(next)
      if (entries === undefined) continue
      this.#replay.compare(next, entries, snapshotPath(this.#task.dir, next))
    }
  }

  #checkSnapshotNames(logEndOffset: bigint): void {
    const { segments, snapshots } = this.#files
    const { dir } = this.#task
    // The remaining snapshots lie beyond the log end, so they are checked without being compared
    // with the log.
    for (const offset of this.#pendingSnapshots) this.#readSnapshot(offset)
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
      if (reportIfUnreadable(this.#reporter, path, error)) return undefined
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
