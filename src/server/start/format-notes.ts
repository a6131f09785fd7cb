/**
 * Builds the notes for the operator when a broker starts on a directory that has logs but no
 * metadata log, and therefore formats it.
 */
import { join } from 'node:path'
import type { TopicImage } from '../../kafka/internal-topics/metadata/image.ts'
import {
  type BrokerLogs,
  type FileSystem,
  freelyNamedLogsIn,
  META_PROPERTIES_NAME,
  partitionDirName,
} from '../../storage/index.ts'
import { lacksPartitionDir } from '../topics/partition-dirs.ts'

/** Returns a note if the directory has logs and is about to be formatted, and otherwise none. */
export function formatNotes(fs: FileSystem, dir: string, logs: BrokerLogs): readonly string[] {
  if (fs.exists(join(dir, META_PROPERTIES_NAME))) return []
  if (logs.logs.size + logs.offline.size === 0 && freelyNamedLogsIn(fs, dir).length === 0) return []
  return [
    `${dir} had logs, and was formatted as a log directory, whose partitions only one process at a time can write to; --read-only serves a directory without changing it`,
  ]
}

/**
 * Returns a note on the partitions that will be created empty, because a topic that was derived
 * from the partition directories has gaps.
 */
export function addedPartitionNotes(
  topics: ReadonlyMap<string, TopicImage>,
  logs: BrokerLogs,
): readonly string[] {
  const ranges: string[] = []
  for (const { name: topic, partitions } of topics.values()) {
    const isAdded = partitions.map((_, partition) => lacksPartitionDir(logs, { topic, partition }))
    for (let first = isAdded.indexOf(true); first >= 0;) {
      let last = first
      while (isAdded[last + 1] === true) last++
      const ends = [...new Set([first, last])]
      ranges.push(ends.map((partition) => partitionDirName(topic, partition)).join(' to '))
      first = isAdded.indexOf(true, last + 1)
    }
  }
  if (ranges.length === 0) return []
  return [
    `a topic has every partition from 0 to its last, so these were created empty: ${ranges.join(', ')}`,
  ]
}
