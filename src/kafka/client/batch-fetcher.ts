import { ERROR_CODES } from '../../base/error-codes.ts'
import { BrokerRefusedError, CorruptBatchError } from '../../base/errors.ts'
import type { PartitionData } from '../protocol/messages/fetch-response.ts'
import type { Batch } from '../../records/batch.ts'
import { batchesIn } from '../../records/batches.ts'
import { AbortedFilter } from '../../storage/index.ts'
import { type CheckedBatch, ConsumerPosition } from './consumer-position.ts'
import { noRecordsReturned, refusal } from './refusal.ts'
import type { LeaderRange } from './replica-fetcher/partition-copy.ts'
import { divergingEpochOf } from './replica-fetcher/replica-fetch.ts'
import type { Fetched, TopicFetcher } from './topic-fetcher.ts'
import type { ClusterPartition } from './cluster-partition.ts'

/**
 * The number of consecutive empty responses after which a read fails. A broker that has the records
 * returns them at once.
 */
const EMPTY_RESPONSES = 20

/** The offsets to read from one partition. */
export interface FetchRange {
  readonly startOffset: bigint
  /** The first offset that is not read; undefined to continue with what is appended. */
  readonly endOffset: bigint | undefined
  /**
   * Whether reading may start at the log start offset if retention has deleted `startOffset` before
   * the first fetch. It is set if the user named no offset.
   */
  readonly mayStartLater?: boolean | undefined
  /**
   * The log end offset when reading began, if the partition is followed (`--follow`). Undefined for
   * a read that ends.
   */
  readonly followsFrom?: bigint | undefined
}

export type FetchEvent =
  | (CheckedBatch & { readonly kind: 'batch'; readonly isAborted: boolean })
  /**
   * A warning that the log of a followed partition has lost records. Reading continues at `offset`.
   */
  | { readonly kind: 'note'; readonly text: string; readonly offset: bigint }

/** A prefetch: a fetch that has been sent, and whose response has not been consumed yet. */
interface Prefetch {
  readonly response: Promise<Fetched>
  isSettled: boolean
}

/**
 * Reads the batches in an offset range of one partition from its leader, and prefetches one
 * response. A read either reaches the end of the range or fails.
 *
 * A partition that is followed (`--follow`) waits only for the records that its log had when
 * reading began. Beyond them, each {@link refresh} lets it consume one response that has already
 * arrived, so that neither an idle nor a busy partition delays the others.
 */
export class BatchFetcher {
  readonly #fetcher: TopicFetcher
  readonly #partition: ClusterPartition
  readonly range: FetchRange
  readonly #position: ConsumerPosition
  /** {@link next} waits for responses only while the position is below this offset. */
  #waitsUntil: bigint
  #mayStartLater: boolean
  /** The epoch of the leader whose log is known to agree with what was read. */
  #agreedEpoch: number | undefined
  /** The events of the current response that have not been returned yet. */
  #pendingEvents: Iterator<FetchEvent> | undefined
  /**
   * Returns the event, or throws the error, at which {@link passFetched} stopped. The next read
   * calls it first.
   */
  #deferredEvent: (() => FetchEvent) | undefined
  #prefetch: Prefetch | undefined
  /** Whether the prefetch was sent by {@link fetchEarly}, before this partition's turn. */
  #isEarly = false
  /** Whether {@link refresh} has been called since the last response was consumed. */
  #isRefreshed = false
  #emptyResponseCount = 0

  constructor(fetcher: TopicFetcher, from: ClusterPartition, range: FetchRange) {
    this.#fetcher = fetcher
    this.#partition = from
    this.range = range
    this.#position = new ConsumerPosition(from.name, range.startOffset)
    this.#waitsUntil = range.followsFrom ?? range.endOffset ?? 0n
    this.#mayStartLater = range.mayStartLater === true
  }

  get name(): string {
    return this.#partition.name
  }

  /** Whether the whole range has been returned, so that no later append can belong to it. */
  get isAtEnd(): boolean {
    return this.#hasAll && this.#pendingEvents === undefined
  }

