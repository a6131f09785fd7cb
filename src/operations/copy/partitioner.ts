import { dirname } from 'node:path'
import { partitionFoldersIn } from '../../internal-topics/placement/directories.ts'
import { ifReadable } from '../../base/machine-failure.ts'
import type { RecordSource } from '../../sources/read/record-source.ts'
import { parsePartitionFolder } from '../../storage/index.ts'
import { builtIn, type PartitionerFactory } from '../append/partitioner.ts'

/**
 * Chooses the partitions of a copy that names no partitioner. Keys decide, unless the records return to their own topic, whose
 * producers may hash keys in another way. An empty topic has no old values, and a copy into one brings the records of a key together.
 */
export function copyPartitioner(sources: readonly RecordSource[]): PartitionerFactory {
  return (options) => {
    const { topic, partitions, isEmpty } = options
    const returns =
      sources.every((source) => source.topic === topic && source.partition >= 0) &&
      partitionCountOf(topic, sources) === partitions &&
      isEmpty?.() !== true
    return returns
      ? { ...builtIn('exported', options), mayRefuse: false }
      : builtIn('murmur2', options)
  }
}

/** The metadata log knows all partitions of a topic. Without one, those beside the sources count too. */
function partitionCountOf(topic: string, sources: readonly RecordSource[]): number {
  const folder = sources[0]?.folder
  const beside = folder && ifReadable(() => partitionFoldersIn(folder.fs, dirname(folder.dir)))
  const known = [...sources, ...(beside ?? []).map((name) => parsePartitionFolder(name))]
  return known.reduce(
    (count, each) => (each?.topic === topic ? Math.max(count, each.partition + 1) : count),
    folder?.node?.topic(topic)?.partitions.size ?? 0,
  )
}
