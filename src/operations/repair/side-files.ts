/**
 * Checks and rebuilds the side files that are not plain indexes of the batches: the checkpoints of
 * a log directory, `partition.metadata` and `leader-epoch-checkpoint`. The `reindex` command
 * rebuilds them in an `overlay`, which keeps its changes in memory, and `recover` reports those
 * that a recovery leaves wrong.
 */
import { basename, join } from 'node:path'
import { parseUuid, ZERO_UUID } from '../../base/bytes/uuid.ts'
import { weaklyMemoized } from '../../base/collections/memoized.ts'
import {
  METADATA_TOPIC,
  METADATA_TOPIC_ID,
} from '../../kafka/internal-topics/metadata/metadata-log.ts'
import { type CorruptCheckpointError, InvalidArgumentError } from '../../base/errors.ts'
import {
  corruptionOf,
  logDirOf,
  diskFileSystem,
  type FileSystem,
  checkpointedName,
  findStartInEpochs,
  isBlankCheckpoint,
  isCheckpointedDir,
  LEADER_EPOCH_CHECKPOINT_NAME,
  LeaderEpochs,
  LOG_START_OFFSET_CHECKPOINT_NAME,
  LOG_SUFFIX,
  offsetOfFileName,
  parsePartitionDir,
  PARTITION_METADATA_NAME,
  readLogStarts,
  rereadOffsetCheckpoint,
  RECOVERY_POINT_CHECKPOINT_NAME,
  LOG_DIR_CHECKPOINTS,
  wholeLinesOf,
  writeOffsetCheckpoint,
} from '../../storage/index.ts'
import {
  knownTopicId,
  noTopicIdHint,
  rewriteTopicId,
  type Siblings,
  siblingsOn,
  topicIdProblem,
  topicIdsBeside,
  type TopicIdSource,
} from '../../sources/locate/partition/topic-ids.ts'
import { displayPathOfFile, type RepairFinding, type RepairTarget } from './result.ts'
import type { NodeLayout } from '../../kafka/internal-topics/placement/node-layout.ts'
import { metadataModeOf } from '../../kafka/internal-topics/placement/zookeeper.ts'
import { missingTopicIdHint } from '../../sources/start-checks/remedy.ts'
import { repairCommand } from '../../sources/hints.ts'

/** The sources of the topic id that a damaged `partition.metadata` has lost. */
export interface TopicIdSources {
  /** Looks up the id of a topic, as in the metadata log. It is asked first. */
  readonly topicIdOf?: TopicIdSource | undefined
  /** The id that the user gave with `--topic-id`. It is used only if no other source has one. */
  readonly topicId?: string | undefined
}

/** The side files that were rebuilt, by path, each with a finding that says why. */
export type RebuiltSideFiles = Map<string, RepairFinding>

/**
 * Rebuilds, in `overlay`, the checkpoints of the log directory that cannot be read. A line is kept
 * if it is complete, and names an existing partition and an offset that this partition can have.
 * Recovery points are the exception: they are set to the start of each log, so that every batch is
 * checked again. A broker takes a missing line as 0 and finds the true value itself, except for the
 * log start offset.
 */
export function rebuildLogDirCheckpoints(
  target: RepairTarget,
  overlay: FileSystem,
  rebuilt: RebuiltSideFiles,
): void {
  const logDir = logDirOf(overlay, target.dir)
  if (logDir === undefined) return
  for (const name of LOG_DIR_CHECKPOINTS) {
    const path = join(logDir, name)
    const reason =
      corruptionOf(overlay, path, rereadOffsetCheckpoint) ??
      (name === LOG_START_OFFSET_CHECKPOINT_NAME
        ? lostStartsReason(overlay, path, target)
        : undefined)
    if (reason === undefined) continue
    const starts = firstOffsets(overlay, logDir)
    let lines = starts
    if (name === LOG_START_OFFSET_CHECKPOINT_NAME) lines = readLogStarts(overlay, logDir)
    else if (name !== RECOVERY_POINT_CHECKPOINT_NAME) lines = possibleLines(overlay, path, starts)
    writeOffsetCheckpoint(overlay, path, lines)
    const kept = `${lines.size} of ${starts.size} partitions have an entry`
    rebuilt.set(path, {
      file: displayPathOfFile(target, path),
      message: `it cannot be read (${reason}), so it is rebuilt: ${kept}`,
    })
  }
}

