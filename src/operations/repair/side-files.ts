import { basename, dirname, join } from 'node:path'
import { parseUuid, ZERO_UUID } from '../../bytes/uuid.ts'
import { METADATA_TOPIC, METADATA_TOPIC_ID } from '../../internal-topics/metadata/log.ts'
import { CorruptCheckpointError, InvalidArgumentError } from '../../errors.ts'
import {
  corruptionOf,
  dataRootOf,
  diskFileSystem,
  type FileSystem,
  checkpointedName,
  isCheckpointedFolder,
  isLivePartitionFolder,
  LEADER_EPOCH_CHECKPOINT_NAME,
  LeaderEpochs,
  LOG_SUFFIX,
  offsetOfFileName,
  parsePartitionFolder,
  PARTITION_METADATA_NAME,
  readOffsetCheckpoint,
  readPartitionMetadata,
  RECOVERY_POINT_CHECKPOINT_NAME,
  ROOT_CHECKPOINTS,
  writeOffsetCheckpoint,
  writePartitionMetadata,
} from '../../storage/index.ts'
import { shownPath, type RepairFinding, type RepairTarget } from './result.ts'
import { shellQuoted } from '../../text/shell-quoted.ts'

/** Topic ids from elsewhere, such as the metadata log of the log directory. */
export type TopicIdSource = (root: string | undefined, topic: string) => string | undefined

/** Where the topic id comes from that a damaged `partition.metadata` no longer names. */
export interface TopicIds {
  /** The first source. */
  readonly topicIdOf?: TopicIdSource | undefined
  /** Named by the user, for a topic whose id nothing else names. */
  readonly topicId?: string | undefined
}

/**
 * What to do about a `partition.metadata` that cannot be read if nothing in the log directory names the topic's id.
 *
 * @param shown the partition directory as the user named it
 */
export function noTopicIdHint(shown: string): string {
  return `"kafkats reindex ${shellQuoted(shown)} --topic-id ID" rebuilds it; "kafka-topics.sh --describe" shows the id, and if no cluster has the topic, remove the file`
}

const MAX_CHECKPOINT_BYTES = 64 * 1024 * 1024

/** The files beside the logs that were rebuilt, by path, and why. */
export type RebuiltSideFiles = Map<string, RepairFinding>

/**
 * Rebuilds, in `overlay`, the checkpoints of the log directory that cannot be read. A line that is whole, and names a partition
 * that exists and an offset that it can have, is kept. Recovery points are the exception: they become the log start, so that
 * every batch is checked again. What has no line is 0 for a broker, which finds out itself.
 */
export function rebuildRootCheckpoints(
  target: RepairTarget,
  overlay: FileSystem,
  rebuilt: RebuiltSideFiles,
): void {
  const root = dataRootOf(overlay, target.dir)
  if (root === undefined) return
  for (const name of ROOT_CHECKPOINTS) {
    const path = join(root, name)
    const reason = corruptionOf(overlay, path, readOffsetCheckpoint)
    if (reason === undefined) continue
    const starts = firstOffsets(overlay, root)
    const lines =
      name === RECOVERY_POINT_CHECKPOINT_NAME ? starts : wholeLines(overlay, path, starts)
    writeOffsetCheckpoint(overlay, path, lines)
    const kept = `${lines.size} of ${starts.size} partitions have an entry`
    rebuilt.set(path, {
      file: shownPath(target, path),
      message: `it cannot be read (${reason}), so it is rebuilt: ${kept}`,
    })
  }
}

/** Whether `reindex` rebuilds a file of this name if it cannot be read. */
export function isRebuiltSideFile(name: string | undefined): boolean {
  return [LEADER_EPOCH_CHECKPOINT_NAME, PARTITION_METADATA_NAME, ...ROOT_CHECKPOINTS].some(
    (each) => each === name,
  )
}

/** Whether the topic id of a partition has to be found elsewhere. */
export function needsTopicId({ dir }: RepairTarget, fs: FileSystem = diskFileSystem): boolean {
  return topicIdProblem(fs, dir) !== undefined
}

/** What is wrong with the `partition.metadata` of a directory. A copy outside of a log directory may do without the file. */
function topicIdProblem(fs: FileSystem, dir: string): string | undefined {
  const path = join(dir, PARTITION_METADATA_NAME)
  if (fs.exists(path)) {
    const reason = corruptionOf(fs, path, readPartitionMetadata)
    return reason === undefined ? undefined : `it cannot be read (${reason})`
  }
  const isNeeded = isLivePartitionFolder(basename(dir)) && dataRootOf(fs, dir) !== undefined
  return isNeeded ? 'it is missing' : undefined
}

