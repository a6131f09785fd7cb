import { basename } from 'node:path'
import { PartitionCopy } from '../client/replica-fetcher/partition-copy.ts'
import { copyAside } from '../server/adopt/copy-partition.ts'
import type { Log } from '../storage/index.ts'

/** What became of offsets that the mirror had, or that it missed. */
export type PartitionNote =
  | {
      readonly kind: 'diverged'
      /** The first offset that the cluster no longer has, or has with other records. */
      readonly offset: bigint
      readonly logEndOffset: bigint
      /** The directory that keeps them. */
      readonly aside: string
    }
  /** The cluster deleted records before they were copied. */
  | { readonly kind: 'missed'; readonly offset: bigint; readonly logStartOffset: bigint }

/** A copy that loses nothing: it has only what was committed, so it may hold the last of what the cluster has lost. */
export function mirroredPartition(options: {
  readonly topic: string
  readonly partition: number
  readonly topicId: string
  readonly log: Log
  readonly onNote: (note: PartitionNote) => void
}): PartitionCopy {
  const { log, topicId, onNote } = options
  return new PartitionCopy({
    ...options,
    beforeTruncation: (offset) => {
      const { logEndOffset, segments } = log
      const first = segments.findLast(({ baseOffset }) => baseOffset <= offset) ?? segments[0]
      const fromSegment = first?.baseOffset ?? 0n
      const aside = copyAside(log.dir, log.dir, { topicId, link: false, fromSegment })
      onNote({ kind: 'diverged', offset, logEndOffset, aside: basename(aside) })
    },
    onMissed: (offset, logStartOffset) => onNote({ kind: 'missed', offset, logStartOffset }),
  })
}
