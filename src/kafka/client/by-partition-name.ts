/** Indexes the partitions of a response by names such as `orders-0`. */
export function byPartitionName<P extends { readonly partitionIndex: number }>(
  topics: readonly { readonly name: string | null; readonly partitions: readonly P[] }[],
): Map<string, P> {
  return new Map(
    topics.flatMap(({ name, partitions }) =>
      partitions.map((each) => [`${name}-${each.partitionIndex}`, each] as const),
    ),
  )
}
