/**
 * Checks the KRaft snapshots of a metadata log and the bootstrap file in the way that a starting
 * broker reads them, and reports the problems as findings of `verify` (sources/finding.ts).
 */
import { basename, dirname, join } from 'node:path'
import { closeAfter } from '../../base/close-after.ts'
import type { KafkatsError } from '../../base/errors.ts'
import type { Advice } from '../../base/hint-parts.ts'
import { bestEffort, isAbsenceOrDamage } from '../../base/machine-failure.ts'
import { walkMetadataFile } from '../../kafka/internal-topics/metadata/walk-metadata-file.ts'
import {
  METADATA_DIR_NAME,
  METADATA_TOPIC_ID,
} from '../../kafka/internal-topics/metadata/metadata-log.ts'
import {
  isSnapshotFooter,
  isSnapshotHeader,
} from '../../kafka/internal-topics/metadata/kraft-control.ts'
import { METADATA_VERSION_FEATURE } from '../../kafka/internal-topics/metadata/releases.ts'
import { MetadataReplay } from '../../kafka/internal-topics/metadata/replay.ts'
import {
  parseSnapshotName,
  type SnapshotFile,
  snapshotsIn,
} from '../../kafka/internal-topics/metadata/snapshot-files.ts'
import {
  BatchScanner,
  type FileSystem,
  isAppleDoubleName,
  KRAFT_SNAPSHOT_SUFFIX,
  logFileName,
  PARTITION_METADATA_NAME,
  segmentBases,
  topicIdIn,
} from '../../storage/index.ts'
import { type FindingReporter, FROM_CONTROLLER_HINT, reportMacOsFiles } from '../finding.ts'
import { newerKafkaOf, reportNewerKafka } from './newer-kafka.ts'

/**
 * Checks what a broker reads in the directory of the metadata log before it opens the log: the
 * names of all snapshots, the contents of the newest one, and the topic id.
 *
 * Kafka: KafkaMetadataLog.loadSnapshots, .recoverSnapshots; Snapshots.parse
 */
export function checkMetadataFiles(fs: FileSystem, dir: string, reporter: FindingReporter): void {
  let macOsFiles = 0
  for (const name of fs.list(dir)) {
    if (!isSnapshotName(name) || parseSnapshotName(name) !== undefined) continue
    if (isAppleDoubleName(name)) {
      macOsFiles++
      continue
    }
    const message = `a broker does not start (NumberFormatException): ${name} has the suffix of a snapshot, and does not begin with an offset and an epoch`
    reporter.report('N6-foreign-name', { file: join(dir, name) }, message)
  }
  reportMacOsFiles(reporter, dirname(dir), macOsFiles)
  checkSnapshots(fs, dir, reporter)
  checkTopicId(fs, dir, reporter)
}

/** Checks that the metadata log has the snapshot that it needs, and that a broker can load the newest. */
export function checkSnapshots(fs: FileSystem, dir: string, reporter: FindingReporter): void {
  if (lacksStart(fs, dir)) {
    const [start] = segmentBases(fs, dir)
    reporter.report(
      'K18-metadata-start',
      { file: dir, offset: start },
      `a broker does not start (Inconsistent snapshot state): the metadata log begins at offset ${start}, and no snapshot holds what came before`,
    )
  }
  const newest = newestSnapshot(fs, dir)
  if (newest !== undefined) checkSnapshot(fs, newest.file, reporter)
}

/**
 * Checks that the metadata log has its fixed topic id. An unreadable `partition.metadata` is
 * reported by the check of the partition.
 */
function checkTopicId(fs: FileSystem, dir: string, reporter: FindingReporter): void {
  const topicId = bestEffort(() => topicIdIn(fs, dir))
  if (topicId === undefined || topicId === METADATA_TOPIC_ID) return
  reporter.report(
    'P1-not-loaded',
    { file: join(dir, PARTITION_METADATA_NAME) },
    `a broker does not load the partition (InconsistentTopicIdException): the topic id is ${topicId}, but a metadata log must have ${METADATA_TOPIC_ID}`,
    'remove the file: a broker writes it again',
  )
}

