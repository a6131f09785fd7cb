/**
 * Appends records to several partitions of a log directory, for `append --topic`, `import` and
 * `copy --topic`. `appendToLogDir` creates the missing partitions, and passes the feed a sink
 * (operations/append/sink.ts) that routes each row to the `PartitionAppender` of its partition
 * (operations/append/partition-dir.ts).
 */
import { dirname, join, resolve } from 'node:path'
import { byTopicAndNumber } from '../../kafka/internal-topics/internal-topics.ts'
import { InvalidArgumentError, KafkatsError, LossNotAcceptedError } from '../../base/errors.ts'
import { MAX_NEW_PARTITIONS } from '../../base/partition-limit.ts'
import type { InputRows, InputTable } from '../../records/input-table.ts'
import {
  type AppendTotals,
  diskFileSystem,
  holdsSegments,
  isLogDir,
  isLivePartitionDir,
  isValidTopicName,
  parsePartitionDir,
  PARTITION_LOCK_NAME,
  partitionDirName,
  refuseOtherCase,
  refuseUnfinished,
  LogDirSession,
  SyncError,
  VerifiedLogs,
} from '../../storage/index.ts'
import { partitionNameFor } from '../../sources/locate/destinations/append-destination.ts'
import { DEFAULT_BATCH_BYTES, BatchGrowth } from './batch-growth.ts'
import { isDryRun } from './dry-run.ts'
import {
  PartitionAppender,
  type PartitionAppendOptions,
  leaderOptionsOf,
  withDescriptorPool,
} from './partition-dir.ts'
import { type CheckedLeader, ensureOpensAsLeader } from './open-as-leader.ts'
import type { PartitionChooser } from './partition-chooser.ts'
import type { PartitionerFactory } from './partitioner.ts'
import {
  type FeedOutcome,
  type FeedPreview,
  type PartitionTotals,
  type RecordFeed,
  type RecordSink,
  walkFeed,
  withCreation,
} from './sink.ts'
import { METADATA_DIR_NAME } from '../../kafka/internal-topics/metadata/metadata-log.ts'
import { NodeLayout, nodeLookup } from '../../kafka/internal-topics/placement/node-layout.ts'
import { partitionDirsIn } from '../../kafka/internal-topics/placement/node-log-dirs.ts'

export interface PartitionCount {
  /**
   * The number of partitions that the topic shall have, of which the missing ones are created. The
   * default is the number that it has.
   */
  readonly partitions?: number | undefined
  /**
   * Returns the number of partitions for a topic that has none yet, if `partitions` is not given.
   * Without it, such a topic gets one.
   */
  readonly defaultPartitions?: (() => number | Promise<number>) | undefined
}

/** The way in which an append to a log directory routes its records. */
export type LogDirDestination =
  /** The records go to the partitions of one topic, as the chooser decides. */
  | (PartitionCount & { readonly topic: string; readonly chooser: PartitionChooser })
  /** Each record goes to the partition that it was exported from. */
  | 'as-exported'

export interface LogDirAppendOptions extends PartitionAppendOptions {
  /**
   * The input, if it is a file that can be read twice. For `as-exported`, all partitions that it
   * names are then checked before the first one is changed.
   */
  readonly file?: InputFile | undefined
}

interface InputFile {
  readonly preview: FeedPreview
  readonly sizeInBytes: number
}

/** Checking that one partition opens takes about as long as reading this much input. */
const BYTES_PER_CHECK = 256 * 1024

/**
 * Appends the records of `feed` to several partitions of a log directory, or of any directory of
 * partition directories, as their leader would. An existing partition is opened when it gets its
 * first record. A failure during the append is returned in the outcome, with the totals of the
 * records that stay.
 *
 * Throws InvalidArgumentError for a number of partitions that the topic cannot have.
 */
