import { strict as assert } from 'node:assert'

/** Work in short steps, between which others may have a turn. What it yields is to be waited for before the next step, and never rejects. */
export type Steps<Result> = Generator<void | Promise<void>, Result, void>

/** What is decompressed, copied or written in one step: some milliseconds. */
export const BYTES_PER_STEP = 4 * 1024 * 1024

/** Does what is done in steps without a pause between them. None of them may have to be waited for. */
export function inOneGo<Result>(steps: Steps<Result>): Result {
  for (;;) {
    const step = steps.next()
    if (step.done === true) return step.value
    assert(step.value === undefined, 'a step has to be waited for')
  }
}
