import { dirname, join, resolve } from 'node:path'
import { byTopicAndNumber } from '../../internal-topics/internal-topics.ts'
import { InvalidArgumentError, KafkatsError, LossNotAcceptedError } from '../../base/errors.ts'
import { MAX_NEW_PARTITIONS } from '../../base/partition-limit.ts'
import type { InputRows, InputTable } from '../../records/input-table.ts'
import {
  type AppendTotals,
  diskFileSystem,
  holdsSegments,
  isDataRoot,
  isLivePartitionFolder,
  isValidTopicName,
  parsePartitionFolder,
  PARTITION_LOCK_NAME,
  partitionFolderName,
  refuseOtherCase,
  refuseUnfinished,
  RootSession,
  SyncError,
  VerifiedLogs,
} from '../../storage/index.ts'
import { partitionNameFor } from '../../sources/locate/destination.ts'
import { DEFAULT_BATCH_BYTES, FolderGrowth } from './batch-growth.ts'
import { isDryRun } from './dry-run.ts'
import { FolderAppender, type FolderAppendOptions, leaderOptionsOf, pooled } from './folder.ts'
import { type CheckedLeader, ensureOpensAsLeader } from './leader.ts'
import type { PartitionChooser } from './partition-chooser.ts'
import type { PartitionerFactory } from './partitioner.ts'
import {
  type AppendOutcome,
  type FeedPreview,
  type PartitionTotals,
  type RecordFeed,
  type RecordSink,
  walkFeed,
  withCreation,
} from './sink.ts'
import { METADATA_FOLDER } from '../../internal-topics/metadata/log.ts'
import { NodeLayout, nodeLookup } from '../../internal-topics/placement/node-layout.ts'
import { partitionFoldersIn } from '../../internal-topics/placement/directories.ts'

export interface PartitionCount {
  /** How many the topic has; those that are missing are created. By default those that are there. */
  readonly partitions?: number | undefined
  /** Is asked for a topic that has no partition yet, which otherwise gets one. */
  readonly defaultPartitions?: (() => number | Promise<number>) | undefined
}

/** Where the records of an append to a log directory go. */
export type RootDestination =
  /** To the partitions of a topic, as the chooser decides. */
  | (PartitionCount & { readonly topic: string; readonly chooser: PartitionChooser })
  /** Each to the partition that it was exported from. */
  | 'as-exported'

export interface RootAppendOptions extends FolderAppendOptions {
  /** Set if the input can be read twice. All its partitions are then checked before the first one changes. */
  readonly file?: InputFile | undefined
}

interface InputFile {
  readonly preview: FeedPreview
  readonly sizeInBytes: number
}

/** Checking a partition takes about as long as reading so much input. */
const BYTES_PER_CHECK = 256 * 1024

/**
 * Appends to several partitions of a log directory, or of any directory, as their leader. A partition is opened for its first record.
 *
 * Throws InvalidArgumentError for a number of partitions that the topic cannot have.
 */
export async function appendToRoot(
  path: string,
  destination: RootDestination,
  options: RootAppendOptions,
  feed: RecordFeed,
): Promise<AppendOutcome<readonly PartitionTotals[]>> {
  const root = resolve(path)
  const isExported = destination === 'as-exported'
  const stored = isExported ? [] : storedPartitions(root, destination.topic)
  const known = isExported ? 0 : partitionCount(root, destination, stored)
  const isDefaulted = !isExported && known === 0
  const partitions = isDefaulted ? ((await destination.defaultPartitions?.()) ?? 1) : known
  const placing = isExported
    ? undefined
    : destination.chooser.placing({
        isNew: stored.length === 0,
        sampleKeys: async (search) =>
          (await import('./stored-keys.ts')).sampleStoredKeys(root, search),
      })
  const folderOf =
    isExported || placing === undefined
      ? exportedName(root, options.onNote)
      : chosenName(destination.topic, partitions, placing.partitioner, options)
  const session = isDataRoot(diskFileSystem, root)
    ? RootSession.prepare(options.fs ?? diskFileSystem, root, options)
    : undefined
  const sink = new RootSink(root, folderOf, options, session)
  try {
    if (!isExported) sink.create(destination.topic, partitions)
    else if (options.file !== undefined) await sink.check(options.file)
    await feed(placing?.guard(sink) ?? sink)
  } catch (failure) {
    return await sink.end(failure)
  }
  const outcome = await sink.end()
  return isDefaulted && outcome.failure === undefined && !isDryRun(options)
    ? withCreation(outcome, destination.topic, { createdPartitions: partitions }, options.onNote)
    : outcome
}

/** The directory of a record, undefined for one that is left out. */
type FolderOf = (
  table: InputTable,
  row: number,
  opened: ReadonlyMap<string, FolderAppender>,
) => string | undefined