export async function appendToLogDir(
  path: string,
  destination: LogDirDestination,
  options: LogDirAppendOptions,
  feed: RecordFeed,
): Promise<FeedOutcome<readonly PartitionTotals[]>> {
  const logDir = resolve(path)
  const isExported = destination === 'as-exported'
  const storedNumbers = isExported ? [] : storedPartitions(logDir, destination.topic)
  const knownCount = isExported ? 0 : partitionCount(logDir, destination, storedNumbers)
  // The topic is new and the user has given no number of partitions, so the default decides.
  const isDefaulted = !isExported && knownCount === 0
  const partitions = isDefaulted ? ((await destination.defaultPartitions?.()) ?? 1) : knownCount
  const placing = isExported
    ? undefined
    : destination.chooser.placing({
        isNew: storedNumbers.length === 0,
        sampleKeys: async (search) =>
          (await import('./stored-keys.ts')).sampleStoredKeys(logDir, search),
      })
  const route =
    isExported || placing === undefined
      ? routeAsExported(logDir, options.onNote)
      : routeByPartitioner(destination.topic, partitions, placing.partitioner, options)
  // In a broker's log directory, the partitions share one session, which holds its lock and writes
  // its checkpoints.
  const session = isLogDir(diskFileSystem, logDir)
    ? LogDirSession.prepare(options.fs ?? diskFileSystem, logDir, options)
    : undefined
  const sink = new LogDirSink(logDir, route, options, session)
  try {
    if (!isExported) sink.create(destination.topic, partitions)
    else if (options.file !== undefined) await sink.check(options.file)
    // The guard makes rows wait while the chooser samples the topic's keys or previews the input.
    await feed(placing?.guard(sink) ?? sink)
  } catch (failure) {
    return await sink.end(failure)
  }
  const outcome = await sink.end()
  return isDefaulted && outcome.failure === undefined && !isDryRun(options)
    ? withCreation(outcome, destination.topic, { createdPartitions: partitions }, options.onNote)
    : outcome
}

/**
 * Returns the name of the partition directory for a row, or undefined if the row is left out.
 * @param opened the partitions that are open so far, by name
 */
type RowRouter = (
  table: InputTable,
  row: number,
  opened: ReadonlyMap<string, PartitionAppender>,
) => string | undefined

/**
 * Returns the router for `as-exported`. It leaves out the records of the metadata log, because that
 * log is useless without its cluster's elections and snapshots, and would keep brokers from
 * starting on the directory.
 */
function routeAsExported(logDir: string, onNote: (text: string) => void): RowRouter {
  let isNoted = false
  let lastValidName: string | undefined
  return (table, row) => {
    const from = table.partitionOf(row)
    if (from === METADATA_DIR_NAME) {
      if (!isNoted)
        onNote(`the records of ${METADATA_DIR_NAME} are left out: they describe another cluster`)
      isNoted = true
      return undefined
    }
    // The last valid name is remembered, so that a run of rows from one partition is validated
    // once.
    if (from !== undefined && (from === lastValidName || isLivePartitionDir(from)))
      return (lastValidName = from)
    if (from === undefined) throw unnamedPartition(logDir)
    throw new InvalidArgumentError(`"${from}" is not the name of a partition`, {
      hint: 'give --topic for a log directory, or the directory of one partition',
    })
  }
}

/**
 * Returns the error for records that name no partition. If the directory has no partitions, the
 * user has probably meant a partition directory and misspelt its name.
 */
function unnamedPartition(logDir: string): InvalidArgumentError {
  const names = diskFileSystem.exists(logDir) ? partitionDirsIn(diskFileSystem, logDir) : []
  if (isLogDir(diskFileSystem, logDir) || names.some(isLivePartitionDir)) {
    return new InvalidArgumentError(
      `the records do not say which partition of ${logDir} they came from`,
      { file: logDir, hint: 'give --topic, or the directory of one partition' },
    )
  }
  return new InvalidArgumentError(
    `${logDir} is not named like a partition directory, such as orders-0`,
    { file: logDir, hint: `is ${join(dirname(logDir), partitionNameFor(logDir))} meant?` },
  )
}

/** Returns the router for the partitions of one topic, which asks a partitioner. */
function routeByPartitioner(
  topic: string,
  partitions: number,
  create: PartitionerFactory,
  { batchBytes = DEFAULT_BATCH_BYTES }: PartitionAppendOptions,
): RowRouter {
  const partitioner = create({ topic, partitions, batchBytes })
  const names: string[] = []
  const nameOf = (partition: number): string =>
    (names[partition] ??= partitionDirName(topic, partition))
  return (table, row, opened) =>
    nameOf(
      partitioner.partitionFor(
        table,
        row,
        (each) => opened.get(nameOf(each))?.appender.hasRoomFor(table, row) === true,
      ),
    )
}

/** Returns the numbers of the partitions of a topic that the directory holds. */
function storedPartitions(logDir: string, topic: string): number[] {
  const names = diskFileSystem.exists(logDir) ? partitionDirsIn(diskFileSystem, logDir) : []
  return names
    .map((name) => parsePartitionDir(name))
    .filter((parsed) => parsed?.topic === topic && parsed.suffix === undefined)
    .map((parsed) => parsed?.partition ?? 0)
}

/**
 * Returns the number of partitions of a topic: the one that the user has given, or else the one
 * that the directory shows, or 0 for a new topic.
 * @param numbers the numbers of the topic's partitions in this directory
 */
