/**
 * The main walk of `verify`. It goes through the log directories, partition directories and single
 * files that the user named, verifies each partition (operations/verify/partition.ts), and checks
 * it against the files of its log directory (operations/verify/log-dir.ts). At the end it compares the
 * log directories of each node. The walk is a synchronous generator, which
 * operations/verify/source.ts drives.
 *
 * A finding may come with a `Cure`, the remedy that its hint recommends. The findings of a
 * partition are buffered until it is known which remedies work there.
 */
import { dirname, join, resolve, sep } from 'node:path'
import { memoized } from '../../base/collections/memoized.ts'
import { bestEffort, isFailedRead } from '../../base/machine-failure.ts'
import { NotAPartitionError } from '../../base/errors.ts'
import {
  type FileSystem,
  isLogDir,
  META_PROPERTIES_NAME,
  offsetOfFileName,
  type OpenFile,
  parseFileName,
  parsePartitionDir,
} from '../../storage/index.ts'
import {
  type Finding,
  FindingReporter,
  type CureOverrides,
  isAtLeast,
  reportIfUnreadable,
  reportMacOsFiles,
  reportUnreadable,
  type FindingWithCure,
  withCure,
  type FindingSink,
} from '../../sources/finding.ts'
import { faultKeyOf, type VerifiedPartition, type VerifyAhead } from './ahead.ts'
import type { PartitionWatcher } from './watcher.ts'
import { checkLog } from './log.ts'
import { remediesAfterLoss, reportLosses } from './losses.ts'
import { verifyPartition, type PartitionReport } from './partition.ts'
import {
  type LogDirPath,
  type FilePath,
  type PartitionPath,
  partitionPath,
  type ResolvedPath,
  resolveEach,
} from '../../sources/locate/resolve-path.ts'
import { HeaderCheck } from '../../sources/scan/header-check.ts'
import { LOG_DIR_FILE_NAMES, LogDirCheck } from './log-dir.ts'
import { checkBootstrap, checkLoneSnapshot } from '../../sources/start-checks/metadata-files.ts'
import {
  checkClusterFiles,
  checkDuplicatePartitions,
  sharedIdHint,
} from '../../sources/start-checks/log-dir-checks.ts'
import { compareLogDirs } from '../../sources/start-checks/sibling-log-dirs.ts'
import {
  loadMetadata,
  metadataLogs,
  type MetadataLogs,
  readableMetadata,
} from '../../sources/start-checks/metadata-log.ts'
import { reportNewerKafka } from '../../sources/start-checks/newer-kafka.ts'
import { checkPlacement } from '../../sources/start-checks/placement.ts'
import {
  BOOTSTRAP_NAME,
  METADATA_DIR_NAME,
} from '../../kafka/internal-topics/metadata/metadata-log.ts'
import { QUORUM_STATE_NAME } from '../../kafka/internal-topics/metadata/quorum-state.ts'
import type { NodeLayout } from '../../kafka/internal-topics/placement/node-layout.ts'
import {
  type ListedPartition,
  PartitionDeletedError,
  unlessDeleted,
  walkOnListing,
} from '../../sources/locate/partition/live-partition.ts'
import { countedAfter } from '../../sources/operation.ts'
import { findEpochAboveMetadata } from '../../sources/start-checks/metadata-epoch.ts'

/** The amount of data that was checked, without the partitions that are being deleted. */
export interface VerifyTotals {
  readonly partitions: number
  readonly segments: number
  /** The size of the `.log` files, or of a single named file, without the zeros that end a log. */
  readonly bytes: number
  readonly batches: number
  /** The number of records, without control records. */
  readonly records: number
}