/**
 * Returns the snapshot that a broker would load from the directory of the metadata log, or
 * undefined if there is none.
 */
export function newestSnapshot(fs: FileSystem, dir: string): SnapshotFile | undefined {
  return snapshotsIn(fs, dir).at(-1)
}

/**
 * Returns the complete and undamaged KRaft snapshots in a partition directory, oldest first. Only
 * the metadata log has any.
 */
export function soundSnapshots(fs: FileSystem, dir: string): readonly SnapshotFile[] {
  return snapshotsIn(fs, dir).filter(({ file }) => isSoundSnapshot(fs, file))
}

export function isSoundSnapshot(fs: FileSystem, path: string): boolean {
  const { failure, hasFooter } = readMetadataFile(fs, path, { checksums: true })
  return failure === undefined && hasFooter
}

/**
 * Whether a name has the suffix of a KRaft snapshot, including one that is being written or
 * deleted.
 */
function isSnapshotName(name: string): boolean {
  return ['', '.part', '.deleted'].some((more) => name.endsWith(KRAFT_SNAPSHOT_SUFFIX + more))
}

/** Whether the metadata log begins after its newest snapshot, or above offset 0 without one. */
export function lacksStart(fs: FileSystem, dir: string): boolean {
  return (segmentBases(fs, dir)[0] ?? 0n) > (newestSnapshot(fs, dir)?.offset ?? 0n)
}

/**
 * Reads a snapshot as a broker does, which trusts its offsets and takes a truncated snapshot for a
 * complete one.
 *
 * Kafka: SnapshotFileReader, MetadataLoader
 */
function checkSnapshot(fs: FileSystem, path: string, reporter: FindingReporter): void {
  const records = readMetadataFile(fs, path, { checksums: true })
  const { hasFooter, failure } = records
  const why = snapshotProblem(records)
  if (why !== undefined) {
    reporter.report(
      'K20-metadata-snapshot',
      { file: path, position: failure?.position },
      `a broker does not start, because it cannot load the newest metadata snapshot: ${why}`,
      snapshotCure(fs, dirname(path)),
    )
  } else if (!hasFooter) {
    reporter.report(
      'K21-snapshot-cut',
      { file: path },
      `${basename(path)} is incomplete: a broker would load what is left, and rename the partitions of all other topics as strays`,
      snapshotCure(fs, dirname(path)),
    )
  }
}

/** Checks a snapshot that was copied out of the directory of its metadata log. */
export function checkLoneSnapshot(fs: FileSystem, file: string, reporter: FindingReporter): void {
  const { replay, hasFooter, failure } = readMetadataFile(fs, file, { checksums: true })
  const newer = newerKafkaOf(replay)
  if (newer !== undefined) reportNewerKafka(newer, file, reporter)
  const hint = 'copy the file again, or take the snapshot of another node'
  if (failure !== undefined) {
    const { position, message } = failure
    reporter.report(
      'K20-metadata-snapshot',
      { file, position },
      `a broker cannot load this snapshot: ${message}`,
      hint,
    )
  } else if (!hasFooter)
    reporter.report('K21-snapshot-cut', { file }, 'the snapshot is incomplete', hint)
}

/** Returns the reason why a broker cannot use a snapshot, or undefined if it can. */
export function snapshotProblem(snapshot: MetadataRecords): string | undefined {
  const { replay, hasHeader, hasFooter, failure } = snapshot
  if (failure !== undefined) return failure.message
  if (replay.refusal !== undefined) return replay.refusal.message
  if (!hasHeader) return 'it does not begin with a header (No value present)'
  return hasFooter || replay.state.features.has(METADATA_VERSION_FEATURE)
    ? undefined
    : 'it ends before it names metadata.version (Unknown metadata version)'
}

