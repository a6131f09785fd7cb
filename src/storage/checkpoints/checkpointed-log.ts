import type { FileSystem } from '../files/file-system.ts'
import type { ProducerState } from '../producers/producer-state.ts'
import type { LogSegment } from '../segments/segment.ts'

/** The part of a `Log` that is needed to store its offsets in checkpoints and to check them. */
export interface CheckpointedLog {
  readonly fs: FileSystem
  readonly dir: string
  readonly isOpen: boolean
  readonly segments: readonly LogSegment[]
  readonly producerState: ProducerState
  readonly logStartOffset: bigint
  readonly logEndOffset: bigint
  readonly recoveryPoint: bigint
}