/**
 * Returns the reason why `log-start-offset-checkpoint` must be rebuilt although it can be read, or
 * undefined. A broker takes a missing or empty file for one without entries, and would serve
 * records that the leader epochs show to be deleted.
 */
function lostStartsReason(fs: FileSystem, path: string, { dir }: RepairTarget): string | undefined {
  if (!isBlankCheckpoint(fs, path) || findStartInEpochs(fs, dir) === undefined) return undefined
  return fs.exists(path) ? 'it is empty' : 'it is missing'
}

/**
 * Returns a finding if the log start offset is lost from its checkpoint, and only the leader epochs
 * still show it.
 */
export function lostLogStart(target: RepairTarget, fs: FileSystem): RepairFinding | undefined {
  const logDir = logDirOf(fs, target.dir)
  const path = logDir && join(logDir, LOG_START_OFFSET_CHECKPOINT_NAME)
  const reason = path && lostStartsReason(fs, path, target)
  if (path === undefined || reason === undefined) return undefined
  return {
    file: displayPathOfFile(target, path),
    message: `${reason}, so Kafka would serve deleted records again: "${repairCommand('reindex', target.displayPath)}" rebuilds it`,
  }
}

/**
 * Whether a partition's `partition.metadata` is missing or unreadable, so that its topic id must be
 * found elsewhere.
 */
export function needsTopicId({ dir }: RepairTarget, fs: FileSystem = diskFileSystem): boolean {
  return topicIdProblem(fs, dir) !== undefined
}

/**
 * Rebuilds, in `overlay`, a `partition.metadata` that is missing or cannot be read. It uses the
 * topic id that other files have, or otherwise the one that the user gave. Without either, the file
 * is left as it is, and its damage is returned.
 */
export function rebuildPartitionMetadata(
  target: RepairTarget,
  overlay: FileSystem,
  rebuilt: RebuiltSideFiles,
  { topicIdOf, topicId: given }: TopicIdSources = {},
): CorruptCheckpointError | undefined {
  const path = join(target.dir, PARTITION_METADATA_NAME)
  const problem = topicIdProblem(overlay, target.dir)
  if (problem === undefined) return undefined
  const topicId = knownTopicId(overlay, target.dir, topicIdOf, siblingsOf(target)) ?? given
  const damage = rewriteTopicId(overlay, target.dir, topicId)
  if (topicId === undefined) return damage
  rebuilt.set(path, {
    file: displayPathOfFile(target, path),
    message: `${problem}, so it is rebuilt with topic id ${topicId}`,
  })
  return undefined
}

/**
 * Returns the lookup of topic ids in the other partition directories of the node. A repair never
 * changes a topic's id, so all partitions of a command share one listing.
 */
function siblingsOf({ node }: RepairTarget): Siblings | undefined {
  return node && siblingsInNode(node)
}

const siblingsInNode = weaklyMemoized(({ fs }: NodeLayout) => siblingsOn(fs))

/**
 * Returns a finding if `partition.metadata` is missing in a KRaft log directory. Brokers with
 * ZooKeeper do not need the file.
 */
export function missingTopicId(
  target: RepairTarget,
  fs: FileSystem,
  { topicIdOf = (_, topic) => target.node?.topic(topic)?.topicId }: TopicIdSources = {},
): RepairFinding | undefined {
  const { dir, displayPath, node } = target
  // The metadata log needs no such file, because its topic id is fixed, and formatting does not
  // write it.
  if (fs.exists(join(dir, PARTITION_METADATA_NAME)) || !isCheckpointedDir(basename(dir)))
    return undefined
  const logDir = logDirOf(fs, dir)
  if (logDir === undefined || metadataModeOf(fs, logDir) !== 'kraft') return undefined
  const { hint } = missingTopicIdHint(
    fs,
    displayPath,
    topicIdOf,
    siblingsOf(target),
    node?.metadata.found?.state,
  )
  return {
    file: join(displayPath, PARTITION_METADATA_NAME),
    message: `the file stays missing, so a broker would rename the directory as a stray partition: ${hint}`,
  }
}

