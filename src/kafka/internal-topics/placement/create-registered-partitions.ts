import { join } from 'node:path'
import {
  type FileSystem,
  isLogDir,
  logFileName,
  makeDurableDirectory,
  parsePartitionDir,
  PARTITION_METADATA_NAME,
  partitionDirName,
  writePartitionMetadata,
} from '../../../storage/index.ts'
import { NodeLayout } from './node-layout.ts'

/**
 * Creates an empty log for each partition of the given topics that the log directory's metadata
 * has, but that has no directory. Otherwise a partition for which `adopt` had no source, or whose
 * adoption was rolled back, would count as lost.
 * @param names names of partitions, such as `orders-0`, which select the topics. In Kafka's
 * internal topics, which a broker completes itself, only the named partitions are created.
 * @param leftOut the partitions that really are missing, and must not be created
 */
export function createRegisteredPartitions(
  fs: FileSystem,
  logDir: string,
  names: readonly string[],
  leftOut: ReadonlySet<string> = new Set(),
): void {
  if (!isLogDir(fs, logDir)) return
  const node = new NodeLayout([logDir], { fs })
  const named = new Set(names)
  for (const topic of new Set(names.map((name) => parsePartitionDir(name)?.topic ?? ''))) {
    const { topicId = '', partitions = new Map<number, unknown>() } = node.topic(topic) ?? {}
    for (const partition of partitions.keys()) {
      const name = partitionDirName(topic, partition)
      const dir = join(logDir, name)
      if ((topic.startsWith('__') && !named.has(name)) || leftOut.has(name) || fs.exists(dir))
        continue
      makeDurableDirectory(fs, dir)
      fs.open(join(dir, logFileName(0n)), 'create').close()
      writePartitionMetadata(fs, join(dir, PARTITION_METADATA_NAME), { version: 0, topicId })
    }
  }
}
