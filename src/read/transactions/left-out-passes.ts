/**
 * The extra passes (ordered walks over a partition) that a read without `--isolation` needs. That
 * default isolation leaves out the records of aborted and open transactions
 * (read/transactions/committed-records.ts). Before the read, `requireDecided` refuses records whose
 * outcome is unknown. After it, `LeftOutRecords` tells the user how many matching records were left
 * out.
 */
import { isDataError } from '../../base/machine-failure.ts'
import { yieldToEventLoop } from '../../sources/operation.ts'
import { countSelectedRecords } from '../count.ts'
import { type LeftOutBatch, LeftOutBatches, leftOutText } from './left-out.ts'
import {
  derivedSource,
  type PartitionSource,
  type SourceSelection,
  type SourcesWrapper,
} from '../partition-source.ts'
import { REPORTED_ELSEWHERE } from '../../sources/omission.ts'

interface LeftOutOptions {
  readonly selection: SourceSelection
  readonly onNote: (text: string) => void
  readonly signal?: AbortSignal | undefined
  readonly maxRecords?: number
  readonly maxTotal?: number
}

/**
 * Collects the batches that the passes of a search have left out, and gives one note on their
 * selected records.
 */
export class LeftOutRecords {
  readonly #options: LeftOutOptions
  /** The left-out batches of each partition, by its source before decoding and filtering. */
  readonly #batches = new Map<PartitionSource, LeftOutBatches>()
  #isNoted = false

  constructor(options: LeftOutOptions) {
    this.#options = options
  }

  /**
   * Wraps the source of a stored partition so that its passes report their left-out batches to this
   * object.
   */
  watched(stored: PartitionSource): PartitionSource {
    const { isolation, follow, filter } = this.#options.selection
    if (isolation !== 'default') return stored
    const { maxRecords = Infinity, maxTotal = Infinity } = this.#options
    const mayEndEarly = Math.min(maxRecords, maxTotal) < Infinity
    const batches = new LeftOutBatches()
    this.#batches.set(stored, batches)
    return derivedSource(stored, {
      open: (own) => {
        if (own.isolation !== 'default') return stored.open(own)
        // The pass's count is exact only if it has the whole filter. It lacks the part that needs a
        // decoder, or that applies to the latest records.
        const isExact = own.filter?.options === filter?.options
        const onLeftOut = (batch: LeftOutBatch): void => {
          // A read that follows has no end at which a count could be given, so it gets the note at
          // once.
          if (follow === true) this.#noteOnce(undefined)
          else batches.add(isExact ? batch : { ...batch, count: undefined })
        }
        return stored.open({ ...own, onLeftOut, mayEndEarly })
      },
    })
  }

  /**
   * Gives the note. Call it after the search. Where the passes could not count the matching
   * records, it reads those batches again.
   * @param filtered wraps stored partitions so that they are decoded and filtered
   */
  async note(filtered: SourcesWrapper, selection: SourceSelection): Promise<void> {
    const { signal } = this.#options
    let total = 0
    try {
      for (const [stored, { count, spans }] of this.#batches) {
        total += count ?? 0
        if (count !== undefined) continue
        const sources = filtered([stored])
        for (const { from: startAt, to: endOffset } of spans) {
          const span = { startAt, endOffset, last: undefined, delivers: 'left-out' } as const
          // With `corrects`, a left-out record that cannot be decoded does not fail the read.
          total += await countQuietly(sources, { ...selection, ...span, corrects: true }, signal)
        }
      }
    } catch (error) {
      // The read's result is complete even if the left-out records cannot be counted, so the note
      // just has no number.
      if (!isDataError(error)) throw error
      return this.#noteOnce(undefined)
    }
    if (total > 0 && signal?.aborted !== true) this.#noteOnce(total)
  }

  #noteOnce(count: number | undefined): void {
    if (!this.#isNoted) this.#options.onNote(leftOutText(count))
    this.#isNoted = true
  }
}

/**
 * Throws InvalidArgumentError if selected records are undecided, because their markers may be in
 * files that were not given. The read would throw that too, but only when it gets there, after it
 * has produced output. Files in S3 are left to the read, because they would be fetched twice.
 */
export async function requireDecided(
  stored: readonly PartitionSource[],
  selection: SourceSelection,
  filtered: SourcesWrapper = (all) => all,
): Promise<void> {
  if (selection.isolation !== 'default') return
  const parts = stored.filter(
    ({ partitionDir }) =>
      partitionDir !== undefined &&
      !partitionDir.origin.isOverNetwork &&
      partitionDir.completeness() !== 'whole',
  )
  if (parts.length > 0) await countQuietly(filtered(parts), { ...selection, delivers: 'none' })
}

/** Counts records without reporting anything, because the read itself reports damage. */
function countQuietly(
  sources: readonly PartitionSource[],
  selection: SourceSelection,
  signal?: AbortSignal,
): Promise<number> {
  return countSelectedRecords(sources, {
    selection,
    maxRecords: Infinity,
    maxTotal: Infinity,
    signal,
    yieldToEventLoop,
    skipDamaged: selection.corrects === true,
    ...REPORTED_ELSEWHERE,
  })
}
