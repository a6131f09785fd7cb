/**
 * A first-in, first-out queue made of two stacks. A plain array would be slow, because
 * `Array.shift` moves all elements of a long array.
 */
export class Queue<Item> {
  #back: Item[] = []
  /** The oldest items in reverse order, so that the next one is last. */
  #front: Item[] = []

  get size(): number {
    return this.#back.length + this.#front.length
  }

  push(item: Item): void {
    this.#back.push(item)
  }

  remove(item: Item): void {
    for (const part of [this.#front, this.#back]) {
      const at = part.indexOf(item)
      if (at >= 0) part.splice(at, 1)
    }
  }

  shift(): Item | undefined {
    if (this.#front.length === 0) [this.#front, this.#back] = [this.#back.reverse(), this.#front]
    return this.#front.pop()
  }
}

/** A queue whose owners take turns. The items of one owner keep their order. */
export class FairQueue<Owner, Item> {
  /**
   * The queue of each owner, in the order in which the owners are served. An empty queue is
   * removed.
   */
  readonly #queues = new Map<Owner, Queue<Item>>()

  get isEmpty(): boolean {
    return this.#queues.size === 0
  }

  push(owner: Owner, item: Item): void {
    const queue = this.#queues.get(owner) ?? new Queue<Item>()
    this.#queues.set(owner, queue)
    queue.push(item)
  }

  shift(): Item | undefined {
    const [next] = this.#queues
    if (next === undefined) return undefined
    const [owner, queue] = next
    const item = queue.shift()
    // A Map iterates in insertion order, so inserting the owner again moves it behind all others.
    this.#queues.delete(owner)
    if (queue.size > 0) this.#queues.set(owner, queue)
    return item
  }
}
