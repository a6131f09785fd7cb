import type { Steps } from '../../base/concurrency/steps.ts'
import { isClusterError } from './refusal.ts'

/** The rules by which a {@link RequestBatcher} combines items into requests. */
export interface BatchingRules<Item, Answer> {
  /** Sends one request. */
  readonly send: (brokerId: number, items: readonly Item[]) => Promise<Answer>
  /**
   * Returns the key by which a response identifies an item, such as its partition. A request holds
   * at most one item of each key.
   */
  readonly keyOf: (item: Item) => string | bigint
  readonly sizeOf: (item: Item) => number
  /**
   * The maximum total size of the items of one request, in the unit of `sizeOf`. A larger item is
   * sent alone.
   */
  readonly maxSize: number
  /**
   * A scheduler through which the callers of `send` are resumed, so that a response for many items
   * does not resume them all at once.
   */
  readonly lane?: { readonly defer: (work: () => void) => void }
  /** The maximum number of requests in flight to one broker; one by default. */
  readonly maxInFlight?: number
  /** A delay that is awaited before each request, so that more items can join it. */
  readonly gather?: () => Promise<void>
}

interface Waiting<Item, Answer> {
  readonly item: Item
  readonly size: number
  readonly resolve: (answer: Answer | undefined) => void
  readonly reject: (error: unknown) => void
}

/** The unsent items for one broker, and the number of send loops that are running for it. */
interface Queue<Item, Answer> {
  readonly waiting: Set<Waiting<Item, Answer>>
  loops: number
}

/**
 * Combines items, such as the fetches or batches of single partitions, into one request for each
 * broker. While a request is in flight, new items collect for the next one. Items with the same key
 * keep their order.
 */
export class RequestBatcher<Item, Answer> {
  readonly #rules: BatchingRules<Item, Answer>
  /** The queue of each broker that has unsent items or a request in flight, keyed by broker id. */
  readonly #queues = new Map<number, Queue<Item, Answer>>()

  constructor(rules: BatchingRules<Item, Answer>) {
    this.#rules = rules
  }

  /**
   * Queues an item for a broker.
   * @returns the response to the whole request that carried the item. The result is undefined if
   * the item was withdrawn, or if the broker refused or did not answer that request or one that the
   * item was queued behind. No caller therefore waits twice for a silent broker.
   */
  send(brokerId: number, item: Item): Promise<Answer | undefined> {
    return new Promise((resolve, reject) => {
      const own = { item, size: this.#rules.sizeOf(item), resolve, reject }
      const queue = this.#queues.get(brokerId) ?? { waiting: new Set(), loops: 0 }
      this.#queues.set(brokerId, queue)
      queue.waiting.add(own)
      if (queue.loops < (this.#rules.maxInFlight ?? 1)) void this.#sendAll(brokerId, queue)
    })
  }

  /**
   * Removes the unwanted items that have not been sent. Items in flight still wait for their
   * response.
   */
  *withdraw(isUnwanted: (brokerId: number, item: Item) => boolean): Steps<void> {
    for (const [brokerId, { waiting }] of [...this.#queues]) {
      for (const each of [...waiting]) {
        // The item may have been sent since the last step.
        if (isUnwanted(brokerId, each.item) && waiting.delete(each)) {
          this.#defer(() => each.resolve(undefined))
        }
        yield
      }
    }
  }

  async #sendAll(brokerId: number, queue: Queue<Item, Answer>): Promise<void> {
    const { send, gather } = this.#rules
    const { waiting } = queue
    queue.loops++
    while (waiting.size > 0) {
      if (gather !== undefined) await gather()
      const sent = this.#takeNext(waiting)
      if (sent.length === 0) break
      const items = sent.map(({ item }) => item)
      try {
        const answer = await send(brokerId, items)
        for (const { resolve } of sent) this.#defer(() => resolve(answer))
      } catch (error) {
        const failed = [...sent, ...waiting]
        waiting.clear()
        for (const { resolve, reject } of failed) {
          this.#defer(() => (isClusterError(error) ? resolve(undefined) : reject(error)))
        }
      }
    }
    if (--queue.loops === 0) this.#queues.delete(brokerId)
  }

  #defer(work: () => void): void {
    const { lane } = this.#rules
    if (lane === undefined) work()
    else lane.defer(work)
  }

  /**
   * Removes and returns the items of the next request: the oldest item of each key, up to the first
   * one that exceeds the size limit. The first item is always taken.
   */
  #takeNext(waiting: Set<Waiting<Item, Answer>>): Waiting<Item, Answer>[] {
    const { keyOf, maxSize } = this.#rules
    const taken = new Map<string | bigint, Waiting<Item, Answer>>()
    let size = 0
    for (const each of waiting) {
      const key = keyOf(each.item)
      const isNext = size <= maxSize && !taken.has(key)
      if (isNext) size += each.size
      if (isNext && (size <= maxSize || taken.size === 0)) taken.set(key, each)
    }
    for (const each of taken.values()) waiting.delete(each)
    return [...taken.values()]
  }
}
