import { segmentBases, type SegmentContext } from '../../storage/index.ts'
import { HeaderCheck } from './header-check.ts'
import { PartitionWalk, type PartitionWalkOptions } from './partition-walk.ts'

/**
 * Creates many `PartitionWalk`s over one partition directory, and lists its files only once for all
 * of them. It is for searches that read many short ranges.
 */
export class RepeatedWalks {
  readonly #context: SegmentContext
  #listed: Pick<PartitionWalkOptions, 'bases' | 'headers'> | undefined

  constructor(context: SegmentContext) {
    this.#context = context
  }

  begin(options: PartitionWalkOptions): PartitionWalk {
    const { fs, dir } = this.#context
    this.#listed ??= { bases: segmentBases(fs, dir), headers: HeaderCheck.ofPartition(fs, dir) }
    return new PartitionWalk(this.#context, { ...options, ...this.#listed })
  }
}