function partitionCount(
  logDir: string,
  { topic, partitions }: Exclude<LogDirDestination, 'as-exported'>,
  numbers: readonly number[],
): number {
  if (!isValidTopicName(topic)) throw new InvalidArgumentError(`"${topic}" is not a topic name`)
  // The metadata log also counts the partitions on other disks and brokers. Without those, keys
  // would hash to the wrong partitions.
  const countInMetadata =
    new NodeLayout([logDir], { fs: diskFileSystem }).topic(topic)?.partitions.size ?? 0
  const count = Math.max(countInMetadata - 1, ...numbers) + 1
  // A directory name such as log-20260104 looks like the last of millions of partitions.
  if (count - Math.max(countInMetadata, numbers.length) > MAX_NEW_PARTITIONS) {
    const last = partitionDirName(topic, count - 1)
    throw new InvalidArgumentError(
      `${topic} would need more than ${MAX_NEW_PARTITIONS} new partitions, because ${logDir} has ${last}`,
      { file: logDir, hint: 'name the directory of one partition, or another topic' },
    )
  }
  if (partitions === undefined || partitions >= count) return partitions ?? count
  throw new InvalidArgumentError(`${topic} has ${count} partitions, and cannot have fewer`, {
    file: logDir,
  })
}

/**
 * Routes each row to the appender of its partition, which it opens on first use. The caller must
 * call `end`, which closes all of them.
 */
class LogDirSink implements RecordSink {
  readonly #logDir: string
  readonly #route: RowRouter
  readonly #options: PartitionAppendOptions
  readonly #session: LogDirSession | undefined
  readonly #nodes = nodeLookup(diskFileSystem)
  readonly #partitions = new Map<string, PartitionAppender>()
  readonly #checked = new Map<string, CheckedLeader>()