  /**
   * Whether the whole range has been fetched. Unlike {@link isAtEnd}, this is also true while some
   * of its batches have not been returned.
   */
  get #hasAll(): boolean {
    const { endOffset } = this.range
    return endOffset !== undefined && this.#position.offset >= endOffset
  }

  get #isBehind(): boolean {
    return this.#position.offset < this.#waitsUntil
  }

  get #isFollowing(): boolean {
    return this.range.followsFrom !== undefined
  }

  /**
   * Whether a new `BatchFetcher` with these arguments would read the same range through the same
   * fetcher.
   */
  isFor(fetcher: TopicFetcher, { startOffset, endOffset }: FetchRange): boolean {
    const own = this.range
    return (
      fetcher === this.#fetcher && startOffset === own.startOffset && endOffset === own.endOffset
    )
  }

  /** Asks for the next response now, so that it is on its way while other records are printed. */
  fetchAhead(): void {
    if (this.#prefetch !== undefined || this.#hasAll) return
    const { offset, lastEpoch } = this.#position
    const agreedEpoch = this.#agreedEpoch
    const response = this.#fetcher.fetch(this.#partition, { offset, lastEpoch, agreedEpoch })
    const ahead = { response, isSettled: false }
    this.#prefetch = ahead
    const settle = (): void => {
      ahead.isSettled = true
      this.#fetcher.onArrival()
    }
    response.then(settle, settle)
  }

  /**
   * Prefetches before it is this partition's turn to be read. The response is used only if it holds
   * the whole range, because retention may delete the records that follow it before the turn comes.
   * An error is discarded too, because its cause may have passed by then.
   */
  fetchEarly(): void {
    this.#isEarly = true
    this.fetchAhead()
  }

  /**
   * Starts a fetch for a followed partition, and lets {@link next} consume the response if it has
   * arrived.
   */
  refresh(): void {
    this.#isRefreshed = true
    this.fetchAhead()
  }

  /**
   * Returns the next batch or note. Returns undefined at the end of the range, and while a followed
   * partition has nothing more. Throws CorruptBatchError for a response after which reading cannot
   * continue, and BrokerRefusedError if a log that is not followed loses records of the range.
   */
  next(): FetchEvent | undefined | Promise<FetchEvent | undefined> {
    const found = this.#nextFetched()
    if (found !== undefined) return found
    this.#pendingEvents = undefined
    if (this.#hasAll) this.close()
    else if (this.#isBehind || (this.#isRefreshed && this.#prefetch?.isSettled === true)) {
      return this.#takeResponse()
    }
    return undefined
  }

  /**
   * Passes the remaining batches of the current response to `take` for as long as it returns true.
   * The declined batch, damaged batch, note or error that stops the loop is left for {@link next}.
   */
  passFetched(take: (batch: Batch, isAborted: boolean) => boolean): void {
    try {
      for (;;) {
        const event = this.#nextFetched()
        if (event === undefined) return
        if (event.kind === 'batch' && !event.error && take(event.batch, event.isAborted)) continue
        this.#deferredEvent = () => event
        return
      }
    } catch (error) {
      // The error is deferred, so that the caller handles the batches before it first.
      this.#deferredEvent = () => {
        throw error
      }
    }
  }

  #nextFetched(): FetchEvent | undefined {
    const deferred = this.#deferredEvent
    this.#deferredEvent = undefined
    if (deferred !== undefined) return deferred()
    const found = this.#pendingEvents?.next()
    return found?.done === false ? found.value : undefined
  }

  close(): void {
    this.#fetcher.readers.delete(this)
  }

  async #takeResponse(): Promise<FetchEvent | undefined> {
    const isPolling = !this.#isBehind
    this.#fetcher.readers.add(this)
    this.fetchAhead()
    const response = this.#prefetch?.response
    let fetched: Fetched | undefined
    try {
      fetched = await (this.#isEarly
        ? response
            ?.then((early) => (this.#holdsAll(early) ? early : undefined))
            .catch(() => undefined)
        : response)
    } catch (error) {
      // The caller may try again later. Until then, this partition needs no share of the bytes of a
      // fetch.
      this.close()
      throw error
    } finally {
      this.#isEarly = false
      this.#prefetch = undefined
      this.#isRefreshed = false
    }
    if (fetched !== undefined) this.#pendingEvents = this.#eventsOf(fetched)[Symbol.iterator]()
    // A partition that has just caught up does not poll yet: its fetch would wait at the broker, and delay those that are behind.
    if (isPolling || this.#isBehind) this.fetchAhead()
    return this.next()
  }

  /** Whether one response reaches the offset up to which this fetcher waits for records. */
  #holdsAll({ data: { records } }: Fetched): boolean {
    const last = Buffer.isBuffer(records) ? wholeBatches(records).at(-1) : undefined
    return last !== undefined && last.lastOffset + 1n >= this.#waitsUntil
  }

  #eventsOf({ data, leaderEpoch, outside, mayBeCut }: Fetched): Iterable<FetchEvent> {
    const position = this.#position
    const fetchOffset = position.offset
    // `outside` is the leader's offset range, which is looked up after OFFSET_OUT_OF_RANGE.
    if (outside !== undefined) return this.#handleOutOfRange(outside, leaderEpoch)
    const diverging = divergingEpochOf(data)
    if (diverging !== undefined) {
      position.diverge(diverging)
      return position.offset < fetchOffset ? this.#truncated() : []
    }
    this.#agreedEpoch = leaderEpoch
    const records = Buffer.isBuffer(data.records) ? data.records : Buffer.alloc(0)
    const batches = wholeBatches(records)
    // The size limit of the fetch may have left no room for a whole batch of this partition, so the
    // fetch is repeated.
    if (batches.length === 0 && mayBeCut) return []
    if (records.length === 0) {
      // A followed partition stops waiting, and only polls from now on.
      if (this.#isFollowing) this.#waitsUntil = 0n
      else if (++this.#emptyResponseCount === EMPTY_RESPONSES)
        throw noRecordsReturned(this.name, fetchOffset)
      return []
    }
    this.#emptyResponseCount = 0
    this.#mayStartLater = false
    const checked = position.advance(batches, data.highWatermark, this.range.endOffset)
    return this.#batchEvents(checked, data, position.offset === fetchOffset)
  }

  *#batchEvents(
    checked: readonly CheckedBatch[],
    data: PartitionData,
    isStuck: boolean,
  ): Generator<FetchEvent, void, void> {
    const aborted = new AbortedFilter(
      this.#fetcher.isolation === 'read_committed' ? (data.abortedTransactions ?? []) : [],
    )
    for (const { batch, error } of checked) {
      const isAborted = error === undefined && aborted.isAborted(batch)
      yield { kind: 'batch', batch, error, isAborted }
    }
    if (isStuck) throw this.#position.noProgressError()
  }

  /**
   * Handles OFFSET_OUT_OF_RANGE: moves the position into the leader's offset range, or throws if a
   * read that ends has lost records.
   */
  #handleOutOfRange({ logStartOffset, endOffset }: LeaderRange, leaderEpoch: number): FetchEvent[] {
    const { offset } = this.#position
    const wasCompared = (this.#agreedEpoch ?? leaderEpoch) !== leaderEpoch
    this.#agreedEpoch = leaderEpoch
    if (offset > endOffset) {
      this.#position.seek(endOffset)
      return this.#truncated()
    }
    if (offset >= logStartOffset) {
      // A leader also returns this error if it does not know the last fetched epoch that it was
      // asked to validate.
      if (wasCompared) return []
      throw this.#partition.refused(ERROR_CODES.OFFSET_OUT_OF_RANGE, 'returns no records of')
    }
    this.#position.seek(logStartOffset)
    if (this.#mayStartLater && !this.#isFollowing) return []
    const text = `offsets ${offset} to ${logStartOffset - 1n} of ${this.name} were deleted before they were read`
    if (!this.#isFollowing) throw refusal('OFFSET_OUT_OF_RANGE', text, { offset })
    return [
      {
        kind: 'note',
        text: `${text}; reading continues at offset ${logStartOffset}`,
        offset: logStartOffset,
      },
    ]
  }

  #truncated(): FetchEvent[] {
    const { offset } = this.#position
    if (!this.#isFollowing) {
      throw new BrokerRefusedError(
        `${this.name} was truncated to offset ${offset} while it was read`,
        {
          offset,
          kafkaError: 'OFFSET_OUT_OF_RANGE',
          hint: 'the records that were read from there on are not in the log any more; read it again from the start',
        },
      )
    }
    this.#waitsUntil = 0n
    return [
      {
        kind: 'note',
        text: `${this.name} was truncated; reading continues at offset ${offset}`,
        offset,
      },
    ]
  }
}

/**
 * Returns the complete batches at the start of `records`. Corrupt bytes after them are left for the
 * next response, which begins with them and then throws.
 */
function wholeBatches(records: Buffer): Batch[] {
  const batches: Batch[] = []
  try {
    for (const batch of batchesIn(records)) batches.push(batch)
  } catch (error) {
    if (!(error instanceof CorruptBatchError) || batches.length === 0) throw error
  }
  return batches
}
