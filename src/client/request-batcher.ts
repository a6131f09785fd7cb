import type { Steps } from '../base/concurrency/steps.ts'
import { isOfCluster } from './refusal.ts'

/** How items become a request. */
export interface BatchingRules<Item, Answer> {
  /** Sends one request. */
  readonly send: (brokerId: number, items: readonly Item[]) => Promise<Answer>
  /** What an answer names an item by. A request has each key once. */
  readonly keyOf: (item: Item) => string | bigint
  readonly sizeOf: (item: Item) => number
  /** Of one request. A larger item goes alone. */
  readonly maxSize: number
  /** An answer wakes many senders: each goes on when it is its turn. */
  readonly lane?: { readonly defer: (work: () => void) => void }
  /** How many requests may be on their way to one broker; one by default. */
  readonly maxInFlight?: number
  /** Is awaited before each request, so that more items can join it. */
  readonly gather?: () => Promise<void>
}

interface Waiting<Item, Answer> {
  readonly item: Item
  readonly size: number
  readonly resolve: (answer: Answer | undefined) => void
  readonly reject: (error: unknown) => void
}

/** The items for one broker, and how many loops send them. */
interface Queue<Item, Answer> {
  readonly waiting: Set<Waiting<Item, Answer>>
  loops: number
}

/** What is to be sent to each broker. While a request is on its way, items gather for the next one. Those of one key keep their order. */
export class RequestBatcher<Item, Answer> {
  readonly #rules: BatchingRules<Item, Answer>
  /** By the brokers that are being asked. */
  readonly #queues = new Map<number, Queue<Item, Answer>>()

  constructor(rules: BatchingRules<Item, Answer>) {
    this.#rules = rules
  }

  /**
   * @returns the answer to the whole request that had the item; undefined if that has none, or one that it waited for. So nobody
   * waits twice for a silent broker. Undefined also if it is withdrawn.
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

  /** Takes back items that have not been sent. Those on their way still wait for their answer. */
  *withdraw(isUnwanted: (brokerId: number, item: Item) => boolean): Steps<void> {
    for (const [brokerId, { waiting }] of [...this.#queues]) {
      for (const each of [...waiting]) {
        // It may have been sent since the last step.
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
          this.#defer(() => (isOfCluster(error) ? resolve(undefined) : reject(error)))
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