export interface VerifyPathsOptions {
  readonly fileSystem: FileSystem
  /** Whether to decompress and decode every record too. */
  readonly deep: boolean
  /**
   * Whether to find out what a broker would do with a damaged partition, which takes a second walk
   * over it. The default is true.
   */
  readonly load?: boolean | undefined
  /** The log directories of each node. By default all belong to one node. */
  readonly nodes?: readonly (readonly string[])[] | undefined
  /**
   * The layout of the cluster of each log directory that has one, by the directory's absolute path.
   */
  readonly layouts?: ReadonlyMap<string, NodeLayout> | undefined
  /**
   * The base offset of the next segment, for each named `.log` file that is followed by another
   * file of the same log. The key is the file's absolute path.
   */
  readonly nextBases?: ReadonlyMap<string, bigint | undefined> | undefined
  /** Receives each finding as it is found. */
  readonly onFinding: FindingSink
  /** Receives each partition directory in which damage follows the last intact batch. */
  readonly onDamagedEnd?: ((dir: string) => void) | undefined
  /**
   * Returns an observer for the batches of a partition directory. It is called before each walk
   * over the directory, and a walk may be repeated.
   */
  readonly watch?: ((dir: string) => PartitionWatcher | undefined) | undefined
  /**
   * The results that worker threads compute ahead of the walk. It is absent if there are no
   * workers.
   * @internal
   */
  readonly ahead?: VerifyAhead
}

/**
 * Checks partition directories, single files and log directories, and changes nothing. Files are
 * opened only for reading, and symbolic links inside the directories are not followed. It yields
 * the number of log bytes that are done.
 * @throws NotAPartitionError for a path that is none of these, and StorageIoError if it cannot be
 * read
 */
export function* verifyPaths(
  paths: readonly (string | ResolvedPath)[],
  options: VerifyPathsOptions,
): Generator<number, VerifyTotals, void> {
  const targets = resolveEach(paths, options.fileSystem)
  const logDirs = targets.flatMap(({ kind, displayPath }) =>
    kind === 'data-root' ? [displayPath] : [],
  )
  const run = new VerifyRun(options, options.nodes ?? [logDirs])
  for (const target of targets) yield* run.target(target, targets.length === 1)
  run.compareLogDirs()
  return run.totals
}

/**
 * Whether {@link verifyPaths} finds an error or a warning in the files of a partition directory.
 */
export function isDamagedPartition(fileSystem: FileSystem, dir: string): boolean {
  let isDamaged = false
  const walk = verifyPaths([dir], {
    fileSystem,
    deep: false,
    load: false,
    onFinding: ({ severity, file, code }) => {
      // A disagreement with the metadata is no damage of the partition. Neither are findings about
      // the log directory's files, which concern other partitions too.
      if (code === 'K24-not-in-metadata' || code === 'E6-epoch-above-metadata') return
      isDamaged ||= isAtLeast(severity, 'warning') && (file === dir || file.startsWith(dir + sep))
    },
  })
  while (walk.next().done !== true);
  return isDamaged
}

/**
 * Returns the findings that keep a broker from starting on a log directory, apart from those about
 * its partitions and their checkpoints.
 *
 * @param named all log directories that the user named
 */
export function startProblems(
  fileSystem: FileSystem,
  dir: string,
  named: readonly string[],
): readonly Finding[] {
  // Without this file the directory may be a copy of some partitions, on which no broker is meant
  // to start.
  if (!fileSystem.exists(join(dir, META_PROPERTIES_NAME))) return []
  const findings: Finding[] = []
  const reporter = new FindingReporter((finding) => findings.push(finding))
  const logDir = new LogDirCheck(fileSystem, dir, reporter, named)
  logDir.partitions()
  checkClusterFiles(fileSystem, logDir, reporter)
  return findings.filter(({ severity, code }) => severity === 'fatal' && code !== 'K6-format')
}

/**
 * Filters a finding about a deleted partition, which a broker removes whatever its indexes and
 * checkpoints say. The only findings that count are those that stop the broker before that, and
 * unreadable files and damaged batches, which may show a failing disk.
 */
