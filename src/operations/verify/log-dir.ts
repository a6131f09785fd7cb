/**
 * Verifies the files that belong to a log directory as a whole: `meta.properties`, the clean
 * shutdown marker and the four offset checkpoints. It also checks each verified partition against
 * them and against the metadata log.
 */
import { join, resolve } from 'node:path'
import { CorruptCheckpointError, StorageIoError } from '../../base/errors.ts'
import {
  CheckpointNumberError,
  CLEAN_SHUTDOWN_NAME,
  CLEANER_OFFSET_CHECKPOINT_NAME,
  type FileSystem,
  hasLiveWriter,
  isBlankCheckpoint,
  isLogDir,
  isDirectory,
  isLivePartitionDir,
  LOG_START_OFFSET_CHECKPOINT_NAME,
  META_PROPERTIES_NAME,
  type MetaProperties,
  type OffsetLookup,
  offsetOfFileName,
  parsePartitionDir,
  PARTITION_METADATA_NAME,
  readMetaProperties,
  readOffsetCheckpoint,
  RECOVERY_POINT_CHECKPOINT_NAME,
  REPLACED_TOPICS_DIR,
  REPLICATION_OFFSET_CHECKPOINT_NAME,
  salvagedStarts,
  topicIdIn,
} from '../../storage/index.ts'
import {
  type FindingCode,
  FindingReporter,
  RECOVER,
  reportIfUnreadable,
} from '../../sources/finding.ts'
import type { PartitionInLogDir, PartitionReport } from './partition.ts'
import { reportUnchecked } from './unchecked.ts'
import { BEFORE_0_11, zooKeeperReleases } from './older-releases.ts'
import { missingTopicIdHint } from '../../sources/start-checks/remedy.ts'
import { type Siblings, siblingsOn } from '../../sources/locate/partition/topic-ids.ts'
import { metaProblem } from '../../sources/start-checks/log-dir-checks.ts'
import {
  identityHint,
  modeAmong,
  logDirsOfNode,
} from '../../sources/start-checks/sibling-log-dirs.ts'
import {
  type LoadedMetadata,
  loadedNode,
  metadataCure,
  metadataLogs,
  type MetadataLogs,
  nodesIn,
  readableMetadata,
} from '../../sources/start-checks/metadata-log.ts'
import { mayLackTopics, type NewerKafka } from '../../sources/start-checks/newer-kafka.ts'
import { checkStray, type PlacedLogDir, strayHint } from '../../sources/start-checks/placement.ts'
import { METADATA_DIR_NAME } from '../../kafka/internal-topics/metadata/metadata-log.ts'
import type { NodeLayout } from '../../kafka/internal-topics/placement/node-layout.ts'
import { remoteOffsetsOf, tieringOf } from '../../kafka/internal-topics/placement/tiering.ts'
import { remoteOffsetsText } from '../../kafka/internal-topics/placement/notes.ts'
import { expiryText, expiryTimeOf } from '../../sources/start-checks/expiry.ts'
import type { PartitionPath } from '../../sources/locate/resolve-path.ts'
import { fingerprint } from '../../sources/start-checks/fingerprint.ts'
import {
  type MetadataMode,
  modeOfShutdownMarker,
} from '../../kafka/internal-topics/placement/zookeeper.ts'
import { advice, kafkats } from '../../base/text/advice.ts'
import { bestEffort } from '../../base/machine-failure.ts'

/**
 * The subdirectories of a log directory that a broker does not take for partitions. The name of the
 * clean shutdown marker is among them, because a broker removes that first.
 *
 * Kafka: LogManager.loadLogs
 */
const NON_PARTITION_DIRS = ['remote-log-index-cache', CLEAN_SHUTDOWN_NAME, REPLACED_TOPICS_DIR]