/** The log of a cluster is nothing without its elections and snapshots, and would keep brokers from the directory. */
function exportedName(root: string, onNote: (text: string) => void): FolderOf {
  let isNoted = false
  let checked: string | undefined
  return (table, row) => {
    const from = table.partitionOf(row)
    if (from === METADATA_FOLDER) {
      if (!isNoted)
        onNote(`the records of ${METADATA_FOLDER} are left out: they describe another cluster`)
      isNoted = true
      return undefined
    }
    if (from !== undefined && (from === checked || isLivePartitionFolder(from)))
      return (checked = from)
    if (from === undefined) throw unnamedPartition(root)
    throw new InvalidArgumentError(`"${from}" is not the name of a partition`, {
      hint: 'give --topic for a log directory, or the directory of one partition',
    })
  }
}

/** The error for records that do not tell where they go. A directory without partitions is probably a partition's, misspelt. */
function unnamedPartition(root: string): InvalidArgumentError {
  const names = diskFileSystem.exists(root) ? partitionFoldersIn(diskFileSystem, root) : []
  if (isDataRoot(diskFileSystem, root) || names.some(isLivePartitionFolder)) {
    return new InvalidArgumentError(
      `the records do not say which partition of ${root} they came from`,
      { file: root, hint: 'give --topic, or the directory of one partition' },
    )
  }
  return new InvalidArgumentError(
    `${root} is not named like a partition directory, such as orders-0`,
    { file: root, hint: `is ${join(dirname(root), partitionNameFor(root))} meant?` },
  )
}

function chosenName(
  topic: string,
  partitions: number,
  create: PartitionerFactory,
  { batchBytes = DEFAULT_BATCH_BYTES }: FolderAppendOptions,
): FolderOf {
  const partitioner = create({ topic, partitions, batchBytes })
  const names: string[] = []
  const nameOf = (partition: number): string =>
    (names[partition] ??= partitionFolderName(topic, partition))
  return (table, row, opened) =>
    nameOf(
      partitioner.partitionFor(
        table,
        row,
        (each) => opened.get(nameOf(each))?.appender.hasRoomFor(table, row) === true,
      ),
    )
}

/** The numbers of the partitions of a topic that a directory has. */
function storedPartitions(root: string, topic: string): number[] {
  const names = diskFileSystem.exists(root) ? partitionFoldersIn(diskFileSystem, root) : []
  return names
    .map((name) => parsePartitionFolder(name))
    .filter((folder) => folder?.topic === topic && folder.suffix === undefined)
    .map((folder) => folder?.partition ?? 0)
}

/** The number of partitions that the user or the directory gives a topic, and 0 if neither does. */
function partitionCount(
  root: string,
  { topic, partitions }: Exclude<RootDestination, 'as-exported'>,
  numbers: readonly number[],
): number {
  if (!isValidTopicName(topic)) throw new InvalidArgumentError(`"${topic}" is not a topic name`)
  // Keys go to other partitions if those on other disks and brokers are not counted.
  const known = new NodeLayout([root], { fs: diskFileSystem }).topic(topic)?.partitions.size ?? 0
  const count = Math.max(known - 1, ...numbers) + 1
  // A directory such as log-20260104 looks like the last of millions of partitions.
  if (count - Math.max(known, numbers.length) > MAX_NEW_PARTITIONS) {
    const last = partitionFolderName(topic, count - 1)
    throw new InvalidArgumentError(
      `${topic} would need more than ${MAX_NEW_PARTITIONS} new partitions, because ${root} has ${last}`,
      { file: root, hint: 'name the directory of one partition, or another topic' },
    )
  }
  if (partitions === undefined || partitions >= count) return partitions ?? count
  throw new InvalidArgumentError(`${topic} has ${count} partitions, and cannot have fewer`, {
    file: root,
  })
}

class RootSink implements RecordSink {
  readonly #root: string
  readonly #folderOf: FolderOf
  readonly #options: FolderAppendOptions
  readonly #session: RootSession | undefined
  readonly #nodes = nodeLookup(diskFileSystem)
  readonly #folders = new Map<string, FolderAppender>()
  readonly #checked = new Map<string, CheckedLeader>()

