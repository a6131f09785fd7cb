/** A partition of a cluster. */
export interface Place {
  readonly topic: string
  readonly partition: number
}

export function nameOf({ topic, partition }: Place): string {
  return `${topic}-${partition}`
}
