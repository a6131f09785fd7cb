import { memoized } from '../../base/collections/memoized.ts'
import type { KafkatsError } from '../../base/errors.ts'
import type { Log } from '../../storage/index.ts'
import { failedRead, readLog, type ReadRequest, type ReadResult } from './replica-reader.ts'

/** The offsets below `to`, from `from` on if that is given. */
interface Range {
  readonly from?: bigint | undefined
  readonly to: bigint
}

/** Offsets that a log has provably lost. `to` is excluded. */
interface Loss {
  readonly from: bigint
  readonly to: bigint
  readonly error: KafkatsError
}

/**
 * Keeps the consumers of a read-only broker from silently skipping offsets that a log has lost,
 * such as those of a missing segment file. A range of a log is checked for losses only when a fetch
 * first finds no batch there, so that the broker's start need not read more of the logs.
 */
export class LostOffsetGuard {
  readonly #lossesIn: (log: Log) => (range: Range) => readonly Loss[]
  readonly #checkedRanges = memoized<Log, Map<string, readonly Loss[]>>(() => new Map())
  readonly #reported = new Set<Loss>()
  readonly #onRefused: (partition: string, error: KafkatsError) => void

  /**
   * @param lossesIn returns the function that finds the losses in a range of the log in a partition
   * directory
   * @param onRefused called for the first fetch that runs into each loss
   */
  constructor(
    lossesIn: (dir: string) => (range: Range) => readonly Loss[],
    onRefused: (partition: string, error: KafkatsError) => void,
  ) {
    this.#lossesIn = memoized((log: Log) => lossesIn(log.dir))
    this.#onRefused = onRefused
  }

  /**
   * Returns the offset at which a log began before it lost its first segments; undefined if it has
   * lost none.
   */
  findStart(log: Log): bigint | undefined {
    return this.#within(log, { to: log.logStartOffset })[0]?.from
  }

  /**
   * Like {@link readLog}, but fails with CORRUPT_MESSAGE at a lost offset, because clients do not
   * silently retry that error.
   */
  read(request: ReadRequest): ReadResult {
    const { partition, fetchOffset } = request
    const { logStartOffset } = partition.log
    if (fetchOffset < logStartOffset)
      return this.#refusal(request, { to: logStartOffset }) ?? readLog(request)
    const result = readLog(request)
    // If the read has moved on to a later segment, the offsets that it has skipped may be lost, and
    // not merely compacted.
    const to = result.data?.fetchOffset.segmentBaseOffset
    if (to === undefined || to <= fetchOffset) return result
    const from = partition.log.segments.findLast((it) => it.baseOffset <= fetchOffset)?.baseOffset
    return this.#refusal(request, { from, to }) ?? result
  }

  #refusal({ partition, fetchOffset }: ReadRequest, range: Range): ReadResult | undefined {
    const losses = this.#within(partition.log, range)
    const loss = losses.find(({ to }) => fetchOffset < to)
    if (loss === undefined) return undefined
    if (!this.#reported.has(loss)) this.#onRefused(partition.key, loss.error)
    this.#reported.add(loss)
    return failedRead('CORRUPT_MESSAGE')
  }

  #within(log: Log, range: Range): readonly Loss[] {
    const checkedRanges = this.#checkedRanges(log)
    const key = `${range.from} ${range.to}`
    const losses = checkedRanges.get(key) ?? this.#lossesIn(log)(range)
    checkedRanges.set(key, losses)
    return losses
  }
}
