import { dirname, join, resolve, sep } from 'node:path'
import { memoized } from '../../base/collections/memoized.ts'
import { bestEffort, isFailedRead } from '../../base/machine-failure.ts'
import { NotAPartitionError } from '../../base/errors.ts'
import {
  type FileSystem,
  isDataRoot,
  META_PROPERTIES_NAME,
  offsetOfFileName,
  type OpenFile,
  parseFileName,
  parsePartitionFolder,
} from '../../storage/index.ts'
import {
  type Finding,
  FindingReporter,
  type Instead,
  isAtLeast,
  reportDenied,
  reportMacOsFiles,
  reportUnreadable,
  type UnprovenFinding,
  withCure,
  type FindingSink,
} from '../../sources/finding.ts'
import { faultOf, type PartitionOutcome, type VerifyAhead } from './ahead.ts'
import type { PartitionWatcher } from './watcher.ts'
import { checkLog } from './log.ts'
import { insteadAfterLoss, reportLosses } from './losses.ts'
import { verifyPartition, type PartitionReport } from './partition.ts'
import {
  type DataRootPath,
  type FilePath,
  type PartitionPath,
  partitionPath,
  type ResolvedPath,
  resolveEach,
} from '../../sources/locate/resolve-path.ts'
import { HeaderCheck } from '../../sources/scan/header-check.ts'
import { ROOT_FILE_NAMES, RootFiles } from './root.ts'
import { checkBootstrap, checkLoneSnapshot } from '../../sources/start-checks/metadata-files.ts'
import {
  checkClusterFiles,
  checkTwins,
  sharedIdHint,
} from '../../sources/start-checks/data-root.ts'
import { compareRoots } from '../../sources/start-checks/log-directories.ts'
import {
  loadMetadata,
  metadataLogs,
  type MetadataLogs,
  readableMetadata,
} from '../../sources/start-checks/metadata-log.ts'
import { reportNewerKafka } from '../../sources/start-checks/newer-kafka.ts'
import { checkPlacement } from '../../sources/start-checks/placement.ts'
import { BOOTSTRAP_NAME, METADATA_FOLDER } from '../../internal-topics/metadata/log.ts'
import { QUORUM_STATE_NAME } from '../../internal-topics/metadata/quorum-state.ts'
import type { NodeLayout } from '../../internal-topics/placement/node-layout.ts'
import {
  type ListedPartition,
  PartitionDeletedError,
  unlessDeleted,
  walkOnListing,
} from '../../sources/locate/live-partition.ts'
import { countedAfter } from '../../sources/operation.ts'
import { findEpochAboveMetadata } from '../../sources/start-checks/metadata-epoch.ts'

/** What was checked, without partitions that are being deleted. */
export interface VerifyTotals {
  readonly partitions: number
  readonly segments: number
  /** Of the logs, or of the one file, without the zeros that end a log. */
  readonly bytes: number
  readonly batches: number
  /** Without control records. */
  readonly records: number
}

export interface VerifyOptions {
  readonly fileSystem: FileSystem
  /** Decode and decompress every record, too. */
  readonly deep: boolean
  /** False: do not find out what a broker makes of a damaged partition, which takes a second walk over it. */
  readonly load?: boolean | undefined
  /** The log directories of each node; by default all are taken for those of one. */
  readonly nodes?: readonly (readonly string[])[] | undefined
  /** The cluster of each log directory that has one, by its absolute path. */
  readonly layouts?: ReadonlyMap<string, NodeLayout> | undefined
  /** Of each named `.log` file that another of its log follows, by its absolute path: the base offset of that. */
  readonly nextBases?: ReadonlyMap<string, bigint | undefined> | undefined
  /** Receives each finding as it is found. */
  readonly onFinding: FindingSink
  /** Receives each partition directory in which damage follows the last intact batch. */
  readonly onDamagedEnd?: ((dir: string) => void) | undefined
  /** It is asked before each walk over a partition directory, which may be repeated. */
  readonly watch?: ((dir: string) => PartitionWatcher | undefined) | undefined
  /**
   * What other threads do ahead of the walk; absent if it does everything itself.
   * @internal
   */
  readonly ahead?: VerifyAhead
}

