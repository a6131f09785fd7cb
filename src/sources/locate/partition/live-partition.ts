/**
 * Reads partitions consistently while a running broker may roll, compact, truncate, move or delete
 * them. Work on a partition sees a single listing of its directory
 * (sources/scan/partition-listing.ts). If the files change under that listing, the work is repeated
 * on a new one, so that the broker's change is not reported as damage.
 */
import { join, resolve } from 'node:path'
import { NotAPartitionError, StorageIoError } from '../../../base/errors.ts'
import { ifIntact, isDataError } from '../../../base/machine-failure.ts'
import { messageOf } from '../../../base/platform/system-errors.ts'
import {
  logDirectoryAt,
  mayBelongToSameNode,
  partitionDirsIn,
} from '../../../kafka/internal-topics/placement/node-log-dirs.ts'
import {
  type FileSystem,
  isDirectory,
  logFileName,
  offsetOfFileName,
  osErrorCode,
  PARTITION_METADATA_NAME,
  refuseUnfinished,
  SegmentsChanged,
  topicIdIn,
} from '../../../storage/index.ts'
import { walkToEndSync } from '../../operation.ts'
import { PartitionListing, unlisted } from '../../scan/partition-listing.ts'
import { storedOffsetsOfPartition } from './log-start.ts'
import {
  type LogDirPath,
  logBytesOf,
  type PartitionPath,
  partitionPath,
  type ResolvedPath,
} from '../resolve-path.ts'

/**
 * The number of consecutive repetitions after which a reader gives up. A broker that invalidates
 * the listing that often is faster than the reader.
 */
const MAX_ATTEMPTS = 20

/** A partition whose files are read through one listing of its directory. */
export interface ListedPartition extends PartitionPath {
  readonly fs: PartitionListing
}

/**
 * Thrown if a broker has deleted the partition since the command began. A command that works
 * through a list of partitions emits a note and leaves the partition out.
 */
export class PartitionDeletedError extends NotAPartitionError {
  override readonly name = 'NotAPartitionError'

  constructor({ displayPath }: Pick<PartitionPath, 'displayPath'>) {
    super(`${displayPath} was deleted while it was read`, { file: displayPath })
  }
}

/**
 * Thrown if a broker has deleted the topic since the command began, and has created another topic
 * with the same name.
 */
export class TopicReplacedError extends StorageIoError {
  override readonly name = 'StorageIoError'
}

/**
 * Tracks a partition that a broker may be changing. It decides when a read has to be repeated, and
 * then lists the directory again, even if the broker has moved it to another log directory.
 */
export class LivePartition {
  #path: PartitionPath
  #listed: ListedPartition | undefined
  #attempts = 0
  /** The fault that the previous attempt found, or undefined if it found none. */
  #previousFault: string | undefined

  /**
   * @param path the partition. If its file system is already a listing, that is used as the first
   * listing.
   */
  constructor(path: PartitionPath) {
    this.#path = path
    if (path.fs instanceof PartitionListing) this.#listed = path as ListedPartition
  }

  /** The location at which the partition was last found. */
  get path(): PartitionPath {
    return this.#path
  }

