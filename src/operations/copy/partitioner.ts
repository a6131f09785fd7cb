import { dirname } from 'node:path'
import { partitionFoldersIn } from '../../internal-topics/placement/directories.ts'
import { ifReadable } from '../../base/machine-failure.ts'
import type { RecordSource } from '../../sources/read/record-source.ts'
import { parsePartitionFolder } from '../../storage/index.ts'
import { builtIn, keyDisagrees, type PartitionerFactory } from '../append/partitioner.ts'

/**
 * Chooses the partitions of a copy that names no partitioner. Keys decide, so a copy into an empty topic brings the records of a key
 * together. A used topic with the source's name and number of partitions may be the source's own, whose producers may hash keys in
 * another way, or an earlier copy. So there each key must agree with the partition of its record.
 *
 * @param onEmpty is told if keys decide only because the topic is empty, which it is not at a second run
 */
export function copyPartitioner(
  sources: readonly RecordSource[],
  onEmpty: () => void,
): PartitionerFactory {
  return (options) => {
    const { topic, partitions, isEmpty } = options
    const isAlike =
      sources.every((source) => source.topic === topic && source.partition >= 0) &&
      partitionCountOf(topic, sources) === partitions
    const byKey = builtIn('murmur2', options)
    if (!isAlike) return byKey
    if (isEmpty?.() === true) {
      onEmpty()
      return byKey
    }
    const exported = builtIn('exported', options)
    return {
      mayRefuse: true,
      partitionFor: (table, row, hasRoom) => {
        const from = exported.partitionFor(table, row, hasRoom)
        const to = table.hasKey(row) ? byKey.partitionFor(table, row, hasRoom) : from
        if (to !== from) throw keyDisagrees(table, row, `${topic}-${to}`)
        return from
      },
    }
  }
}

/** A topic that is replayed into itself has each partition, and its producers have chosen them, however they hash keys. */
export const ownPartitioner: PartitionerFactory = (options) => ({
  ...builtIn('exported', options),
  mayRefuse: false,
})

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