export const LOG_DIR_FILE_NAMES: readonly string[] = [
  CLEAN_SHUTDOWN_NAME,
  META_PROPERTIES_NAME,
  RECOVERY_POINT_CHECKPOINT_NAME,
  LOG_START_OFFSET_CHECKPOINT_NAME,
  REPLICATION_OFFSET_CHECKPOINT_NAME,
  CLEANER_OFFSET_CHECKPOINT_NAME,
]

/**
 * The checks of one log directory. The constructor reads the directory's own files, and reports
 * their faults. The caller then lists the partitions with `partitions`, passes the report of each
 * to `check`, and ends with `checkNames`.
 */
export class LogDirCheck implements PlacedLogDir {
  readonly dir: string
  readonly wasClosed: boolean
  readonly meta: MetaProperties | undefined
  /**
   * Whether the directory has the files of a broker, and is not just a directory of copied
   * partitions.
   */
  readonly isBrokerDir: boolean
  /** The names of the partition directories. It is empty until `partitions` has listed them. */
  partitionDirNames: readonly string[] = []
  /** The paths of the checked partition directories that have a topic id. */
  readonly replicas: string[] = []
  /**
   * The paths of the checked partition directories without a topic id, which only a broker with
   * ZooKeeper loads.
   */
  readonly replicasWithoutId: string[] = []
  readonly #mode: MetadataMode
  readonly #fileSystem: FileSystem
  readonly #reporter: FindingReporter
  readonly #recoveryPoints: ReadonlyMap<string, bigint>
  readonly #logStarts: ReadonlyMap<string, bigint>
  /**
   * The log start offsets that can still be recovered if their checkpoint is damaged, empty or
   * missing. It is undefined otherwise.
   */
  readonly #salvagedStarts: OffsetLookup | undefined
  readonly #highWatermarks: ReadonlyMap<string, bigint>
  readonly #cleanerOffsets: ReadonlyMap<string, bigint>
  /**
   * The Kafka releases with ZooKeeper that may have written the directory, as text for a message.
   * It is undefined for KRaft, and if they are unknown.
   */
  readonly #olderReleases: string | undefined
  /** The partitions that a broker's first retention check would empty. */
  readonly #expired: string[] = []
  /**
   * The names of the checkpoints that could not be read because of an I/O error, such as a denied
   * permission.
   */
  readonly #checkpointsWithIoError = new Set<string>()
  /** The paths of the checkpoints that could not be read for any reason. */
  readonly #unreadCheckpointPaths = new Set<string>()
  readonly #metadataLogs: MetadataLogs
  readonly #node: NodeLayout
  #siblings: Siblings | undefined
  #isForeign: boolean | undefined
  #rereadMetadata:
    | { readonly files: string; readonly metadata: LoadedMetadata | undefined }
    | undefined