  constructor(
    logDir: string,
    route: RowRouter,
    options: PartitionAppendOptions,
    session: LogDirSession | undefined,
  ) {
    this.#logDir = logDir
    this.#route = route
    this.#options = {
      ...withDescriptorPool(options),
      verifiedLogs: new VerifiedLogs(),
      growth: new BatchGrowth(options),
    }
    this.#session = session
  }

  /**
   * Creates the missing partitions of a topic, because their number decides where keys go. Any
   * partition may get a record, so all are checked first, and one that would be refused is found
   * before the first write.
   */
  create(topic: string, partitions: number): void {
    const names = Array.from({ length: partitions }, (_, n) => partitionDirName(topic, n))
    // A single partition needs no check by `#check`, because no other one can be changed before its
    // own opening refuses it.
    if (partitions === 1) this.#writableDirOf(partitionDirName(topic, 0))
    // An accepted loss applies to the whole topic, so the partitions that have one are opened here,
    // whether or not they get records.
    const partitionsWithLoss = new Set(
      names.filter((name) => partitions > 1 && this.#check(name) === 'loses'),
    )
    const missing = names.filter((name) => !diskFileSystem.exists(join(this.#logDir, name)))
    // The journal learns of all new partitions at once, under the lock of the log directory.
    if (missing.length > 1 && this.#options.journal !== undefined) {
      this.#session?.lock()
      this.#options.journal.willCreate(missing.map((name) => join(this.#logDir, name)))
    }
    const partitionsToOpen = partitionsWithLoss.union(new Set(missing))
    for (const name of names)
      if (partitionsToOpen.has(name) || isHalfMade(join(this.#logDir, name))) this.#open(name)
  }

  /**
   * Throws the error with which one of the partitions that the rows name would be refused. If
   * checking all partitions of the directory is cheaper than reading the input, that is tried
   * first, since the names do not matter if all of them open.
   */
  async check({ preview, sizeInBytes }: InputFile): Promise<void> {
    const [fs, logDir] = [diskFileSystem, this.#logDir]
    const present = fs.exists(logDir) ? partitionDirsIn(fs, logDir).filter(isLivePartitionDir) : []
    const opens = (name: string): boolean => {
      try {
        return name === METADATA_DIR_NAME || this.#check(name) !== undefined
      } catch (error) {
        if (error instanceof KafkatsError) return false
        throw error
      }
    }
    if (present.length * BYTES_PER_CHECK <= sizeInBytes && present.every(opens)) return
    const named = new Set<string | undefined>()
    try {
      await walkFeed(await preview(), ({ table, start, end }) => {
        for (let row = start; row < end; row++) named.add(table.partitionOf(row))
      })
    } catch (error) {
      // An invalid row only ends this reading. The append reaches the same row later, and reports
      // it.
      if (!(error instanceof KafkatsError)) throw error
    }
    for (const name of named)
      if (name !== undefined && name !== METADATA_DIR_NAME && isLivePartitionDir(name))
        this.#check(name)
  }

  /**
   * Throws the error with which opening a partition would be refused, and changes nothing. Returns
   * `loses` if it opens only because the user has accepted a loss.
   */
  #check(name: string): 'opens' | 'loses' {
    const dir = this.#writableDirOf(name)
    const opening = { ...leaderOptionsOf(this.#options, this.#session), acceptLoss: false }
    try {
      const checked = ensureOpensAsLeader(dir, opening, this.#nodes)
      // With `acceptLoss` the log is opened with other options than it was checked with, so the
      // check cannot be reused.
      if (this.#options.acceptLoss !== true) this.#checked.set(name, checked)
      return 'opens'
    } catch (error) {
      if (error instanceof LossNotAcceptedError && this.#options.acceptLoss === true) return 'loses'
      throw error
    }
  }

  /**
   * Returns the path of a partition's directory. Throws if the name differs from an existing one
   * only in case, or if the directory has an unfinished append.
   */
  #writableDirOf(name: string): string {
    const dir = join(this.#logDir, name)
    refuseOtherCase(dir)
    refuseUnfinished(diskFileSystem, dir)
    return dir
  }

  #open(name: string): PartitionAppender {
    const isFirst = this.#partitions.size === 0
    const dir = this.#writableDirOf(name)
    const { onCreated } = this.#options
    const isNew = onCreated !== undefined && !diskFileSystem.exists(dir)
    const opened = PartitionAppender.open(
      dir,
      { ...this.#options, checked: this.#checked.get(name) },
      this.#session,
      isFirst,
      this.#nodes,
    )
    this.#partitions.set(name, opened)
    if (isNew) onCreated(dir)
    return opened
  }

  get hasPending(): boolean {
    return [...this.#partitions.values()].some(({ appender }) => appender.hasPending)
  }

  add({ table, start, end }: InputRows): void {
    for (let row = start; row < end; row++) {
      const name = this.#route(table, row, this.#partitions)
      if (name === undefined) continue
      const opened = this.#partitions.get(name) ?? this.#open(name)
      opened.appender.add({ table, start: row, end: row + 1 })
    }
  }

  appendReady(): undefined {
    for (const { appender } of this.#partitions.values()) appender.appendReady()
    return undefined
  }

  flush(): undefined {
    for (const { appender } of this.#partitions.values()) appender.flush()
    return undefined
  }

  /**
   * Closes all partitions, even if some of them fail, and releases the log directory. Returns the
   * totals of each partition that has kept records, and the first failure.
   */
  async end(failure?: unknown): Promise<FeedOutcome<readonly PartitionTotals[]>> {
    for (const { log } of this.#partitions.values()) await log.syncing
    let problem = failure
    const ended: (readonly [string, PartitionAppender, AppendTotals])[] = []
    const inOpeningOrder = [...this.#partitions]
    const sorted = inOpeningOrder.toSorted(([a], [b]) => byPartition(a, b))
    const close = (): void => {
      // After a failure, close in the reverse order of opening. The partition that was opened first
      // may have created the parent directories of all of them, and must come last to remove those.
      for (const [partition, opened] of failure === undefined
        ? sorted
        : inOpeningOrder.toReversed()) {
        const outcome = opened.end(failure)
        problem ??= outcome.failure
        ended.push([partition, opened, outcome.totals])
      }
    }
    const session = this.#session
    const steps = session ? [() => session.checkpointOnce(close), () => session.end()] : [close]
    for (const step of steps) {
      try {
        step()
      } catch (error) {
        problem ??= error
      }
    }
    const totals = ended.flatMap(([partition, opened, all]): PartitionTotals[] => {
      // After a failed sync, the records that the user will send again are removed. That opens each
      // log anew, so it must follow the release of all locks.
      const left = problem instanceof SyncError ? opened.cutUnacknowledged(all) : all
      const { firstOffset, lastOffset, records, batches, bytes } = left
      if (firstOffset === null || lastOffset === null) return []
      return [{ partition, firstOffset, lastOffset, records, batches, bytes }]
    })
    totals.sort((a, b) => byPartition(a.partition, b.partition))
    return problem === undefined ? { totals } : { totals, failure: problem }
  }
}

/**
 * Returns whether a failed run may have left the partition unfinished: still locked, or without its
 * first segment.
 */
function isHalfMade(dir: string): boolean {
  const fs = diskFileSystem
  return fs.exists(join(dir, PARTITION_LOCK_NAME)) || !holdsSegments(fs, dir)
}

function byPartition(a: string, b: string): number {
  const placeOf = (name: string): { topic: string; partition: number } =>
    parsePartitionDir(name) ?? { topic: name, partition: 0 }
  return byTopicAndNumber(placeOf(a), placeOf(b))
}
