import type { Steps } from '../concurrency/steps.ts'
import { isOfCluster } from './replica-fetcher/replica-fetcher.ts'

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
  readonly lane: { readonly defer: (work: () => void) => void }
}

interface Waiting<Item, Answer> {
  readonly item: Item
  readonly size: number
  readonly resolve: (answer: Answer | undefined) => void
  readonly reject: (error: unknown) => void
}

/** What is to be sent to each broker. While a request is on its way, items gather for the next one. Those of one key keep their order. */
export class RequestBatcher<Item, Answer> {
  readonly #rules: BatchingRules<Item, Answer>
  /** By the brokers that are being asked. */
  readonly #waiting = new Map<number, Set<Waiting<Item, Answer>>>()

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
      const waiting = this.#waiting.get(brokerId)
      if (waiting === undefined) void this.#sendAll(brokerId, new Set([own]))
      else waiting.add(own)
    })
  }

  /** Takes back items that have not been sent. Those on their way still wait for their answer. */
  *withdraw(isUnwanted: (brokerId: number, item: Item) => boolean): Steps<void> {
    for (const [brokerId, waiting] of [...this.#waiting]) {
      for (const each of [...waiting]) {
        // It may have been sent since the last step.
        if (isUnwanted(brokerId, each.item) && waiting.delete(each)) {
          this.#rules.lane.defer(() => each.resolve(undefined))
        }
        yield
      }
    }
  }

  async #sendAll(brokerId: number, waiting: Set<Waiting<Item, Answer>>): Promise<void> {
    const { send, lane } = this.#rules
    this.#waiting.set(brokerId, waiting)
    while (waiting.size > 0) {
      const sent = this.#takeNext(waiting)
      const items = sent.map(({ item }) => item)
      try {
        const answer = await send(brokerId, items)
        for (const { resolve } of sent) lane.defer(() => resolve(answer))
      } catch (error) {
        const failed = [...sent, ...waiting]
        waiting.clear()
        for (const { resolve, reject } of failed) {
          lane.defer(() => (isOfCluster(error) ? resolve(undefined) : reject(error)))
        }
      }
    }
    this.#waiting.delete(brokerId)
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