/**
 * Checks the bootstrap file that formatting puts into a log directory. A broker reads it at every
 * start.
 *
 * Kafka: BootstrapDirectory.read, BatchFileReader, BootstrapMetadata.fromRecords
 */
export function checkBootstrap(fs: FileSystem, path: string, reporter: FindingReporter): void {
  if (!fs.exists(path)) return
  const { replay, failure } = readMetadataFile(fs, path, { checksums: false })
  if (failure === undefined && replay.state.features.has(METADATA_VERSION_FEATURE)) return
  reporter.report(
    'K17-bootstrap',
    { file: path, position: failure?.position },
    `a broker does not start: ${failure?.message ?? 'No FeatureLevelRecord for metadata.version was found'}`,
  )
}

/**
 * Returns the end offset of the newest intact snapshot, which also contains the metadata log's
 * records below that offset. Returns undefined for other partitions, and if there is no such
 * snapshot. A broker that truncates the log below this offset starts a new log at it.
 *
 * Kafka: KafkaMetadataLog, truncateToLatestSnapshot
 */
export function snapshotCoveredOffset(fs: FileSystem, dir: string): bigint | undefined {
  return basename(dir) === METADATA_DIR_NAME ? soundSnapshots(fs, dir).at(-1)?.offset : undefined
}

function snapshotCure(fs: FileSystem, dir: string): Advice | string {
  const [newest, before] = snapshotsIn(fs, dir).toReversed()
  const isSound = before === undefined || isSoundSnapshot(fs, before.file)
  return isSound && isSnapshotRedundant(fs, dir, before?.offset ?? 0n, newest?.offset ?? 0n)
    ? 'move the snapshot out of the directory, because the log has the same records'
    : FROM_CONTROLLER_HINT
}

/**
 * Whether the snapshot at the offset `to` is redundant, because the log has all records from the
 * earlier snapshot at `from` up to it, with no damage before them.
 */
export function isSnapshotRedundant(
  fs: FileSystem,
  dir: string,
  from: bigint,
  to: bigint,
): boolean {
  const bases = segmentBases(fs, dir)
  let [next] = bases
  if (next === undefined || next > from) return false
  for (const base of bases) {
    if (base !== next) break
    next = walkMetadataFile(fs, join(dir, logFileName(base)), base, () => undefined).endOffset
  }
  // An empty log does not make the snapshot at offset 0 redundant. That snapshot names the first
  // voters, which only the first leader writes to the log.
  return next >= to && next > 0n
}

/** The result of reading a snapshot or the bootstrap file. */
export interface MetadataRecords {
  readonly replay: MetadataReplay
  readonly hasHeader: boolean
  readonly hasFooter: boolean
  /** The error at which a broker would stop reading, or undefined if the whole file was read. */
  readonly failure: KafkatsError | undefined
}

/**
 * Reads and replays the metadata records of a file.
 * @param options.checksums whether to verify checksums. A broker verifies those of snapshots, but
 * not those of the bootstrap file.
 */
export function readMetadataFile(
  fs: FileSystem,
  path: string,
  options: { readonly checksums: boolean },
): MetadataRecords {
  const replay = new MetadataReplay({ skipsUnknown: true })
  let hasHeader = false
  let hasFooter = false
  const result = (failure?: KafkatsError): MetadataRecords => ({
    replay,
    hasHeader,
    hasFooter,
    failure,
  })
  try {
    return closeAfter(fs.open(path, 'read'), (file) => {
      using scanner = new BatchScanner(file, { read: 'whole' })
      for (let batch = scanner.next(); batch !== undefined; batch = scanner.next()) {
        if (options.checksums) batch.ensureValid()
        replay.add(batch)
        hasHeader ||= isSnapshotHeader(batch)
        hasFooter = isSnapshotFooter(batch)
      }
      return result()
    })
  } catch (error) {
    if (isAbsenceOrDamage(error)) return result(error)
    throw error
  }
}