/**
 * Rebuilds, in `overlay`, a `partition.metadata` that is missing or cannot be read: with the id that is known, else the one
 * that was given. A file without either is left as it is, and its damage is returned.
 */
export function rebuildPartitionMetadata(
  target: RepairTarget,
  overlay: FileSystem,
  rebuilt: RebuiltSideFiles,
  { topicIdOf, topicId: given }: TopicIds = {},
): CorruptCheckpointError | undefined {
  const path = join(target.dir, PARTITION_METADATA_NAME)
  const problem = topicIdProblem(overlay, target.dir)
  if (problem === undefined) return undefined
  const topicId = knownTopicId(overlay, target.dir, topicIdOf) ?? given
  if (topicId === undefined) {
    const reason = corruptionOf(overlay, path, readPartitionMetadata)
    return reason === undefined ? undefined : new CorruptCheckpointError(reason, { file: path })
  }
  writePartitionMetadata(overlay, path, { version: 0, topicId })
  rebuilt.set(path, {
    file: shownPath(target, path),
    message: `${problem}, so it is rebuilt with topic id ${topicId}`,
  })
  return undefined
}

/**
 * Decides between the `leader-epoch-checkpoint` of the disk and the one that recovery has built in `overlay` from the batches.
 * A readable one with entries stays: it may know epochs whose batches compaction or retention has removed.
 */
export function rebuildEpochs(
  target: RepairTarget,
  disk: FileSystem,
  overlay: FileSystem,
  rebuilt: RebuiltSideFiles,
): void {
  const path = join(target.dir, LEADER_EPOCH_CHECKPOINT_NAME)
  const reason = corruptionOf(disk, path, (fs, each) => LeaderEpochs.read(fs, each))
  const isThere = disk.exists(path)
  const fromBatches = overlay.exists(path) ? LeaderEpochs.read(overlay, path).entries.length : 0
  const entries = reason === undefined && isThere ? LeaderEpochs.read(disk, path).entries.length : 0
  if (reason === undefined && (entries > 0 || fromBatches === 0)) return
  const epochs = `${fromBatches} ${fromBatches === 1 ? 'epoch' : 'epochs'} from the batches`
  const why =
    reason !== undefined
      ? `it cannot be read (${reason})`
      : isThere
        ? 'it has no entries'
        : 'it is missing'
  rebuilt.set(path, {
    file: shownPath(target, path),
    message: `${why}, so it is rebuilt: ${epochs}`,
  })
}

/** The base offset of the first segment of each partition that checkpoints list, by the name of its directory. */
function firstOffsets(fs: FileSystem, root: string): Map<string, bigint> {
  const offsets = new Map<string, bigint>()
  for (const name of fs.list(root)) {
    if (!isCheckpointedFolder(name)) continue
    const dir = join(root, name)
    if (fs.stat(dir)?.isFile !== false) continue
    const bases = fs
      .list(dir)
      .filter((file) => file.endsWith(LOG_SUFFIX))
      .flatMap((file) => offsetOfFileName(file) ?? [])
    if (bases.length > 0)
      offsets.set(
        checkpointedName(name),
        bases.reduce((min, base) => (base < min ? base : min)),
      )
  }
  return offsets
}

/** The lines of a damaged checkpoint that are whole and can be right, by the name of the partition's directory. */
function wholeLines(
  fs: FileSystem,
  path: string,
  starts: ReadonlyMap<string, bigint>,
): Map<string, bigint> {
  const kept = new Map<string, bigint>()
  const lines = fs.readFile(path, MAX_CHECKPOINT_BYTES).toString('latin1').split('\n')
  // What follows the last line end may be half a number.
  for (const line of lines.slice(2, -1)) {
    const [, topic = '', partition = '', digits = ''] =
      /^(\S+) (\d{1,10}) (\d{1,19})$/.exec(line) ?? []
    const name = `${topic}-${partition}`
    const start = starts.get(name)
    if (start !== undefined && BigInt(digits) >= start) kept.set(name, BigInt(digits))
  }
  return kept
}

