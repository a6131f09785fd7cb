import { basename, dirname, join } from 'node:path'
import { memoized } from '../../base/collections/memoized.ts'
import { CorruptCheckpointError } from '../../base/errors.ts'
import type { Advice } from '../../base/hint-parts.ts'
import {
  corruptionOf,
  dataRootOf,
  type FileSystem,
  isCheckpointedFolder,
  isLivePartitionFolder,
  parsePartitionFolder,
  PARTITION_METADATA_NAME,
  readPartitionMetadata,
  writePartitionMetadata,
} from '../../storage/index.ts'
import { advice, kafkats } from '../../base/text/advice.ts'

/** Topic ids from elsewhere, such as the metadata log of the log directory. */
export type TopicIdSource = (root: string | undefined, topic: string) => string | undefined

/**
 * What to do about a `partition.metadata` that cannot be read if nothing in the log directory names the topic's id.
 *
 * @param shown the partition directory as the user named it
 */
export function noTopicIdHint(shown: string): Advice {
  return advice`${kafkats('reindex', { dirs: [shown], flags: ['--topic-id', 'ID'] })} rebuilds it; "kafka-topics.sh --describe" shows the id, and if no cluster has the topic, remove the file`
}

/** What is wrong with the `partition.metadata` of a directory. A copy outside of a log directory may do without the file. */
export function topicIdProblem(fs: FileSystem, dir: string): string | undefined {
  const path = join(dir, PARTITION_METADATA_NAME)
  if (fs.exists(path)) {
    const reason = corruptionOf(fs, path, readPartitionMetadata)
    return reason === undefined ? undefined : `it cannot be read (${reason})`
  }
  const isNeeded = isLivePartitionFolder(basename(dir)) && dataRootOf(fs, dir) !== undefined
  return isNeeded ? 'it is missing' : undefined
}

/** For a partition with a {@link topicIdProblem}: the id of its topic by `topicIdOf`, or that of another partition of it in the same log directory. */
export function knownTopicId(
  fs: FileSystem,
  dir: string,
  topicIdOf: TopicIdSource = () => undefined,
  siblings: Siblings = siblingsOn(fs),
): string | undefined {
  const topic = parsePartitionFolder(basename(dir))?.topic
  if (topic === undefined) return undefined
  return topicIdOf(dataRootOf(fs, dir), topic) ?? siblings(dirname(dir)).idOf(topic)
}

/** Whether something in the log directory may name the topic id of a partition, without a look into the metadata log. */
export function mayFindTopicId(siblings: Siblings, dir: string): boolean {
  const topic = parsePartitionFolder(basename(dir))?.topic
  if (topic === undefined) return false
  const { hasMetadataLog, idOf } = siblings(dirname(dir))
  return hasMetadataLog || idOf(topic) !== undefined
}

/** What the partitions in a directory know of topic ids. */
export type Siblings = (parent: string) => {
  readonly hasMetadataLog: boolean
  /** The one id in the intact files of a topic's partitions. */
  readonly idOf: (topic: string) => string | undefined
}

/** Lists each directory once, and reads the ids of each topic once. */
export function siblingsOn(fs: FileSystem): Siblings {
  return memoized((parent: string) => {
    const names = fs.list(parent).filter(isLivePartitionFolder)
    const byTopic = Map.groupBy(names, (name) => parsePartitionFolder(name)?.topic)
    return {
      // Of the live partitions only that of the metadata log is in no checkpoint.
      hasMetadataLog: names.some((name) => !isCheckpointedFolder(name)),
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

/** The topic ids that can be read of the other partitions in the same directory. */
export function topicIdsBeside(
  fs: FileSystem,
  dir: string,
  concerns: (topic: string) => boolean,
): readonly { readonly topic: string; readonly id: string }[] {
  const parent = dirname(dir)
  return fs.list(parent).flatMap((name) => {
    const topic = parsePartitionFolder(name)?.topic
    if (topic === undefined || !concerns(topic)) return []
    if (!isLivePartitionFolder(name) || name === basename(dir)) return []
    const id = intactTopicId(fs, join(parent, name))
    return id === undefined ? [] : [{ topic, id }]
  })
}

/** Writes `partition.metadata` anew. Without an id the file is left as it is, and its damage is returned. */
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
