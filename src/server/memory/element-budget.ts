import type { Lane } from '../../base/concurrency/scheduler.ts'

const MAX_ELEMENTS = 200_000

/**
 * Limits the decoded elements, such as topics and partitions, that the large requests of one API
 * keep in memory while they wait for their replies. An element takes far more memory as an object
 * than as bytes of a request, so `RequestMemoryPool` does not cover this.
 *
 * The budget is enforced by pausing a lane, which is a queue of the broker's scheduler
 * (server/scheduling/lanes.ts), so that no more of its requests start.
 */
export class ElementBudget {
  /** The functions that end the pauses which this budget has caused. */
  readonly #resumes = new Set<() => void>()
  #elements = 0

  get isExceeded(): boolean {
    return this.#elements > MAX_ELEMENTS
  }

  /**
   * Counts a request's elements until its reply settles. A request that exceeds the limit pauses
   * its lane, until its own reply settles or other requests have made room.
   */
  hold<Reply>(reply: Promise<Reply>, elements: number, lane: Lane): Promise<Reply> {
    this.#elements += elements
    const ownResume = this.isExceeded ? lane.pause() : undefined
    if (ownResume !== undefined) this.#resumes.add(ownResume)
    return reply.finally(() => {
      this.#elements -= elements
      for (const resume of this.#resumes) {
        if (this.isExceeded && resume !== ownResume) continue
        this.#resumes.delete(resume)
        resume()
      }
    })
  }
}