function filterForDeletedPartition(found: FindingWithCure): FindingWithCure[] {
  const { code, severity } = found.finding
  if (code === 'N5-unreadable') return [found]
  if (severity !== 'fatal' && !(severity === 'error' && code.startsWith('L'))) return []
  const cure = { hint: 'the partition was deleted, so move its directory out of the log directory' }
  return [{ finding: withCure(found.finding, cure), cure }]
}

/**
 * Wraps a sink so that an unreadable file is reported once, although several checks may fail on it.
 */
function withoutRepeatedUnreadable(onFinding: FindingSink): FindingSink {
  const reported = new Set<string>()
  return (finding, cure) => {
    if (finding.code === 'N5-unreadable') {
      if (reported.has(resolve(finding.file))) return
      reported.add(resolve(finding.file))
    }
    onFinding(finding, cure)
  }
}

/** The result of verifying a partition, with the path that it had at that time. */
interface WalkedPartition extends VerifiedPartition {
  readonly partition: PartitionPath
}

class VerifyRun {
  readonly #options: VerifyPathsOptions
  readonly #reporter: FindingReporter
  /** The log directories that the user named, grouped by node. */
  readonly #nodes: readonly (readonly string[])[]
  readonly #logDirs: LogDirCheck[] = []
  readonly #metadataLogs: MetadataLogs
  /**
   * The first topic id that was seen for each topic on each node, and the directory that has it.
   */
  readonly #topicIds = new Map<string, { readonly id: string; readonly dir: string }>()
  /** The first topic that was seen for each topic id, and the directory that has it. */
  readonly #topics = new Map<string, { readonly topic: string; readonly dir: string }>()
  readonly #totals = { partitions: 0, segments: 0, bytes: 0, batches: 0, records: 0 }
  /**
   * Returns the checks of the log directory that contains a partition which the user named by
   * itself. Each directory is read once.
   */
  readonly #logDirOfPartition = memoized((logDir: string | undefined) => {
    const files = this.#openLogDirCheck(logDir, this.#reporter)
    try {
      // The metadata log is not among the checked partitions, so nothing else would report that it
      // cannot be read.
      if (files !== undefined && files.metadata === undefined)
        loadMetadata(this.#options.fileSystem, files.dir)
    } catch (error) {
      reportUnreadable(this.#reporter, logDir ?? '', error)
    }
    return files
  })
  /**
   * Returns the same for a named `.log` file, but discards the findings about the log directory,
   * which do not concern that file.
   */
  readonly #logDirOfFile = memoized((logDir: string | undefined) =>
    bestEffort(() => this.#openLogDirCheck(logDir, new FindingReporter(() => undefined))),
  )
  /** The metadata logs that were already reported as written by a newer Kafka. */
  readonly #newerLogs = new Set<string>()
  #doneBytes = 0

  constructor(options: VerifyPathsOptions, nodes: readonly (readonly string[])[]) {
    this.#options = { ...options, onFinding: withoutRepeatedUnreadable(options.onFinding) }
    this.#nodes = nodes
    this.#metadataLogs = metadataLogs(options.fileSystem)
    this.#reporter = new FindingReporter(this.#options.onFinding)
  }

