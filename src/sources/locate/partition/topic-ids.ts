/**
 * Finds the topic id for a partition whose `partition.metadata` is missing or damaged, so that a
 * repair can write the file again. The id comes from the metadata log, or from another partition of
 * the topic in the same log directory.
 */
import { basename, dirname, join } from 'node:path'
import { memoized } from '../../../base/collections/memoized.ts'
import { CorruptCheckpointError } from '../../../base/errors.ts'
import type { Advice } from '../../../base/hint-parts.ts'
import {
  corruptionOf,
  logDirOf,
  type FileSystem,
  isCheckpointedDir,
  isLivePartitionDir,
  parsePartitionDir,
  PARTITION_METADATA_NAME,
  readPartitionMetadata,
  writePartitionMetadata,
} from '../../../storage/index.ts'
import { advice, kafkats } from '../../../base/text/advice.ts'

/**
 * Looks up a topic's id outside the partition directories, such as in the metadata log of the log
 * directory. Returns undefined if the id is not known.
 */
export type TopicIdSource = (logDir: string | undefined, topic: string) => string | undefined

/**
 * Words the hint for a `partition.metadata` that cannot be read, when nothing in the log directory
 * has the topic's id.
 *
 * @param displayPath the partition directory as the user named it
 */
export function noTopicIdHint(displayPath: string): Advice {
  return advice`${kafkats('reindex', { dirs: [displayPath], flags: ['--topic-id', 'ID'] })} rebuilds it; "kafka-topics.sh --describe" shows the id, and if no cluster has the topic, remove the file`
}

/**
 * Describes what is wrong with the `partition.metadata` of a directory, or returns undefined if
 * nothing is. A copy outside a log directory does not need the file.
 */
export function topicIdProblem(fs: FileSystem, dir: string): string | undefined {
  const path = join(dir, PARTITION_METADATA_NAME)
  if (fs.exists(path)) {
    const reason = corruptionOf(fs, path, readPartitionMetadata)
    return reason === undefined ? undefined : `it cannot be read (${reason})`
  }
  const isNeeded = isLivePartitionDir(basename(dir)) && logDirOf(fs, dir) !== undefined
  return isNeeded ? 'it is missing' : undefined
}

/**
 * Returns the topic id for a partition with a {@link topicIdProblem}: the result of `topicIdOf`, or
 * else the id of the topic's other partitions in the same log directory. Returns undefined if
 * neither has it.
 */
export function knownTopicId(
  fs: FileSystem,
  dir: string,
  topicIdOf: TopicIdSource = () => undefined,
  siblings: Siblings = siblingsOn(fs),
): string | undefined {
  const topic = parsePartitionDir(basename(dir))?.topic
  if (topic === undefined) return undefined
  return topicIdOf(logDirOf(fs, dir), topic) ?? siblings(dirname(dir)).idOf(topic)
}

/**
 * Whether the topic id of a partition may be found in its log directory. The metadata log is not
 * read for this, and is assumed to have the id.
 */
export function mayFindTopicId(siblings: Siblings, dir: string): boolean {
  const topic = parsePartitionDir(basename(dir))?.topic
  if (topic === undefined) return false
  const { hasMetadataLog, idOf } = siblings(dirname(dir))
  return hasMetadataLog || idOf(topic) !== undefined
}

/** Looks up the topic ids that the partition directories inside `parent` have. */
export type Siblings = (parent: string) => {
  readonly hasMetadataLog: boolean
  /**
   * Returns the id in the intact files of a topic's partitions, or undefined if they have none or
   * disagree.
   */
  readonly idOf: (topic: string) => string | undefined
}

/**
 * Creates a {@link Siblings} lookup that lists each directory once, and reads the ids of each topic
 * once.
 */
export function siblingsOn(fs: FileSystem): Siblings {
  return memoized((parent: string) => {
    const names = fs.list(parent).filter(isLivePartitionDir)
    const byTopic = Map.groupBy(names, (name) => parsePartitionDir(name)?.topic)
    return {
      // The metadata log is the only live partition that the checkpoints do not list.
      hasMetadataLog: names.some((name) => !isCheckpointedDir(name)),
      idOf: memoized((topic: string) => {
        const ids = new Set(
          byTopic.get(topic)?.flatMap((name) => intactTopicId(fs, join(parent, name)) ?? []),
        )
        const [id] = ids
        return ids.size === 1 ? id : undefined
      }),
    }
  })
}

function intactTopicId(fs: FileSystem, dir: string): string | undefined {
  const path = join(dir, PARTITION_METADATA_NAME)
  const isIntact = fs.exists(path) && corruptionOf(fs, path, readPartitionMetadata) === undefined
  return isIntact ? readPartitionMetadata(fs, path).topicId : undefined
}

/**
 * Returns the readable topic ids of the other live partitions beside `dir`, for the topics that
 * `concerns` accepts.
 */
export function topicIdsBeside(
  fs: FileSystem,
  dir: string,
  concerns: (topic: string) => boolean,
): readonly { readonly topic: string; readonly id: string }[] {
  const parent = dirname(dir)
  return fs.list(parent).flatMap((name) => {
    const topic = parsePartitionDir(name)?.topic
    if (topic === undefined || !concerns(topic)) return []
    if (!isLivePartitionDir(name) || name === basename(dir)) return []
    const id = intactTopicId(fs, join(parent, name))
    return id === undefined ? [] : [{ topic, id }]
  })
}

/**
 * Writes `partition.metadata` with the given id. Without an id, the file is left as it is, and its
 * damage is returned if it has any.
 */
export function rewriteTopicId(
  fs: FileSystem,
  dir: string,
  topicId: string | undefined,
): CorruptCheckpointError | undefined {
  const path = join(dir, PARTITION_METADATA_NAME)
  if (topicId !== undefined) {
    writePartitionMetadata(fs, path, { version: 0, topicId })
    return undefined
  }
  const reason = corruptionOf(fs, path, readPartitionMetadata)
  return reason === undefined ? undefined : new CorruptCheckpointError(reason, { file: path })
}
