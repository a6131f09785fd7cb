import type { TopicPartition } from '../../storage/index.ts'

export function nameOfPartition({ topic, partition }: TopicPartition): string {
  return `${topic}-${partition}`
}