  get totals(): VerifyTotals {
    return { ...this.#totals }
  }

  /**
   * Verifies one of the named paths.
   * @param isOnly whether it is the only path. It is then an error if the partition is deleted
   * meanwhile, because there would be no verdict.
   */
  *target(target: ResolvedPath, isOnly: boolean): Generator<number, void, void> {
    if (target.kind === 'data-root') yield* this.#verifyLogDir(target)
    else if (target.kind === 'partition') yield* this.#verifyNamedPartition(target, isOnly)
    else yield* this.#verifyFile(target)
  }

  *#verifyLogDir({
    displayPath: dir,
    dir: absolute,
    partitions,
    node,
  }: LogDirPath): Generator<number, void, void> {
    const resolved = new Map(partitions.map((each) => [each.name, each]))
    const logDir = new LogDirCheck(
      this.#options.fileSystem,
      dir,
      this.#reporter,
      this.#nodes[this.#nodeOf(dir)],
      this.#metadataLogs,
    )
    this.#logDirs.push(logDir)
    const names = logDir.partitions()
    let macOsFiles = 0
    for (const name of names) {
      const path = join(dir, name)
      let report: PartitionReport | undefined
      try {
        const partition =
          resolved.get(name) ??
          partitionPath(this.#options.fileSystem, join(absolute, name), path, node)
        // A partition that a broker moves meanwhile is skipped here, and checked with its other log
        // directory.
        report = (yield* unlessDeleted(
          this.#walk({ ...partition, displayPath: path, logDir: undefined }, () => logDir),
        ))?.report
      } catch (error) {
        if (!isFailedRead(error)) throw error
        reportUnreadable(this.#reporter, path, error)
      }
      if (report === undefined) continue
      macOsFiles += report.macOsFiles
      logDir.check(report)
      if (parsePartitionDir(name)?.suffix === undefined) this.#count(report)
    }
    if (logDir.isBrokerDir) checkClusterFiles(this.#options.fileSystem, logDir, this.#reporter)
    logDir.checkNames(new Set(names))
    reportMacOsFiles(this.#reporter, dir, macOsFiles)
    this.#reporter.flush()
  }

  #openLogDirCheck(logDir: string | undefined, reporter: FindingReporter): LogDirCheck | undefined {
    if (logDir === undefined) return undefined
    return new LogDirCheck(this.#options.fileSystem, logDir, reporter, [], this.#metadataLogs)
  }

  /**
   * Whether a Kafka newer than all known releases wrote the metadata of a partition's node. That is
   * reported once for each metadata log.
   */
  #noteNewerKafka({ name, displayPath }: PartitionPath, logDir: LogDirCheck | undefined): boolean {
    const isLoneLog = logDir === undefined && name === METADATA_DIR_NAME
    const newer = isLoneLog
      ? this.#metadataLogs(join(displayPath, '..'))?.newer
      : logDir?.newerKafka
    if (newer === undefined) return false
    const dir = logDir?.newerKafka?.dir ?? displayPath
    if (!this.#newerLogs.has(resolve(dir))) reportNewerKafka(newer, dir, this.#reporter)
    this.#newerLogs.add(resolve(dir))
    return true
  }

  #checkMetadata(
    { name, displayPath }: PartitionPath,
    logDir: LogDirCheck | undefined,
    reporter: FindingReporter,
  ): void {
    if (name !== METADATA_DIR_NAME) return
    const { fileSystem } = this.#options
    const dir = join(displayPath, '..')
    const files = logDir ?? { dir, meta: undefined, metadata: readableMetadata(fileSystem, dir) }
    checkClusterFiles(fileSystem, files, reporter)
  }

  *#verifyNamedPartition(named: PartitionPath, isOnly: boolean): Generator<number, void, void> {
    const walk = this.#walk(named, (listed) => this.#logDirOfPartition(listed.logDir))
    const walked = yield* isOnly ? walk : unlessDeleted(walk)
    if (walked === undefined) return
    const { partition, report } = walked
    const { displayPath } = partition
    const logDir = this.#logDirOfPartition(partition.logDir)
    this.#count(report)
    reportMacOsFiles(this.#reporter, displayPath, report.macOsFiles)
    logDir?.check(report)
    this.#checkMetadata(partition, logDir, this.#reporter)
    this.#reporter.flush()
  }

  #count({ segments, logBytes, zeroTailBytes, batches, records }: PartitionReport): void {
    this.#totals.partitions++
    this.#totals.segments += segments
    this.#totals.bytes += logBytes - zeroTailBytes
    this.#totals.batches += batches
    this.#totals.records += records
  }

  /**
   * Verifies a partition or takes a worker's result, passes its findings on, and adds those about
   * lost offsets and topic ids. Throws PartitionDeletedError if a broker deletes the partition
   * meanwhile.
   */
  *#walk(
    named: PartitionPath,
    logDirOf: (partition: PartitionPath) => LogDirCheck | undefined,
  ): Generator<number, WalkedPartition, void> {
    const isOfNewerKafka = this.#noteNewerKafka(named, logDirOf(named))
    const walked =
      (yield* this.#takeFromAhead(named)) ??
      (yield* this.#verifyHere(named, logDirOf, isOfNewerKafka))
    const { partition } = walked
    const { fs, displayPath: dir, name } = partition
    const logDir = logDirOf(partition)
    const isDeleted = logDir !== undefined && parsePartitionDir(name)?.suffix === '-delete'
    const findings = isDeleted
      ? walked.findings.flatMap(filterForDeletedPartition)
      : walked.findings
    const cluster = logDir && this.#options.layouts?.get(resolve(logDir.dir))
    const node = logDir?.layoutFor(walked.report.partition, cluster)
    const needsRepair = findings.some(({ finding }) => isAtLeast(finding.severity, 'warning'))
    const report = needsRepair
      ? { ...walked.report, instead: remediesAfterLoss({ fs, dir, node }, walked.report) }
      : walked.report
    this.#forwardFindings(findings, report.instead)
    if (report.isEndDamaged) this.#options.onDamagedEnd?.(dir)
    this.#doneBytes += report.logBytes
    this.#compareTopicId(dir, report)
    try {
      reportLosses({ fs, dir, node }, report, this.#reporter)
      const above = findEpochAboveMetadata({ fs, dir, node }, report.lastEpoch)
      if (above !== undefined)
        this.#reporter.report('E6-epoch-above-metadata', { file: dir }, above.message, above.hint)
    } catch (error) {
      reportUnreadable(this.#reporter, dir, error)
    }
    return { ...walked, report }
  }

  /**
   * Returns a worker's result for the partition, or undefined if it must be verified in this
   * thread.
   */
  *#takeFromAhead(partition: PartitionPath): Generator<number, WalkedPartition | undefined, void> {
    const { ahead } = this.#options
    const outcome =
      ahead && (yield* countedAfter(this.#doneBytes, ahead.partition(partition.displayPath)))
    return outcome && { ...outcome, partition }
  }

  /**
   * Verifies a partition in this thread. If a running broker changes it meanwhile, it is checked
   * again in its new state.
   */
  *#verifyHere(
    named: PartitionPath,
    logDirOf: (partition: PartitionPath) => LogDirCheck | undefined,
    isOfNewerKafka: boolean,
  ): Generator<number, WalkedPartition, void> {
    const { deep, load, ahead, watch } = this.#options
    let findings: FindingWithCure[] = []
    function* once(partition: ListedPartition): Generator<number, WalkedPartition, void> {
      const { fs, displayPath: dir, name } = partition
      const logDir = logDirOf(partition)?.stateOf({ name, logNames: fs.logNames })
      const task = { dir, deep, load, isOfNewerKafka, logDir }
      findings = []
      const reporter = new FindingReporter((finding, cure) => findings.push({ finding, cure }))
      const report = yield* verifyPartition(fs, task, reporter, ahead, watch?.(dir))
      return { partition, report, findings }
    }
    try {
      return yield* countedAfter(this.#doneBytes, walkOnListing(named, once, faultKeyOf))
    } catch (error) {
      if (!(error instanceof PartitionDeletedError)) this.#forwardFindings(findings, {})
      throw error
    }
  }

  /**
   * Passes on all findings of a partition. A remedy that would not work there is replaced by the
   * one in `instead`.
   */
  #forwardFindings(findings: readonly FindingWithCure[], instead: CureOverrides): void {
    for (const { finding, cure } of findings) {
      // `cure.by` names the command that the remedy runs, `recover` or `reindex`.
      const other = cure?.by && instead[cure.by]
      this.#options.onFinding(withCure(finding, other), other ?? cure)
    }
  }

  #compareTopicId(dir: string, { topicId, partition }: PartitionReport): void {
    const { topic, suffix } = parsePartitionDir(partition) ?? {}
    if (topic === undefined || topicId === undefined) return
    // A stray directory is skipped, because a broker has retired it for having another id than its
    // topic.
    if (suffix === '-stray') return
    const namesake = this.#topics.get(topicId)
    if (namesake === undefined) this.#topics.set(topicId, { topic, dir })
    else if (namesake.topic !== topic && this.#mayBeLoadedTogether(dir, namesake.dir)) {
      this.#reporter.report(
        'K19-shared-topic-id',
        { file: join(dir, 'partition.metadata') },
        `topic id ${topicId} also belongs to topic ${namesake.topic} in ${namesake.dir}`,
        sharedIdHint(this.#options.fileSystem, [dir, namesake.dir], topicId),
      )
    }
    // A deleted partition may have an older id, because the topic may have been created again
    // since.
    if (suffix === '-delete') return
    const key = `${this.#nodeOf(dirname(dir))} ${topic}`
    const known = this.#topicIds.get(key)
    if (known === undefined) this.#topicIds.set(key, { id: topicId, dir })
    else if (known.id !== topicId) {
      this.#reporter.report(
        'K8-topic-ids-differ',
        { file: join(dir, 'partition.metadata') },
        `topic id ${topicId} differs from ${known.id} in ${known.dir}`,
        'one of the directories belongs to another topic with the same name',
      )
    }
  }

  /**
   * Whether a cluster could load all these partition directories. A copy outside any log directory
   * is loaded only with the partitions beside it.
   */
  #mayBeLoadedTogether(...dirs: readonly string[]): boolean {
    const parents = [...new Set(dirs.map((dir) => dirname(resolve(dir))))]
    return parents.length === 1 || parents.every((dir) => isLogDir(this.#options.fileSystem, dir))
  }

  /**
   * Verifies a single named file. A `.log` file is checked by itself, and any other file against
   * the directory that it is in.
   */
  *#verifyFile({ displayPath, name, partition }: FilePath): Generator<number, void, void> {
    const dir = dirname(displayPath)
    const { fileSystem, onFinding } = this.#options
    const path = join(dir, name)
    const parsed = parseFileName(name)
    this.#totals.bytes += fileSystem.stat(path)?.size ?? 0
    if (parsed?.kind === 'log' || name.endsWith('.log')) {
      const logDir = this.#logDirOfFile(partition.logDir)
      const baseOffset = parsed?.baseOffset ?? offsetOfFileName(name)
      yield* this.#verifyLogFile(path, baseOffset, this.#noteNewerKafka(partition, logDir))
      return
    }
    const reporter = new FindingReporter((finding, cure) => {
      if (resolve(finding.file) === resolve(path)) onFinding(finding, cure)
    })
    if (LOG_DIR_FILE_NAMES.includes(name)) {
      new LogDirCheck(fileSystem, dir, reporter)
      return
    }
    if (name === BOOTSTRAP_NAME) {
      checkBootstrap(fileSystem, path, reporter)
      return
    }
    const isStandalone = partition.origin.standaloneFile !== undefined
    const isLone = isStandalone || partition.name !== METADATA_DIR_NAME
    if (parsed?.kind === 'kraft-snapshot' && parsed.suffix === '' && isLone) {
      checkLoneSnapshot(fileSystem, path, reporter)
      return
    }
    if (isStandalone && !partition.hasLog) {
      throw new NotAPartitionError(`${path} can only be checked together with its log`, {
        file: path,
        hint: '"kafkats dump" prints it by itself',
      })
    }
    const logDir = this.#openLogDirCheck(partition.logDir, reporter)
    const isOfQuorum = name === QUORUM_STATE_NAME || parsed?.kind === 'kraft-snapshot'
    if (isOfQuorum) this.#checkMetadata(partition, logDir, reporter)
    if (name === QUORUM_STATE_NAME && partition.name === METADATA_DIR_NAME) return
    if (parsed === undefined) {
      throw new NotAPartitionError(`${path} is not part of a Kafka log`, {
        file: path,
        hint: 'name a .log, an index, a snapshot or a checkpoint file, or a directory of them',
      })
    }
    const { kind, baseOffset } = parsed
    const isOfSegment = kind === 'offset-index' || kind === 'time-index'
    // An offset or time index needs only its own segment, and `partition.metadata` needs none (-1).
    // Any other file is checked against the whole log.
    const walk = verifyPartition(
      fileSystem,
      {
        dir,
        deep: false,
        logDir: logDir?.stateOf(partition),
        onlySegment: isOfSegment ? baseOffset : kind === 'partition-metadata' ? -1n : undefined,
      },
      reporter,
    )
    for (let step = walk.next(); step.done !== true; step = walk.next()) yield step.value
  }

  *#verifyLogFile(
    path: string,
    baseOffset: bigint | undefined,
    isOfNewerKafka: boolean,
  ): Generator<number, void, void> {
    const { fileSystem, deep, ahead } = this.#options
    const reporter = this.#reporter
    const file: OpenFile = fileSystem.open(path, 'read')
    const headers = HeaderCheck.ofLog(fileSystem, path, baseOffset ?? 0n)
    try {
      const totals = yield* checkLog({
        file,
        size: file.size(),
        baseOffset,
        expectedOffset: undefined,
        nextBaseOffset: this.#options.nextBases?.get(resolve(path)),
        deep,
        isOfNewerKafka,
        headers,
        ahead: ahead?.batches(path),
        reporter,
        visitor: {
          batch: () => undefined,
          damagedBatch: () => undefined,
          unreadableRange: () => undefined,
        },
      })
      this.#totals.segments++
      this.#totals.bytes -= totals.zeroTailBytes
      this.#totals.batches += totals.batches
      this.#totals.records += totals.records
    } finally {
      headers.close()
      file.close()
    }
    reporter.flush()
  }

  /**
   * Returns the index of the node that has a log directory. Any other directory counts as part of
   * the first node.
   */
  #nodeOf(logDir: string): number {
    const isLogDir = (dir: string): boolean => resolve(dir) === resolve(logDir)
    return Math.max(
      0,
      this.#nodes.findIndex((dirs) => dirs.some(isLogDir)),
    )
  }

  /**
   * Checks that the log directories of each node agree in their ids, and that no partition is
   * missing from them or present twice.
   */
  compareLogDirs(): void {
    for (const disks of Map.groupBy(this.#logDirs, ({ dir }) => this.#nodeOf(dir)).values())
      this.#compareDisks(disks)
    this.#reporter.flush()
  }

  #compareDisks(disks: readonly LogDirCheck[]): void {
    const isOneBroker = compareLogDirs(disks, this.#reporter)
    // No broker starts on a directory of copied partitions, so it may repeat the partitions of
    // another directory.
    const groups = Map.groupBy(disks, (logDir) =>
      isOneBroker && logDir.isBrokerDir ? 'broker' : logDir,
    )
    for (const logDirs of groups.values()) {
      // A directory counts only if it still exists, because a broker may have moved it to a log
      // directory that was checked later.
      const isThere = (dir: string): boolean =>
        logDirs.length === 1 || this.#options.fileSystem.exists(dir)
      const withoutId = logDirs.flatMap((logDir) => logDir.replicasWithoutId)
      const replicas = [...logDirs.flatMap((logDir) => logDir.replicas), ...withoutId]
      checkDuplicatePartitions(replicas.filter(isThere), this.#reporter, new Set(withoutId))
    }
    const brokers = disks.filter((logDir) => logDir.isBrokerDir)
    for (const logDirs of isOneBroker ? [brokers] : brokers.map((logDir) => [logDir])) {
      const { fileSystem, layouts } = this.#options
      try {
        checkPlacement(fileSystem, logDirs, this.#metadataLogs, this.#reporter, layouts)
      } catch (error) {
        if (!reportIfUnreadable(this.#reporter, logDirs[0]?.dir ?? '', error)) throw error
      }
    }
  }
}
