import { join } from 'node:path'
import {
  type FileSystem,
  isDataRoot,
  logFileName,
  makeDurableDirectory,
  parsePartitionFolder,
  PARTITION_METADATA_NAME,
  partitionFolderName,
  writePartitionMetadata,
} from '../../storage/index.ts'
import { NodeLayout } from './node-layout.ts'

/**
 * Creates an empty log for each partition of some topics that the metadata of a log directory has and the directory
 * lacks. An adoption that has no source for it, or was taken back, must not make it count as lost.
 * @param names of partitions of those topics. Of Kafka's own topics, which a broker completes, only these are created.
 * @param leftOut partitions that are missing indeed
 */
export function keepRegistered(
  fs: FileSystem,
  root: string,
  names: readonly string[],
  leftOut: ReadonlySet<string> = new Set(),
): void {
  if (!isDataRoot(fs, root)) return
  const node = new NodeLayout([root], { fs })
  const named = new Set(names)
  for (const topic of new Set(names.map((name) => parsePartitionFolder(name)?.topic ?? ''))) {
    const { topicId = '', partitions = new Map<number, unknown>() } = node.topic(topic) ?? {}
    for (const partition of partitions.keys()) {
      const name = partitionFolderName(topic, partition)
      const dir = join(root, name)
      if ((topic.startsWith('__') && !named.has(name)) || leftOut.has(name) || fs.exists(dir))
        continue
      makeDurableDirectory(fs, dir)
      fs.open(join(dir, logFileName(0n)), 'create').close()
      writePartitionMetadata(fs, join(dir, PARTITION_METADATA_NAME), { version: 0, topicId })
    }
  }
}