  constructor(
    root: string,
    folderOf: FolderOf,
    options: FolderAppendOptions,
    session: RootSession | undefined,
  ) {
    this.#root = root
    this.#folderOf = folderOf
    this.#options = {
      ...pooled(options),
      verifiedLogs: new VerifiedLogs(),
      growth: new FolderGrowth(options),
    }
    this.#session = session
  }

  /**
   * Creates the partitions of a topic that are missing: their number decides where keys go. Any
   * partition may get a record, so one that would be refused is found before the first write.
   */
  create(topic: string, partitions: number): void {
    const names = Array.from({ length: partitions }, (_, n) => partitionFolderName(topic, n))
    if (partitions === 1) this.#writable(partitionFolderName(topic, 0))
    // A loss is accepted for the whole topic, whichever partitions get the records.
    const losing = new Set(names.filter((name) => partitions > 1 && this.#check(name) === 'loses'))
    const missing = names.filter((name) => !diskFileSystem.exists(join(this.#root, name)))
    if (missing.length > 1 && this.#options.listed !== undefined) {
      this.#session?.lock()
      this.#options.listed.willCreate(missing.map((name) => join(this.#root, name)))
    }
    const due = losing.union(new Set(missing))
    for (const name of names)
      if (due.has(name) || isHalfMade(join(this.#root, name))) this.#open(name)
  }

  /**
   * Throws what a partition that the rows name would be refused with. If no partition of the directory is refused, the
   * names do not matter, so the cheaper of the two looks comes first.
   */
  async check({ preview, sizeInBytes }: InputFile): Promise<void> {
    const [fs, root] = [diskFileSystem, this.#root]
    const present = fs.exists(root)
      ? partitionFoldersIn(fs, root).filter(isLivePartitionFolder)
      : []
    const opens = (name: string): boolean => {
      try {
        return name === METADATA_FOLDER || this.#check(name) !== undefined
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
      // The append reports that row itself.
      if (!(error instanceof KafkatsError)) throw error
    }
    for (const name of named)
      if (name !== undefined && name !== METADATA_FOLDER && isLivePartitionFolder(name))
        this.#check(name)
  }

  /** Throws what opening a partition would be refused with, and changes nothing. */
  #check(name: string): 'opens' | 'loses' {
    const dir = this.#writable(name)
    const opening = { ...leaderOptionsOf(this.#options, this.#session), acceptLoss: false }
    try {
      const checked = ensureOpensAsLeader(dir, opening, this.#nodes)
      // With consent, a log is opened in another way than it was checked.
      if (this.#options.acceptLoss !== true) this.#checked.set(name, checked)
      return 'opens'
    } catch (error) {
      if (error instanceof LossNotAcceptedError && this.#options.acceptLoss === true) return 'loses'
      throw error
    }
  }

  #writable(name: string): string {
    const dir = join(this.#root, name)
    refuseOtherCase(dir)
    refuseUnfinished(diskFileSystem, dir)
    return dir
  }

  #open(name: string): FolderAppender {
    const isFirst = this.#folders.size === 0
    const dir = this.#writable(name)
    const { onCreated } = this.#options
    const isNew = onCreated !== undefined && !diskFileSystem.exists(dir)
    const folder = FolderAppender.open(
      dir,
      { ...this.#options, checked: this.#checked.get(name) },
      this.#session,
      isFirst,
      this.#nodes,
    )
    this.#folders.set(name, folder)
    if (isNew) onCreated(dir)
    return folder
  }

  get hasPending(): boolean {
    return [...this.#folders.values()].some(({ appender }) => appender.hasPending)
  }

  add({ table, start, end }: InputRows): void {
    for (let row = start; row < end; row++) {
      const name = this.#folderOf(table, row, this.#folders)
      if (name === undefined) continue
      const folder = this.#folders.get(name) ?? this.#open(name)
      folder.appender.add({ table, start: row, end: row + 1 })
    }
  }

  appendReady(): undefined {
    for (const { appender } of this.#folders.values()) appender.appendReady()
    return undefined
  }

  flush(): undefined {
    for (const { appender } of this.#folders.values()) appender.flush()
    return undefined
  }

  /** Closes all partitions, whatever happens to one of them, and ends the session. */
  async end(failure?: unknown): Promise<AppendOutcome<readonly PartitionTotals[]>> {
    for (const { log } of this.#folders.values()) await log.syncing
    let problem = failure
    const ended: (readonly [string, FolderAppender, AppendTotals])[] = []
    const opened = [...this.#folders]
    const sorted = opened.toSorted(([a], [b]) => byPartition(a, b))
    const close = (): void => {
      // After a failure, the partition that was opened first removes the directories that it has created above all of them.
      for (const [partition, folder] of failure === undefined ? sorted : opened.toReversed()) {
        const outcome = folder.end(failure)
        problem ??= outcome.failure
        ended.push([partition, folder, outcome.totals])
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
    const totals = ended.flatMap(([partition, folder, all]): PartitionTotals[] => {
      const left = problem instanceof SyncError ? folder.cutUnacknowledged(all) : all
      const { firstOffset, lastOffset, records, batches, bytes } = left
      if (firstOffset === null || lastOffset === null) return []
      return [{ partition, firstOffset, lastOffset, records, batches, bytes }]
    })
    totals.sort((a, b) => byPartition(a.partition, b.partition))
    return problem === undefined ? { totals } : { totals, failure: problem }
  }
}

/** A run that has failed may have left a partition without its first segment, or without having closed it. */
function isHalfMade(dir: string): boolean {
  const fs = diskFileSystem
  return fs.exists(join(dir, PARTITION_LOCK_NAME)) || !holdsSegments(fs, dir)
}

function byPartition(a: string, b: string): number {
  const placeOf = (name: string): { topic: string; partition: number } =>
    parsePartitionFolder(name) ?? { topic: name, partition: 0 }
  return byTopicAndNumber(placeOf(a), placeOf(b))
}
