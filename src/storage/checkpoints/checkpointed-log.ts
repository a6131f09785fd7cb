import type { FileSystem } from '../files/file-system.ts'
import type { ProducerState } from '../producers/state.ts'
import type { LogSegment } from '../segments/segment.ts'

/** What storing the offsets of a `Log` needs of it. */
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
