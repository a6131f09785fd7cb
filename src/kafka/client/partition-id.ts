/** The topic and number that identify a partition of a cluster, like Kafka's TopicPartition. */
export interface PartitionId {
  readonly topic: string
  readonly partition: number
}

export function nameOfPartition({ topic, partition }: PartitionId): string {
  return `${topic}-${partition}`
}