/**
 * Decides whether the `leader-epoch-checkpoint` that recovery has built in `overlay` from the
 * batches replaces the one on the disk, and if so adds it to `rebuilt`. A readable file with
 * entries stays, because it may have epochs whose batches compaction or retention has removed.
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
    file: displayPathOfFile(target, path),
    message: `${why}, so it is rebuilt: ${epochs}`,
  })
}

/**
 * Returns the base offset of the first segment of each partition that belongs in the checkpoints,
 * by the name of its directory.
 */
function firstOffsets(fs: FileSystem, logDir: string): Map<string, bigint> {
  const offsets = new Map<string, bigint>()
  for (const name of fs.list(logDir)) {
    if (!isCheckpointedDir(name)) continue
    const dir = join(logDir, name)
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

/**
 * Returns the lines of a damaged checkpoint that are complete and plausible, by the name of the
 * partition's directory.
 */
function possibleLines(
  fs: FileSystem,
  path: string,
  starts: ReadonlyMap<string, bigint>,
): Map<string, bigint> {
  const isPossible = ([name, offset]: readonly [string, bigint]): boolean =>
    offset >= (starts.get(name) ?? offset + 1n)
  return new Map([...wholeLinesOf(fs, path)].filter(isPossible))
}

/**
 * Checks the id that the user gave with `--topic-id`. It is refused if it is malformed, belongs to
 * another topic, contradicts the known id, or if several topics lack theirs.
 * @throws InvalidArgumentError
 */
export function ensureTopicId(
  targets: readonly RepairTarget[],
  { topicIdOf, topicId }: TopicIdSources,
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
  const targetsWithoutIdFile = new Map<
    string | undefined,
    RepairTarget & { readonly known?: string | undefined }
  >()
  const siblings = siblingsOn(fs)
  for (const target of targets.filter((each) => needsTopicId(each, fs))) {
    const topic = parsePartitionDir(basename(target.dir))?.topic
    targetsWithoutIdFile.set(topic, {
      ...target,
      known: knownTopicId(fs, target.dir, topicIdOf, siblings),
    })
  }
  const unknown = [...targetsWithoutIdFile].filter(([, { known }]) => known === undefined)
  const [[topic, target] = []] = unknown
  // No topic's id is unknown, so the flag is not needed. It is refused only if some topic lacks its
  // file and none of them has this id.
  if (target === undefined) {
    const [[other, { displayPath = '', known } = {}] = []] = targetsWithoutIdFile
    const isRight = [...targetsWithoutIdFile.values()].some((each) => each.known === topicId)
    if (other === undefined || isRight) return
    refuse(
      `topic ${other} has the id ${known}`,
      `"${repairCommand('reindex', displayPath)}" finds it`,
    )
  } else if (unknown.length > 1) {
    // Several topics have an unknown id, so it is not clear which one is meant.
    const topics = unknown.map(([name]) => name).join(', ')
    refuse(
      `an id belongs to one topic, but several lack theirs: ${topics}`,
      noTopicIdHint(target.displayPath).hint,
    )
  } else {
    // Exactly one topic has an unknown id. It gets the given one, unless that belongs to another
    // topic.
    const beside = topicIdsBeside(fs, target.dir, (each) => each !== topic)
    const known = [{ topic: METADATA_TOPIC, id: METADATA_TOPIC_ID }, ...beside]
    const other = known.find(({ id }) => id === topicId)
    if (other !== undefined)
      refuse(`topic ${other.topic} has it`, noTopicIdHint(target.displayPath).hint)
  }
}
