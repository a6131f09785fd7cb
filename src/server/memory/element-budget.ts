import type { Lane } from '../../base/concurrency/scheduler.ts'

const MAX_ELEMENTS = 200_000

/**
 * Limits the elements that the large requests of one API hold decoded while they wait for their
 * replies. An element takes far more memory as an object than in its frame, so `RequestMemoryPool`
 * does not cover this.
 */
export class ElementBudget {
  /** One function for each pause of a lane, which ends that pause. */
  readonly #resumes = new Set<() => void>()
  #elements = 0

  get isExceeded(): boolean {
    return this.#elements > MAX_ELEMENTS
  }

  /**
   * Counts a request until its reply is there. A request that exceeds the limit pauses its lane,
   * until its own reply is there or others have made room.
   */
  hold<Reply>(reply: Promise<Reply>, elements: number, lane: Lane): Promise<Reply> {
    this.#elements += elements
    const own = this.isExceeded ? lane.pause() : undefined
    if (own !== undefined) this.#resumes.add(own)
    return reply.finally(() => {
      this.#elements -= elements
      for (const resume of this.#resumes) {
        if (this.isExceeded && resume !== own) continue
        this.#resumes.delete(resume)
        resume()
      }
    })
  }
}