/**
 * Checks partition directories, single files and log directories, and changes nothing: files are opened for reading and links in
 * the directories are not followed. Yields the bytes of logs that are done.
 * @throws NotAPartitionError for a path that is none of these, StorageIoError if it cannot be read
 */
export function* verify(
  paths: readonly (string | ResolvedPath)[],
  options: VerifyOptions,
): Generator<number, VerifyTotals, void> {
  const targets = resolveEach(paths, options.fileSystem)
  const roots = targets.flatMap(({ kind, shown }) => (kind === 'data-root' ? [shown] : []))
  const run = new VerifyRun(options, options.nodes ?? [roots])
  for (const target of targets) yield* run.target(target, targets.length === 1)
  run.compareRoots()
  return run.totals
}

/** Whether `verify` finds an error or a warning in the files of a partition directory. */
export function isDamagedPartition(fileSystem: FileSystem, dir: string): boolean {
  let isDamaged = false
  const walk = verify([dir], {
    fileSystem,
    deep: false,
    load: false,
    onFinding: ({ severity, file, code }) => {
      // Findings of the log directory's files are others' too, and what the metadata says of a partition is no damage of it.
      if (code === 'K24-not-in-metadata' || code === 'E6-epoch-above-metadata') return
      isDamaged ||= isAtLeast(severity, 'warning') && (file === dir || file.startsWith(dir + sep))
    },
  })
  while (walk.next().done !== true);
  return isDamaged
}

/**
 * Why a broker does not start on a log directory, apart from its partitions and the checkpoints that they need.
 *
 * @param named all log directories that were named
 */
export function startProblems(
  fileSystem: FileSystem,
  dir: string,
  named: readonly string[],
): readonly Finding[] {
  // Without the file it may be a copy of some partitions, on which no broker is to start.
  if (!fileSystem.exists(join(dir, META_PROPERTIES_NAME))) return []
  const findings: Finding[] = []
  const reporter = new FindingReporter((finding) => findings.push(finding))
  const root = new RootFiles(fileSystem, dir, reporter, named)
  root.partitions()
  checkClusterFiles(fileSystem, root, reporter)
  return findings.filter(({ severity, code }) => severity === 'fatal' && code !== 'K6-format')
}

/**
 * A broker removes a deleted partition, whatever its indexes and checkpoints say. Only what stops the broker before that counts, and
 * damaged batches, which may show a failing disk.
 */
function ofDeletedPartition(found: UnprovenFinding): UnprovenFinding[] {
  const { code, severity } = found.finding
  if (code === 'N5-unreadable') return [found]
  if (severity !== 'fatal' && !(severity === 'error' && code.startsWith('L'))) return []
  const cure = { hint: 'the partition was deleted, so move its directory out of the log directory' }
  return [{ finding: withCure(found.finding, cure), cure }]
}

/** Several checks may need the same file, and each of them fails if it cannot be read. */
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

/** A partition that was checked, where it was then. */
interface Walked extends PartitionOutcome {
  readonly partition: PartitionPath
}

class VerifyRun {
  readonly #options: VerifyOptions
  readonly #reporter: FindingReporter
  /** The log directories that were named, by node. */
  readonly #nodes: readonly (readonly string[])[]
  readonly #roots: RootFiles[] = []
  readonly #logs: MetadataLogs
  /** Topic id by node and topic, and the directory that has it. */
  readonly #topicIds = new Map<string, { readonly id: string; readonly dir: string }>()
  /** Topic by topic id, and the directory that has it. */
  readonly #topics = new Map<string, { readonly topic: string; readonly dir: string }>()
  readonly #totals = { partitions: 0, segments: 0, bytes: 0, batches: 0, records: 0 }
  /** The log directories around the partitions that are named one by one. */
  readonly #around = memoized((root: string | undefined) => {
    const files = this.#rootOf(root, this.#reporter)
    try {
      // The metadata log is not among the checked partitions, so nothing else reports its failed read.
      if (files !== undefined && files.metadata === undefined)
        loadMetadata(this.#options.fileSystem, files.dir)
    } catch (error) {
      reportUnreadable(this.#reporter, root ?? '', error)
    }
    return files
  })
  /** The same around named `.log` files, which the findings of a log directory do not concern. */
  readonly #aroundFile = memoized((root: string | undefined) =>
    bestEffort(() => this.#rootOf(root, new FindingReporter(() => undefined))),
  )
  /** The metadata logs of a newer Kafka that have been reported. */
  readonly #newerLogs = new Set<string>()
  #doneBytes = 0

