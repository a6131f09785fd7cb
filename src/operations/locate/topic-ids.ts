import { basename, dirname, join } from 'node:path'
import { CorruptCheckpointError } from '../../errors.ts'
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
import { shellQuoted } from '../../text/shell-quoted.ts'

/** Topic ids from elsewhere, such as the metadata log of the log directory. */
export type TopicIdSource = (root: string | undefined, topic: string) => string | undefined

/**
 * What to do about a `partition.metadata` that cannot be read if nothing in the log directory names the topic's id.
 *
 * @param shown the partition directory as the user named it
 */
export function noTopicIdHint(shown: string): string {
  return `"kafkats reindex ${shellQuoted(shown)} --topic-id ID" rebuilds it; "kafka-topics.sh --describe" shows the id, and if no cluster has the topic, remove the file`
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

/** The id of a partition's topic by `topicIdOf`, or that of another partition of it in the same log directory. */
export function knownTopicId(
  fs: FileSystem,
  dir: string,
  topicIdOf: TopicIdSource = () => undefined,
): string | undefined {
  const topic = parsePartitionFolder(basename(dir))?.topic
  if (topic === undefined) return undefined
  return topicIdOf(dataRootOf(fs, dir), topic) ?? siblingTopicId(fs, dir, topic)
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
    const path = join(parent, name, PARTITION_METADATA_NAME)
    if (!fs.exists(path) || corruptionOf(fs, path, readPartitionMetadata) !== undefined) return []
    return [{ topic, id: readPartitionMetadata(fs, path).topicId }]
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