  /**
   * The current listing, which is created if there is none. Throws PartitionDeletedError, and
   * StorageIoError for a replaced topic or a directory that cannot be listed.
   */
  get listed(): ListedPartition {
    if (this.#listed !== undefined) return this.#listed
    const listed = listedAt(this.#path) ?? listedElsewhere(this.#path)
    if (listed === undefined) throw new PartitionDeletedError(this.#path)
    this.#path = listed
    this.requireSameTopic()
    if (isCreatedAgain(listed)) throw new PartitionDeletedError(listed)
    return (this.#listed = listed)
  }

  /**
   * Throws TopicReplacedError if the path has a topic id and the directory has a different one by
   * this time. If `partition.metadata` is pinned, the old id is still read, and nothing is thrown.
   */
  requireSameTopic(): void {
    const { fs, dir, displayPath, topic, topicId } = this.#path
    const files = this.#listed?.fs.unwatched ?? unlisted(fs)
    if (topicId === undefined || (topicIdIn(files, dir) ?? topicId) === topicId) return
    throw new TopicReplacedError(`the topic ${topic} was deleted and created again meanwhile`, {
      file: displayPath,
      hint: 'run the command again to read the new topic',
    })
  }

  /**
   * Pins files of {@link listed}, which keeps them open and readable after a deletion, until
   * {@link release} or {@link renew}.
   * @returns false if there are not enough file descriptors for all of them
   */
  pin(listed: ListedPartition, names: readonly string[]): boolean {
    const offsets = storedOffsetsOfPartition(listed)
    const hasRoom = listed.fs.pin(this, names)
    if (listed.fs.canPin && !listed.fs.isOutdated) listed.fs.pinnedOffsets = offsets
    return hasRoom
  }

  release(): void {
    this.#listed?.fs.release(this)
  }

  /**
   * Repeats `work` until the listing is still valid after it, and returns that listing. Throws the
   * errors of {@link listed}.
   */
  repeatUntilStable(work: (listed: ListedPartition) => unknown): ListedPartition {
    for (;;) {
      const { listed } = this
      try {
        listed.fs.seeLogs()
        work(listed)
        if (!this.mustRepeat(listed)) break
      } catch (error) {
        if (!this.mustRepeatAfter(listed, error)) throw error
      }
    }
    this.requireSameTopic()
    return this.listed
  }

  /**
   * Turns off the check of the topic id, for a reader that continues in a topic which was deleted
   * and created again.
   */
  acceptAnyTopic(): void {
    this.#path = { ...this.#path, topicId: undefined }
  }

  /** Switches to another replica, which the next use of {@link listed} lists. */
  moveTo(path: PartitionPath): void {
    this.#path = path
    this.renew()
  }

  /**
   * Discards the listing and refreshes the checkpoints, so that the next use of {@link listed}
   * lists the directory again.
   */
  renew(): void {
    const { node, logDir } = this.#path
    this.release()
    this.#listed = undefined
    if (logDir !== undefined) node?.currentViewOf(logDir)
  }

  /**
   * Whether the result of reading through a listing must be discarded. If so, {@link listed} gives
   * a new listing for the next attempt. A fault is accepted as real if nothing has changed, or if
   * it is found twice in a row. Throws StorageIoError if the files keep changing.
   *
   * @param fault a description of the damage that the reader found, or undefined if it found none
   * @param hasChanged checks for a change that could have caused the fault. By default, any change
   * of the directory counts.
   */
  mustRepeat(
    { fs }: ListedPartition,
    fault?: string,
    hasChanged = (): boolean => fs.hasChanged(),
  ): boolean {
    const isInDoubt =
      fault !== undefined && fault !== this.#previousFault && this.#attempts < MAX_ATTEMPTS
    if (!fs.isOutdated && !(isInDoubt && hasChanged())) {
      this.#attempts = 0
      return false
    }
    if (this.#attempts++ === MAX_ATTEMPTS) {
      const { displayPath } = this.#path
      throw new StorageIoError(
        `the segments of ${displayPath} change faster than they can be read`,
        {
          file: displayPath,
          hint: 'try again, or read a copy',
        },
      )
    }
    this.#previousFault = fault
    fs.outdate()
    this.renew()
    return true
  }

  /** Like {@link mustRepeat}, for an error that reading has thrown. */
  mustRepeatAfter(listed: ListedPartition, error: unknown): boolean {
    if (error instanceof SegmentsChanged) {
      this.renew()
      return true
    }
    const isOfFiles = isDataError(error) && !(error instanceof PartitionDeletedError)
    return isOfFiles && this.mustRepeat(listed, messageOf(error))
  }
}

/** Throws PartitionDeletedError if a segment that was named is gone. */
export function requireSegment(
  { fs, displayPath }: ListedPartition,
  segment: bigint | undefined,
): void {
  if (segment === undefined || fs.logNames.includes(logFileName(segment))) return
  if (!fs.logNames.map(offsetOfFileName).includes(segment))
    throw new PartitionDeletedError({ displayPath: join(displayPath, logFileName(segment)) })
}

/**
 * Throws NotAPartitionError if an import or a copy into the partition is unfinished. Such a command may have begun since the paths
 * were resolved, so a reader asks again when it comes to the partition.
 */
export function requireFinished({ fs, dir, displayPath }: ListedPartition): void {
  refuseUnfinished(fs.current, displayPath, dir)
}

/** Describes the damage that a result reports. Returns undefined if it reports none. */
export type FaultOf<T> = (result: T) => string | undefined

/**
 * Runs a walk (sources/operation.ts) on one listing of each partition, and runs it again if a
 * broker has changed any of them meanwhile. The walk must therefore have no side effects. Throws
 * PartitionDeletedError.
 */
export function* walkOnListings<T>(
  partitions: readonly PartitionPath[],
  work: (listed: readonly ListedPartition[]) => Generator<number, T, void>,
  faultOf?: FaultOf<T>,
): Generator<number, T, void> {
  const all = partitions.map((each) => new LivePartition(each))
  for (;;) {
    const attempt = all.map((live) => ({ live, listed: live.listed }))
    let result: T
    try {
      result = yield* work(attempt.map(({ listed }) => listed))
    } catch (error) {
      const repeated = attempt.filter(({ live, listed }) => live.mustRepeatAfter(listed, error))
      if (repeated.length > 0) continue
      throw error
    }
    const fault = faultOf?.(result)
    const repeated = attempt.filter(({ live, listed }) => live.mustRepeat(listed, fault))
    if (repeated.length > 0) continue
    for (const live of all) live.requireSameTopic()
    return result
  }
}

/** {@link walkOnListings} for one partition. */
export function walkOnListing<T>(
  partition: PartitionPath,
  work: (listed: ListedPartition) => Generator<number, T, void>,
  faultOf?: FaultOf<T>,
): Generator<number, T, void> {
  return walkOnListings([partition], (all) => work(...(all as [ListedPartition])), faultOf)
}

/** {@link walkOnListing} for a synchronous function that reports no progress. */
export function onListing<T>(
  partition: PartitionPath,
  work: (listed: ListedPartition) => T,
  faultOf?: FaultOf<T>,
): T {
  function* walk(listed: ListedPartition): Generator<number, T, void> {
    yield 0
    return work(listed)
  }
  return walkToEndSync(walkOnListing(partition, walk, faultOf))
}

/** {@link walkOnListing} for an asynchronous function. */
export async function waitOnListing<T>(
  partition: PartitionPath,
  work: (listed: ListedPartition) => T | Promise<T>,
  faultOf?: FaultOf<T>,
): Promise<T> {
  for (const live = new LivePartition(partition); ;) {
    const { listed } = live
    try {
      const result = await work(listed)
      if (live.mustRepeat(listed, faultOf?.(result))) continue
      live.requireSameTopic()
      return result
    } catch (error) {
      if (!live.mustRepeatAfter(listed, error)) throw error
    }
  }
}

/**
 * Runs a walk and returns its result. If the partition is deleted meanwhile, it emits a note and
 * returns undefined.
 */
export function* unlessDeleted<T>(
  walk: Generator<number, T, void>,
  onNote?: (text: string) => void,
): Generator<number, T | undefined, void> {
  try {
    return yield* walk
  } catch (error) {
    if (!(error instanceof PartitionDeletedError)) throw error
    onNote?.(error.message)
    return undefined
  }
}

/**
 * Calls `resolveAll` again if the partitions of one of several log directories have changed
 * meanwhile. A partition that a broker moves between two of them could otherwise be found in both,
 * or in neither.
 */
export function untilNoneMoves(
  fs: FileSystem,
  resolveAll: () => readonly ResolvedPath[],
): readonly ResolvedPath[] {
  const hasChanged = ({ dir, node }: LogDirPath): boolean =>
    String(ifIntact(() => partitionDirsIn(fs, dir))) !== String(node.partitionDirNamesIn(dir))
  for (let attempt = 1; ; attempt++) {
    const all = resolveAll()
    const logDirs = all.filter((found) => found.kind === 'data-root')
    if (logDirs.length < 2 || attempt === MAX_ATTEMPTS || !logDirs.some(hasChanged)) return all
  }
}

/** Lists a partition at its known location. Returns undefined if the directory is gone. */
function listedAt(partition: PartitionPath): ListedPartition | undefined {
  try {
    const fs = new PartitionListing(partition.fs, partition.dir)
    // A broker empties a directory before it removes it.
    const isEmptied = fs.logNames.length === 0 && partition.logNames.length > 0
    return isEmptied ? undefined : { ...partition, fs }
  } catch (error) {
    if (osErrorCode(error) === 'ENOENT') return undefined
    throw error
  }
}

/**
 * Whether the directory belongs to a new topic of the same name that has no id yet. A broker writes
 * the id of a new topic only after it has created the empty log.
 */
function isCreatedAgain(listed: ListedPartition): boolean {
  const { fs, topicId } = listed
  if (topicId === undefined || fs.names.includes(PARTITION_METADATA_NAME)) return false
  return logBytesOf({ ...listed, fs: fs.current, logNames: fs.logNames }) === 0
}

/**
 * Looks for the partition in the node's other log directories, and returns undefined if none has
 * it. A broker moves a replica between its log directories by copying it and then giving the copy
 * the partition's name.
 */
function listedElsewhere(partition: PartitionPath): ListedPartition | undefined {
  const { name, logDir, node, namedPaths, topicId } = partition
  if (logDir === undefined) return undefined
  const fs = unlisted(partition.fs)
  const own = logDirectoryAt(fs, logDir)
  for (const displayPath of [...namedPaths, ...(node?.nearbyDirectories ?? [])]) {
    const dir = resolve(displayPath, name)
    if (dir === partition.dir || !isDirectory(fs, dir)) continue
    const other = logDirectoryAt(fs, resolve(displayPath))
    if (!areDisksOfOneNode(own, other)) continue
    const moved = partitionPath(fs, dir, join(displayPath, name), undefined, { namedPaths })
    return listedAt({ ...moved, topicId })
  }
  return undefined
}

/**
 * Whether two log directories are different disks of one node, and not copies of the same disk. A
 * copy has the same directory id as its original. Kafka wrote no such id before 3.7.
 */
function areDisksOfOneNode(...[a, b]: Parameters<typeof mayBelongToSameNode>): boolean {
  if (a.meta === undefined || b.meta === undefined || !mayBelongToSameNode(a, b)) return false
  return a.meta.directoryId === undefined || a.meta.directoryId !== b.meta.directoryId
}
