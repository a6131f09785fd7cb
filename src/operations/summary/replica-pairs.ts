import { currentPartitions, type DataRootPath, type PartitionPath } from '../locate/resolve-path.ts'

/** The replicas of a partition in two log directories. */
export interface ReplicaPair {
  /** Of the directory, `topic-partition`. */
  readonly name: string
  readonly a: PartitionPath | undefined
  readonly b: PartitionPath | undefined
}

/** Every partition that one of the log directories has, those that only B has at the end. */
export function replicaPairs(a: DataRootPath, b: DataRootPath): readonly ReplicaPair[] {
  const [inA, inB] = [a, b].map(
    (root) =>
      new Map(
        currentPartitions(root)
          .filter(({ hasLog }) => hasLog)
          .map((partition) => [partition.name, partition]),
      ),
  )
  const names = new Set([...(inA?.keys() ?? []), ...(inB?.keys() ?? [])])
  return [...names].map((name) => ({ name, a: inA?.get(name), b: inB?.get(name) }))
}