  constructor(options: VerifyOptions, nodes: readonly (readonly string[])[]) {
    this.#options = { ...options, onFinding: withoutRepeatedUnreadable(options.onFinding) }
    this.#nodes = nodes
    this.#logs = metadataLogs(options.fileSystem)
    this.#reporter = new FindingReporter(this.#options.onFinding)
  }

  get totals(): VerifyTotals {
    return { ...this.#totals }
  }

  /** @param isOnly there is no verdict if it is deleted meanwhile */
  *target(target: ResolvedPath, isOnly: boolean): Generator<number, void, void> {
    if (target.kind === 'data-root') yield* this.#root(target)
    else if (target.kind === 'partition') yield* this.#partition(target, isOnly)
    else yield* this.#file(target)
  }

  *#root({
    shown: dir,
    dir: absolute,
    partitions,
    node,
  }: DataRootPath): Generator<number, void, void> {
    const resolved = new Map(partitions.map((each) => [each.name, each]))
    const root = new RootFiles(
      this.#options.fileSystem,
      dir,
      this.#reporter,
      this.#nodes[this.#nodeOf(dir)],
      this.#logs,
    )
    this.#roots.push(root)
    const names = root.partitions()
    let macOsFiles = 0
    for (const name of names) {
      const path = join(dir, name)
      let report: PartitionReport | undefined
      try {
        const partition =
          resolved.get(name) ??
          partitionPath(this.#options.fileSystem, join(absolute, name), path, node)
        // A partition that is moved meanwhile is checked with its other log directory.
        report = (yield* unlessDeleted(
          this.#walk({ ...partition, shown: path, root: undefined }, () => root),
        ))?.report
      } catch (error) {
        if (!isFailedRead(error)) throw error
        reportUnreadable(this.#reporter, path, error)
      }
      if (report === undefined) continue
      macOsFiles += report.macOsFiles
      root.check(report)
      if (parsePartitionFolder(name)?.suffix === undefined) this.#count(report)
    }
    if (root.isBrokers) checkClusterFiles(this.#options.fileSystem, root, this.#reporter)
    root.checkNames(new Set(names))
    reportMacOsFiles(this.#reporter, dir, macOsFiles)
    this.#reporter.flush()
  }

  #rootOf(root: string | undefined, reporter: FindingReporter): RootFiles | undefined {
    if (root === undefined) return undefined
    return new RootFiles(this.#options.fileSystem, root, reporter, [], this.#logs)
  }

  /** Whether a newer Kafka wrote the metadata of a partition's node. That is reported once. */
  #noteNewerKafka({ name, shown }: PartitionPath, root: RootFiles | undefined): boolean {
    const isLoneLog = root === undefined && name === METADATA_FOLDER
    const newer = isLoneLog ? this.#logs(join(shown, '..'))?.newer : root?.newerKafka
    if (newer === undefined) return false
    const dir = root?.newerKafka?.dir ?? shown
    if (!this.#newerLogs.has(resolve(dir))) reportNewerKafka(newer, dir, this.#reporter)
    this.#newerLogs.add(resolve(dir))
    return true
  }

  #checkMetadata(
    { name, shown }: PartitionPath,
    root: RootFiles | undefined,
    reporter: FindingReporter,
  ): void {
    if (name !== METADATA_FOLDER) return
    const { fileSystem } = this.#options
    const dir = join(shown, '..')
    const files = root ?? { dir, meta: undefined, metadata: readableMetadata(fileSystem, dir) }
    checkClusterFiles(fileSystem, files, reporter)
  }

  *#partition(named: PartitionPath, isOnly: boolean): Generator<number, void, void> {
    const walk = this.#walk(named, (listed) => this.#around(listed.root))
    const walked = yield* isOnly ? walk : unlessDeleted(walk)
    if (walked === undefined) return
    const { partition, report } = walked
    const { shown } = partition
    const root = this.#around(partition.root)
    this.#count(report)
    reportMacOsFiles(this.#reporter, shown, report.macOsFiles)
    root?.check(report)
    this.#checkMetadata(partition, root, this.#reporter)
    this.#reporter.flush()
  }

  #count({ segments, logBytes, zeroTailBytes, batches, records }: PartitionReport): void {
    this.#totals.partitions++
    this.#totals.segments += segments
    this.#totals.bytes += logBytes - zeroTailBytes
    this.#totals.batches += batches
    this.#totals.records += records
  }

  /** Throws PartitionDeletedError. */
  *#walk(
    named: PartitionPath,
    rootOf: (partition: PartitionPath) => RootFiles | undefined,
  ): Generator<number, Walked, void> {
    const isOfNewerKafka = this.#noteNewerKafka(named, rootOf(named))
    const walked =
      (yield* this.#takeFromAhead(named)) ?? (yield* this.#verify(named, rootOf, isOfNewerKafka))
    const { partition } = walked
    const { fs, shown: dir, name } = partition
    const root = rootOf(partition)
    const isDeleted = root !== undefined && parsePartitionFolder(name)?.suffix === '-delete'
    const findings = isDeleted ? walked.findings.flatMap(ofDeletedPartition) : walked.findings
    const cluster = root && this.#options.layouts?.get(resolve(root.dir))
    const node = root?.layoutFor(walked.report.partition, cluster)
    const needsRepair = findings.some(({ finding }) => isAtLeast(finding.severity, 'warning'))
    const report = needsRepair
      ? { ...walked.report, instead: insteadAfterLoss({ fs, dir, node }, walked.report) }
      : walked.report
    this.#pass(findings, report.instead)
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

  /** Another thread's result for the partition; undefined if it is to be done here. */
  *#takeFromAhead(partition: PartitionPath): Generator<number, Walked | undefined, void> {
    const { ahead } = this.#options
    const outcome =
      ahead && (yield* countedAfter(this.#doneBytes, ahead.partition(partition.shown)))
    return outcome && { ...outcome, partition }
  }

  /** If a running broker changes the partition meanwhile, it is checked as it is then. */
  *#verify(
    named: PartitionPath,
    rootOf: (partition: PartitionPath) => RootFiles | undefined,
    isOfNewerKafka: boolean,
  ): Generator<number, Walked, void> {
    const { deep, load, ahead, watch } = this.#options
    let findings: UnprovenFinding[] = []
    function* once(partition: ListedPartition): Generator<number, Walked, void> {
      const { fs, shown: dir, name } = partition
      const root = rootOf(partition)?.of({ name, logNames: fs.logNames })
      const task = { dir, deep, load, isOfNewerKafka, root }
      findings = []
      const reporter = new FindingReporter((finding, cure) => findings.push({ finding, cure }))
      const report = yield* verifyPartition(fs, task, reporter, ahead, watch?.(dir))
      return { partition, report, findings }
    }
    try {
      return yield* countedAfter(this.#doneBytes, walkOnListing(named, once, faultOf))
    } catch (error) {
      if (!(error instanceof PartitionDeletedError)) this.#pass(findings, {})
      throw error
    }
  }

  /** Passes on all findings of a partition, each with a cure that works there. */
  #pass(findings: readonly UnprovenFinding[], instead: Instead): void {
    for (const { finding, cure } of findings) {
      const other = cure?.by && instead[cure.by]
      this.#options.onFinding(withCure(finding, other), other ?? cure)
    }
  }

  #compareTopicId(dir: string, { topicId, partition }: PartitionReport): void {
    const { topic, suffix } = parsePartitionFolder(partition) ?? {}
    if (topic === undefined || topicId === undefined) return
    // A broker has set it aside because its id is not that of the topic.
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
    // The topic may have been created again since.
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

  /** A copy that lies outside of any log directory meets only the partitions beside it. */
  #mayBeLoadedTogether(...dirs: readonly string[]): boolean {
    const parents = [...new Set(dirs.map((dir) => dirname(resolve(dir))))]
    return parents.length === 1 || parents.every((dir) => isDataRoot(this.#options.fileSystem, dir))
  }

  /** One file: a log by itself, any other against the directory it is in. */
  *#file({ shown, name, partition }: FilePath): Generator<number, void, void> {
    const dir = dirname(shown)
    const { fileSystem, onFinding } = this.#options
    const path = join(dir, name)
    const parsed = parseFileName(name)
    this.#totals.bytes += fileSystem.stat(path)?.size ?? 0
    if (parsed?.kind === 'log' || name.endsWith('.log')) {
      const root = this.#aroundFile(partition.root)
      const baseOffset = parsed?.baseOffset ?? offsetOfFileName(name)
      yield* this.#logFile(path, baseOffset, this.#noteNewerKafka(partition, root))
      return
    }
    const reporter = new FindingReporter((finding, cure) => {
      if (resolve(finding.file) === resolve(path)) onFinding(finding, cure)
    })
    if (ROOT_FILE_NAMES.includes(name)) {
      new RootFiles(fileSystem, dir, reporter)
      return
    }
    if (name === BOOTSTRAP_NAME) {
      checkBootstrap(fileSystem, path, reporter)
      return
    }
    const isLoose = partition.origin.looseFile !== undefined
    const isLone = isLoose || partition.name !== METADATA_FOLDER
    if (parsed?.kind === 'kraft-snapshot' && parsed.suffix === '' && isLone) {
      checkLoneSnapshot(fileSystem, path, reporter)
      return
    }
    if (isLoose && !partition.hasLog) {
      throw new NotAPartitionError(`${path} can only be checked together with its log`, {
        file: path,
        hint: '"kafkats dump" prints it by itself',
      })
    }
    const root = this.#rootOf(partition.root, reporter)
    const isOfQuorum = name === QUORUM_STATE_NAME || parsed?.kind === 'kraft-snapshot'
    if (isOfQuorum) this.#checkMetadata(partition, root, reporter)
    if (name === QUORUM_STATE_NAME && partition.name === METADATA_FOLDER) return
    if (parsed === undefined) {
      throw new NotAPartitionError(`${path} is not part of a Kafka log`, {
        file: path,
        hint: 'name a .log, an index, a snapshot or a checkpoint file, or a directory of them',
      })
    }
    const { kind, baseOffset } = parsed
    const isOfSegment = kind === 'offset-index' || kind === 'time-index'
    const walk = verifyPartition(
      fileSystem,
      {
        dir,
        deep: false,
        root: root?.of(partition),
        onlySegment: isOfSegment ? baseOffset : kind === 'partition-metadata' ? -1n : undefined,
      },
      reporter,
    )
    for (let step = walk.next(); step.done !== true; step = walk.next()) yield step.value
  }

  *#logFile(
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

  /** The number of the node that has a log directory. Any other directory counts to the first. */
  #nodeOf(root: string): number {
    const isRoot = (dir: string): boolean => resolve(dir) === resolve(root)
    return Math.max(
      0,
      this.#nodes.findIndex((dirs) => dirs.some(isRoot)),
    )
  }

  /** What several log directories of one broker must have in common, and what not. */
  compareRoots(): void {
    for (const disks of Map.groupBy(this.#roots, ({ dir }) => this.#nodeOf(dir)).values())
      this.#compareDisks(disks)
    this.#reporter.flush()
  }

  #compareDisks(disks: readonly RootFiles[]): void {
    const isOneBroker = compareRoots(disks, this.#reporter)
    // No broker starts on a directory of copied partitions, so those may repeat the partitions of another.
    const groups = Map.groupBy(disks, (root) => (isOneBroker && root.isBrokers ? 'broker' : root))
    for (const roots of groups.values()) {
      // A broker may have moved a partition to a log directory that was checked later.
      const isThere = (dir: string): boolean =>
        roots.length === 1 || this.#options.fileSystem.exists(dir)
      const withoutId = roots.flatMap((root) => root.replicasWithoutId)
      const replicas = [...roots.flatMap((root) => root.replicas), ...withoutId]
      checkTwins(replicas.filter(isThere), this.#reporter, new Set(withoutId))
    }
    const brokers = disks.filter((root) => root.isBrokers)
    for (const roots of isOneBroker ? [brokers] : brokers.map((root) => [root])) {
      const { fileSystem, layouts } = this.#options
      try {
        checkPlacement(fileSystem, roots, this.#logs, this.#reporter, layouts)
      } catch (error) {
        if (!reportDenied(this.#reporter, roots[0]?.dir ?? '', error)) throw error
      }
    }
  }
}
