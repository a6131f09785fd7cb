import { isAtLeast, type UnprovenFinding } from '../../sources/finding.ts'
import type { ChunkPlan } from '../../sources/parallel/chunks.ts'
import type { PartitionReport, PartitionTask, SegmentsAhead } from './partition.ts'

/** The totals of a partition and everything that was found in it, in order: plain data that threads can hand over. */
export interface PartitionOutcome {
  readonly report: PartitionReport
  readonly findings: readonly UnprovenFinding[]
}

/** Where a walk has found something wrong; undefined if nowhere. */
export function faultOf({ findings }: PartitionOutcome): string | undefined {
  const wrong = findings
    .map(({ finding }) => finding)
    .filter(({ severity }) => isAtLeast(severity, 'warning'))
  return wrong.length === 0
    ? undefined
    : wrong.map(({ code, file, position }) => `${code} ${file} ${position}`).join()
}

/** What other threads know before the walk gets there. */
export interface VerifyAhead extends SegmentsAhead {
  /** Undefined if the walk has to do the partition itself; `pending`: ask again. */
  partition(dir: string): PartitionOutcome | 'pending' | undefined
}

/** A partition for another thread. */
export interface PartitionUnit {
  readonly kind: 'partition'
  readonly path: string
  readonly task: PartitionTask
}

/** The work of a thread: a whole partition, or its part of the chunks that all threads share. */
export type VerifyUnit = PartitionUnit | { readonly kind: 'chunks'; readonly plan: ChunkPlan }

/** A thread's answer about the unit it was given last. */
export type VerifyAnswer =
  | { readonly kind: 'progress'; readonly doneBytes: number }
  | { readonly kind: 'partition'; readonly outcome: PartitionOutcome }
  /** There is no chunk left. */
  | { readonly kind: 'chunks' }
  /** It threw, or a broker has changed the partition. The walk then does the same in place. */
  | { readonly kind: 'failed' }
