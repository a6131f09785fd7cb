import { join } from 'node:path'
import {
  type FileSystem,
  isDataRoot,
  logFileName,
  makeDurableDirectory,
  parsePartitionFolder,
  PARTITION_METADATA_NAME,
  writePartitionMetadata,
} from '../../storage/index.ts'
import { NodeLayout } from './node-layout.ts'

/**
 * Creates an empty log for each of some partitions that the metadata of a log directory has and the directory lacks.
 * An adoption that has left them out or was taken back must not make them count as lost.
 */
export function keepRegistered(fs: FileSystem, root: string, names: readonly string[]): void {
  if (names.length === 0 || !isDataRoot(fs, root)) return
  const node = new NodeLayout([root], { fs })
  for (const name of names) {
    const { topic = '', partition = -1 } = parsePartitionFolder(name) ?? {}
    const [dir, known] = [join(root, name), node.topic(topic)]
    if (known?.partitions.has(partition) !== true || fs.exists(dir)) continue
    makeDurableDirectory(fs, dir)
    fs.open(join(dir, logFileName(0n)), 'create').close()
    const { topicId } = known
    writePartitionMetadata(fs, join(dir, PARTITION_METADATA_NAME), { version: 0, topicId })
  }
}