/** The id of a partition's topic by `topicIdOf`, or that of another partition of it in the same log directory. */
function knownTopicId(
  fs: FileSystem,
  dir: string,
  topicIdOf: TopicIdSource = () => undefined,
): string | undefined {
  const topic = parsePartitionFolder(basename(dir))?.topic
  if (topic === undefined) return undefined
  return topicIdOf(dataRootOf(fs, dir), topic) ?? siblingTopicId(fs, dir, topic)
}

/**
 * Refuses a topic id that was given if it is not that of the one topic which lacks its own.
 * @throws InvalidArgumentError
 */
export function ensureTopicId(
  targets: readonly RepairTarget[],
  { topicIdOf, topicId }: TopicIds,
  fs: FileSystem = diskFileSystem,
): void {
  if (topicId === undefined) return
  const refuse = (problem: string, hint: string): never => {
    throw new InvalidArgumentError(`--topic-id ${topicId}: ${problem}`, { hint })
  }
  const source = '"kafka-topics.sh --describe" shows the ids of topics'
  if (parseUuid(topicId) === undefined) {
    refuse('it is not a topic id, which has 22 letters, digits, "-" and "_"', source)
  }
  if (topicId === ZERO_UUID) refuse('that value is reserved for topics without an id', source)
  const lacking = new Map<
    string | undefined,
    RepairTarget & { readonly known?: string | undefined }
  >()
  for (const target of targets.filter((each) => needsTopicId(each, fs))) {
    const topic = parsePartitionFolder(basename(target.dir))?.topic
    lacking.set(topic, { ...target, known: knownTopicId(fs, target.dir, topicIdOf) })
  }
  const unknown = [...lacking].filter(([, { known }]) => known === undefined)
  const [[topic, target] = []] = unknown
  if (target === undefined) {
    const [[other, { shown = '', known } = {}] = []] = lacking
    const isRight = [...lacking.values()].some((each) => each.known === topicId)
    if (other === undefined || isRight) return
    refuse(`topic ${other} has the id ${known}`, `"kafkats reindex ${shellQuoted(shown)}" finds it`)
  } else if (unknown.length > 1) {
    const topics = unknown.map(([name]) => name).join(', ')
    refuse(
      `an id belongs to one topic, but several lack theirs: ${topics}`,
      noTopicIdHint(target.shown),
    )
  } else {
    const beside = topicIdsBeside(fs, target.dir, (each) => each !== topic)
    const known = [{ topic: METADATA_TOPIC, id: METADATA_TOPIC_ID }, ...beside]
    const other = known.find(({ id }) => id === topicId)
    if (other !== undefined) refuse(`topic ${other.topic} has it`, noTopicIdHint(target.shown))
  }
}

/** Whether something in the log directory may name the topic id of a partition, without a look into the metadata log. */
export function mayFindTopicId(fs: FileSystem, dir: string): boolean {
  const topic = parsePartitionFolder(basename(dir))?.topic
  if (topic === undefined) return false
  // Of the live partitions only that of the metadata log is in no checkpoint.
  const hasMetadataLog = fs
    .list(dirname(dir))
    .some((name) => isLivePartitionFolder(name) && !isCheckpointedFolder(name))
  return hasMetadataLog || siblingTopicId(fs, dir, topic) !== undefined
}

/** The one topic id that the other partitions of a topic in the same directory have. */
function siblingTopicId(fs: FileSystem, dir: string, topic: string): string | undefined {
  const ids = new Set(topicIdsBeside(fs, dir, (other) => other === topic).map(({ id }) => id))
  const [id] = ids
  return ids.size === 1 ? id : undefined
}

/** The topic ids that can be read of the other partitions in the same directory. */
function topicIdsBeside(
  fs: FileSystem,
  dir: string,
  concerns: (topic: string) => boolean,
): readonly { readonly topic: string; readonly id: string }[] {
  const parent = dirname(dir)
  return fs.list(parent).flatMap((name) => {
    const topic = parsePartitionFolder(name)?.topic
    if (topic === undefined || !concerns(topic)) return []
    if (!isLivePartitionFolder(name) || name === basename(dir)) return []
    const path = join(parent, name, PARTITION_METADATA_NAME)
    if (!fs.exists(path) || corruptionOf(fs, path, readPartitionMetadata) !== undefined) return []
    return [{ topic, id: readPartitionMetadata(fs, path).topicId }]
  })
}
