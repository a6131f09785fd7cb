/** The topic and number that identify a partition of a cluster, like Kafka's TopicPartition. */
export interface Place {
  readonly topic: string
  readonly partition: number
}

export function nameOf({ topic, partition }: Place): string {
  return `${topic}-${partition}`
}