  /** @param named all log directories that the user named */
  constructor(
    fileSystem: FileSystem,
    dir: string,
    reporter: FindingReporter,
    named: readonly string[] = [],
    logs = metadataLogs(fileSystem),
  ) {
    this.#metadataLogs = logs
    this.#node = loadedNode(fileSystem, [dir, ...logDirsOfNode(fileSystem, dir, named)], logs)
    this.dir = dir
    this.#fileSystem = fileSystem
    this.#reporter = reporter
    this.wasClosed = fileSystem.exists(join(dir, CLEAN_SHUTDOWN_NAME))
    this.#recoveryPoints = this.#read(RECOVERY_POINT_CHECKPOINT_NAME)
    this.#logStarts = this.#read(LOG_START_OFFSET_CHECKPOINT_NAME)
    const startsPath = join(dir, LOG_START_OFFSET_CHECKPOINT_NAME)
    const hasStarts =
      !this.#unreadCheckpointPaths.has(startsPath) && !isBlankCheckpoint(fileSystem, startsPath)
    const isDenied = this.#checkpointsWithIoError.has(LOG_START_OFFSET_CHECKPOINT_NAME)
    this.#salvagedStarts = hasStarts || isDenied ? undefined : salvagedStarts(fileSystem, dir)
    this.#highWatermarks = this.#read(REPLICATION_OFFSET_CHECKPOINT_NAME)
    this.#cleanerOffsets = this.#read(CLEANER_OFFSET_CHECKPOINT_NAME)
    this.isBrokerDir = isLogDir(fileSystem, dir)
    // A failed read is ignored here, because the files that show the mode have checks of their own,
    // which report it.
    this.#mode = bestEffort(() => modeAmong(fileSystem, dir, named)) ?? 'unknown'
    this.meta = this.#readMeta(named)
    this.#olderReleases = this.isBrokerDir
      ? zooKeeperReleases(fileSystem, dir, { mode: this.#mode, meta: this.meta })
      : undefined
  }

  #read(name: string): ReadonlyMap<string, bigint> {
    const path = join(this.dir, name)
    if (!this.#fileSystem.exists(path)) return new Map()
    try {
      return readOffsetCheckpoint(this.#fileSystem, path)
    } catch (error) {
      if (!(error instanceof CorruptCheckpointError || error instanceof StorageIoError)) throw error
      this.#unreadCheckpointPaths.add(path)
      if (reportIfUnreadable(this.#reporter, path, error)) {
        this.#checkpointsWithIoError.add(name)
        return new Map()
      }
      if (error instanceof CheckpointNumberError) {
        // A bad number has a code of its own. Kafka catches the NumberFormatException, but not the
        // errors that its checkpoint file has already passed to the failure channel.
        this.#reporter.report('K6-number', { file: path }, error.message)
      } else if (
        name === REPLICATION_OFFSET_CHECKPOINT_NAME &&
        this.metadata !== undefined &&
        hasNoTopics(this.metadata)
      ) {
        this.#reporter.report(
          'K6-not-read',
          { file: path },
          `a broker reads this file only when it serves a partition, and the metadata log has none: ${error.message}`,
        )
      } else {
        this.#reporter.report(
          'K6-format',
          { file: path },
          `a broker takes the log directory offline (Malformed line in checkpoint file): ${error.message}`,
        )
      }
      return new Map()
    }
  }

  #readMeta(logDirs: readonly string[]): MetaProperties | undefined {
    const path = join(this.dir, META_PROPERTIES_NAME)
    const isKraft = this.#mode === 'kraft'
    const reportFinding = (problem: string): void =>
      this.#reporter.report(
        'K10-meta-properties',
        { file: path },
        `a broker does not start with it: ${problem}`,
        identityHint(this.#fileSystem, this.dir, logDirs),
      )
    if (!this.#fileSystem.exists(path)) {
      if (!this.isBrokerDir) return undefined
      if (isKraft) reportFinding('No readable meta.properties files found')
      else
        this.#reporter.report(
          'K36-no-meta-properties',
          { file: path },
          'the file is missing; a broker with ZooKeeper writes it again, and needs its former broker.id in its config',
        )
      return undefined
    }
    try {
      const meta = readMetaProperties(this.#fileSystem, path)
      const problem = metaProblem(meta, isKraft)
      // Only the releases that write content into the clean shutdown marker are known to add a
      // missing id.
      if (
        !isKraft &&
        meta.nodeId === undefined &&
        modeOfShutdownMarker(this.#fileSystem, this.dir) === 'zookeeper'
      ) {
        this.#reporter.report(
          'K37-no-broker-id',
          { file: path },
          'the file has no broker.id; Kafka 3.9 with ZooKeeper adds it, but older releases may not start',
          identityHint(this.#fileSystem, this.dir, logDirs),
        )
      } else if (problem !== undefined) reportFinding(problem)
      return problem === undefined ? meta : undefined
    } catch (error) {
      if (!(error instanceof CorruptCheckpointError || error instanceof StorageIoError)) throw error
      if (!reportIfUnreadable(this.#reporter, path, error)) reportFinding(error.message)
      return undefined
    }
  }

  /** Returns the state that this log directory's files give a partition. */
  stateOf({
    name: partition,
    logNames,
  }: Pick<PartitionPath, 'name' | 'logNames'>): PartitionInLogDir {
    // A shutdown does not close the logs of deleted and stray partitions, nor, since Kafka 4.4, the
    // metadata log.
    const isClosed =
      this.wasClosed && retiredSuffixOf(partition) === undefined && partition !== METADATA_DIR_NAME
    return {
      wasClosed: isClosed,
      cleanShutdown: this.wasClosed,
      logStartOffset: this.isBrokerDir
        ? (this.#salvagedStarts ?? this.#logStarts).get(checkpointName(partition))
        : undefined,
      recoveryPoint: this.#recoveryPoints.get(checkpointName(partition)),
      isTiered:
        remoteOffsetsOf(
          this.#node,
          join(this.dir, partition),
          offsetOfFileName(logNames[0] ?? '') ?? 0n,
        ) !== undefined,
      mayLackTimeIndexes: this.#olderReleases === BEFORE_0_11,
    }
  }

  /**
   * Returns the names of the partition directories, and reports the directories that should not be
   * there.
   */
  partitions(): readonly string[] {
    const names: string[] = []
    for (const name of this.#fileSystem.list(this.dir)) {
      const path = join(this.dir, name)
      if (!isDirectory(this.#fileSystem, path)) {
        if (this.#fileSystem.stat(path)?.isSymbolicLink === true) {
          this.#reporter.report('N5-not-followed', { file: path }, 'it is a symbolic link')
        }
      } else {
        // A symbolic link counts as a partition too, because brokers follow it.
        if (parsePartitionDir(name) !== undefined) names.push(name)
        else if (NON_PARTITION_DIRS.includes(name)) continue
        else if (!this.isBrokerDir) reportUnchecked(this.#fileSystem, path, this.#reporter)
        else {
          this.#reporter.report(
            'K11-stray-folder',
            { file: path },
            `a broker does not start with it: ${JSON.stringify(name)} is not in the form of topic-partition`,
          )
        }
      }
    }
    this.partitionDirNames = names
    return names
  }

  /**
   * Returns the metadata that gives the configs of a partition's topic: the node's own, or that of
   * its cluster if the node has not learned of the topic.
   */
  layoutFor(partition: string, cluster: NodeLayout | undefined): NodeLayout {
    const { topic = '' } = parsePartitionDir(partition) ?? {}
    if (cluster !== undefined) this.#node.join(cluster)
    return cluster === undefined || this.#node.topic(topic) !== undefined ? this.#node : cluster
  }

  /**
   * Checks one verified partition against the checkpoints and the metadata log. A deleted or stray
   * partition has no entries in them, and is only reported as such.
   */
  check(report: PartitionReport): void {
    const { partition, logEndOffset, firstBaseOffset = 0n, activeBaseOffset = 0n } = report
    if (report.topicId !== undefined) this.replicas.push(join(this.dir, partition))
    const retiredSuffix = retiredSuffixOf(partition)
    if (retiredSuffix !== undefined) {
      const dir = join(this.dir, partition)
      const hint =
        retiredSuffix === '-stray'
          ? strayHint(this.#nodeMetadata, { dir, topicId: report.topicId })
          : undefined
      this.#reporter.report('K13-set-aside', { file: dir }, RETIRED_MESSAGES[retiredSuffix], hint)
      return
    }
    // The partition's files are in a subdirectory, which was reported and explains everything that
    // it lacks.
    if (report.isTooDeep) return
    this.#checkRemote(report)
    this.#checkAge(report)
    this.#checkTopicId(report)
    this.#checkSalvagedStart(report)
    if (!report.isEndKnown) return
    const name = checkpointName(partition)
    const reportFinding = (
      code: FindingCode,
      file: string,
      offset: bigint,
      message: string,
    ): void => {
      // The checkpoint is read again, because a running broker may have truncated the log and
      // rewritten it meanwhile.
      if (this.#node.currentViewOf(resolve(this.dir)).checkpoint(file).get(name) !== offset) return
      this.#reporter.report(
        code,
        { file: join(this.dir, file), offset },
        `${partition}: ${message}`,
      )
    }
    const logStart = this.#logStarts.get(name)
    // A log without any segment is not checked. That occurs in the middle of a full truncation, and
    // a broker then creates a segment at the log start.
    if (logStart !== undefined && report.firstBaseOffset !== undefined) {
      if (logStart > logEndOffset) {
        const message = `log start ${logStart} is beyond the log end ${logEndOffset}`
        reportFinding('K2-log-start', LOG_START_OFFSET_CHECKPOINT_NAME, logStart, message)
      } else if (logStart <= firstBaseOffset && !this.#isTiered(partition)) {
        const message = `log start ${logStart} is not above the first segment's base ${firstBaseOffset}`
        reportFinding('K3-log-start', LOG_START_OFFSET_CHECKPOINT_NAME, logStart, message)
      }
    }
    const start = logStart !== undefined && logStart > firstBaseOffset ? logStart : firstBaseOffset
    const recoveryPoint = this.#recoveryPoints.get(name)
    if (recoveryPoint !== undefined && (recoveryPoint < 0n || recoveryPoint > logEndOffset)) {
      const message = `recovery point ${recoveryPoint} is not within 0 to ${logEndOffset}`
      reportFinding('K1-recovery-point', RECOVERY_POINT_CHECKPOINT_NAME, recoveryPoint, message)
    }
    const highWatermark = this.#highWatermarks.get(name)
    if (highWatermark !== undefined && (highWatermark < start || highWatermark > logEndOffset)) {
      const message = `high watermark ${highWatermark} is not within ${start} to ${logEndOffset}`
      reportFinding('K4-high-watermark', REPLICATION_OFFSET_CHECKPOINT_NAME, highWatermark, message)
    }
    const cleaned = this.#cleanerOffsets.get(name)
    if (cleaned !== undefined && (cleaned < start || cleaned > activeBaseOffset)) {
      const message = `the cleaner checkpoint is ${cleaned}, which is not within ${start} to ${activeBaseOffset}`
      reportFinding('K5-cleaner-offset', CLEANER_OFFSET_CHECKPOINT_NAME, cleaned, message)
    }
    if (this.wasClosed) this.#checkClosed(report, start, recoveryPoint)
  }

  /**
   * Reports a log start offset above the first segment's base offset that other files still show,
   * although its checkpoint has lost it.
   */
  #checkSalvagedStart({ partition, firstBaseOffset }: PartitionReport): void {
    if (!this.isBrokerDir) return
    const offset = this.#salvagedStarts?.get(checkpointName(partition))
    if (offset === undefined || offset <= (firstBaseOffset ?? offset)) return
    // A new broker writes the file only after a minute.
    if (hasLiveWriter(this.#fileSystem, join(this.dir, partition), this.dir)) return
    this.#reporter.report(
      'K44-log-start-lost',
      { file: join(this.dir, LOG_START_OFFSET_CHECKPOINT_NAME), offset },
      `${partition}: the records below offset ${offset} were deleted, but without that log start Kafka would serve them again`,
    )
  }

  /**
   * Whether the partition is tiered, in which case Kafka always checkpoints its log start offset.
   */
  #isTiered(partition: string): boolean {
    return tieringOf(this.#node, join(this.dir, partition)) !== undefined
  }

  #checkRemote({ partition, firstBaseOffset = 0n }: PartitionReport): void {
    const dir = join(this.dir, partition)
    const remote = remoteOffsetsOf(this.#node, dir, firstBaseOffset)
    if (remote === undefined) return
    this.#reporter.report(
      'K29-remote-not-checked',
      { file: dir, offset: remote.logStartOffset },
      `${remoteOffsetsText(partition, remote)}; those records were not checked`,
    )
  }

  /**
   * Remembers a partition that a broker's first retention check would empty, as happens with an old
   * backup.
   */
  #checkAge({ partition, maxTimestamp, records }: PartitionReport): void {
    const { topic = '' } = parsePartitionDir(partition) ?? {}
    if (records === 0 || maxTimestamp < 0n) return
    const limit = expiryTimeOf(this.#node, topic, BigInt(Date.now()))
    if (limit !== undefined && maxTimestamp < limit) this.#expired.push(partition)
  }

  #reportExpired(): void {
    if (this.#expired.length === 0) return
    this.#reporter.report('K28-expired', { file: this.dir }, expiryText(this.#expired))
  }

  /**
   * The metadata log in this log directory, which is read on first use. It is undefined if this
   * directory has none.
   */
  get metadata(): LoadedMetadata | undefined {
    return this.#metadataLogs(this.dir)
  }

  /**
   * The details of a Kafka newer than all known releases, if one wrote the node's metadata log,
   * with the directory of that log. Otherwise it is undefined.
   */
  get newerKafka(): (NewerKafka & { readonly dir: string }) | undefined {
    const { metadataDir } = this.#node
    if (metadataDir === undefined) return undefined
    const newer = this.#metadataLogs(metadataDir)?.newer
    return newer && { ...newer, dir: join(metadataDir, METADATA_DIR_NAME) }
  }

  /** The metadata log in this or in another named log directory of the node. */
  get #nodeMetadata(): LoadedMetadata | undefined {
    const { metadataDir, isMetadataElsewhere } = this.#node
    return metadataDir === undefined || isMetadataElsewhere
      ? undefined
      : this.#metadataLogs(metadataDir)
  }

  /**
   * The node's metadata log as it is now. Unlike {@link #nodeMetadata}, it is read again whenever
   * its files have changed.
   */
  get #currentMetadata(): LoadedMetadata | undefined {
    const { metadataDir = this.dir } = this.#node
    const files = fingerprint(this.#fileSystem, join(metadataDir, METADATA_DIR_NAME))
    if (this.#rereadMetadata?.files !== files)
      this.#rereadMetadata = { files, metadata: readableMetadata(this.#fileSystem, metadataDir) }
    return this.#rereadMetadata.metadata
  }

  /**
   * Returns the highest offset that a checkpoint has for a partition, which its log must once have
   * reached. Returns undefined if none has an entry.
   */
  endOf(partition: string): bigint | undefined {
    const checkpoints = [this.#recoveryPoints, this.#highWatermarks, this.#logStarts]
    const ends = checkpoints.map((offsets) => offsets.get(partition))
    return ends.reduce((a, b) => (a === undefined || (b !== undefined && b > a) ? b : a))
  }

  /**
   * Reports, once, a metadata log that knows none of the topic ids of several partitions here, and
   * so seems to be another cluster's.
   * @returns whether the metadata log is such a foreign one
   */
  #checkForeignMetadata(): boolean {
    this.#isForeign ??= this.#compareIds()
    return this.#isForeign
  }

  /** Makes the comparison for `#checkForeignMetadata`, and reports its finding. */
  #compareIds(): boolean {
    const { metadata } = this
    if (metadata === undefined || metadata.failure !== undefined || mayLackTopics(metadata))
      return false
    const ids = this.partitionDirNames
      .filter((name) => isLivePartitionDir(name) && name !== METADATA_DIR_NAME)
      .flatMap((name) => bestEffort(() => topicIdIn(this.#fileSystem, join(this.dir, name))) ?? [])
    if (ids.length < 2 || ids.some((id) => metadata.state.topics.has(id))) return false
    this.#reporter.report(
      'K27-foreign-metadata',
      { file: join(this.dir, METADATA_DIR_NAME) },
      `the metadata log lists none of the ${ids.length} partitions here, so a broker would rename all of them as strays`,
      metadataCure(this.#fileSystem, this.dir, [], undefined),
    )
    return true
  }

  #checkTopicId({ partition, topicId, instead, records }: PartitionReport): void {
    const dir = join(this.dir, partition)
    const path = join(dir, PARTITION_METADATA_NAME)
    if (!this.isBrokerDir) return
    if (topicId !== undefined) {
      const metadata = this.#nodeMetadata
      if (partition === METADATA_DIR_NAME || metadata === undefined) return
      if (this.#checkForeignMetadata()) return
      const isStrayIn = (loaded: LoadedMetadata | undefined): boolean => {
        let isStray = false
        const probe = new FindingReporter(() => (isStray = true))
        if (loaded !== undefined) checkStray(loaded, { dir, topicId }, this.meta?.nodeId, probe)
        return isStray
      }
      // A running broker may have created or deleted the topic since its metadata log was read.
      if (
        isStrayIn(metadata) &&
        isStrayIn(this.#currentMetadata) &&
        bestEffort(() => topicIdIn(this.#fileSystem, dir)) === topicId
      )
        checkStray(metadata, { dir, topicId }, this.meta?.nodeId, this.#reporter)
      return
    }
    // The metadata log needs no `partition.metadata`, because its topic id is fixed, and formatting
    // does not write it.
    if (partition === METADATA_DIR_NAME || this.#fileSystem.exists(path)) return
    // With ZooKeeper, topics have ids only since Kafka 2.8, and even then not all of them.
    if (this.#mode !== 'kraft') {
      this.replicasWithoutId.push(dir)
      return
    }
    this.#reporter.report(
      'K8-metadata-missing',
      { file: path, harmsRecords: records > 0 },
      'the partition has no topic id, so a broker would rename the directory as a stray partition',
      instead.reindex ??
        missingTopicIdHint(
          this.#fileSystem,
          dir,
          (_, topic) => this.#node.topic(topic)?.topicId,
          (this.#siblings ??= siblingsOn(this.#fileSystem)),
          this.#nodeMetadata?.state,
        ),
    )
  }

  /**
   * Checks what the clean shutdown marker promises of a partition: no partial last batch, a
   * producer snapshot at the log end, and the recovery point there.
   */
  #checkClosed(report: PartitionReport, start: bigint, recoveryPoint: bigint | undefined): void {
    const { partition, logEndOffset, tailBytes, hasSnapshotAtEnd, isBeforeProducers } = report
    const broken: string[] = []
    if (tailBytes > 0) broken.push(`${tailBytes} bytes follow the last whole batch`)
    if (!hasSnapshotAtEnd && logEndOffset > start && !isBeforeProducers) {
      broken.push(`there is no producer snapshot at the log end ${logEndOffset}`)
    }
    const isPointKnown = !this.#checkpointsWithIoError.has(RECOVERY_POINT_CHECKPOINT_NAME)
    if (recoveryPoint !== logEndOffset && isPointKnown && partition !== METADATA_DIR_NAME) {
      broken.push(
        `the recovery point is ${recoveryPoint ?? 'missing'}, but the log ends at ${logEndOffset}`,
      )
    }
    for (const what of broken) {
      this.#reporter.report(
        'K9-not-clean',
        { file: join(this.dir, partition), offset: logEndOffset },
        `the log directory is marked as shut down cleanly, but ${what}`,
        report.instead.recover ?? RECOVER,
      )
    }
  }

  /**
   * Makes the checks that need all partitions. It reports checkpoint entries for missing
   * partitions, the expired partitions, a wrong node id, and the older Kafka release that wrote the
   * directory, if that explains what it lacks.
   */
  checkNames(partitions: ReadonlySet<string>): void {
    this.#reportOlderRelease()
    this.#reportExpired()
    this.#checkNode()
    const checkpoints = [
      [RECOVERY_POINT_CHECKPOINT_NAME, this.#recoveryPoints],
      [LOG_START_OFFSET_CHECKPOINT_NAME, this.#logStarts],
      [REPLICATION_OFFSET_CHECKPOINT_NAME, this.#highWatermarks],
      [CLEANER_OFFSET_CHECKPOINT_NAME, this.#cleanerOffsets],
    ] as const
    const names = new Set([...partitions].map(checkpointName))
    for (const [name, offsets] of checkpoints) {
      for (const [partition, offset] of offsets) {
        if (names.has(partition) || this.#isAssignedToNode(partition)) continue
        const place = { file: join(this.dir, name), offset }
        this.#reporter.report('K6-unknown-partition', place, `there is no directory ${partition}`)
      }
    }
  }

  /**
   * Whether the metadata log assigns a partition to this node. Its missing directory then gets a
   * more specific finding from the check of the placement.
   */
  #isAssignedToNode(name: string): boolean {
    const { nodeId } = this.meta ?? {}
    if (this.#nodeMetadata?.failure !== undefined) return false
    const { topic = '', partition = 0 } = parsePartitionDir(name) ?? {}
    const replicas = this.#node.topic(topic)?.partitions.get(partition)?.replicas ?? []
    return nodeId !== undefined && replicas.includes(nodeId)
  }

  /**
   * Reports a node id that the metadata log does not know. A node that has a partition must have
   * registered there.
   */
  #checkNode(): void {
    const { nodeId } = this.meta ?? {}
    if (!this.isBrokerDir || nodeId === undefined || this.replicas.length === 0) return
    // The registration of the node may be among the unknown records of a newer Kafka, which were
    // skipped.
    if (this.metadata?.newer?.firstUnknown !== undefined) return
    const nodes = this.metadata === undefined ? [] : nodesIn(this.metadata)
    if (nodes.length === 0 || nodes.includes(nodeId)) return
    this.#reporter.report(
      'K10-meta-properties',
      { file: join(this.dir, META_PROPERTIES_NAME) },
      `a broker does not start with it: it names node ${nodeId}, and the metadata log knows only node ${nodes.join(', ')}`,
      advice`remove the line node.id from the file, and ${kafkats('reindex', { dirs: [this.dir] })} then writes the right id or asks for it`,
    )
  }

  #reportOlderRelease(): void {
    if (this.#olderReleases === undefined || this.meta === undefined) return
    const without = this.replicasWithoutId.length
    const ids =
      without === 0
        ? ''
        : `; ${without === 1 ? '1 partition has' : `${without} partitions have`} no topic id`
    this.#reporter.report(
      'K14-older-writer',
      { file: join(this.dir, META_PROPERTIES_NAME) },
      `the log directory was written by Kafka ${this.#olderReleases} with ZooKeeper${ids}`,
    )
  }
}

type RetiredSuffix = '-delete' | '-stray'

const RETIRED_MESSAGES: Readonly<Record<RetiredSuffix, string>> = {
  '-delete': 'the partition was deleted, and a broker removes the directory at its next startup',
  '-stray':
    "a broker renamed the partition as a stray, because the cluster's metadata did not list it",
}

/**
 * Returns the suffix of a retired partition directory, which is no longer a replica, or undefined
 * for any other.
 */
function retiredSuffixOf(partition: string): RetiredSuffix | undefined {
  const suffix = parsePartitionDir(partition)?.suffix
  return suffix === '-delete' || suffix === '-stray' ? suffix : undefined
}

/**
 * Returns the name that a partition directory has in the checkpoints. A future replica, which is
 * moving between log directories, has the plain name of its partition.
 */
function checkpointName(partition: string): string {
  const parsedName = parsePartitionDir(partition)
  return parsedName?.suffix === '-future'
    ? `${parsedName.topic}-${parsedName.partition}`
    : partition
}

/**
 * Whether the node is the only voter and its metadata log has no topics. With other controllers,
 * those would bring the topics back.
 */
function hasNoTopics({ voters, topics, failure }: LoadedMetadata): boolean {
  return failure === undefined && voters.length <= 1 && topics.size === 0
}
