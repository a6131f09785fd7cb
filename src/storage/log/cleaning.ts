import { KafkatsError, StorageIoError } from '../../errors.ts'
import { Cleaner, type CleanParams, type CleanResult } from '../cleaner/cleaner.ts'
import { isOutOfSpace } from '../files/io-errors.ts'
import type { Steps } from '../../concurrency/steps.ts'
import type { LogState } from './state.ts'

/** What the caller decides of a pass. */
export interface CleanRequest extends Omit<CleanParams, 'now' | 'highWatermark'> {
  /** Where the log would start after a crash, if that may be below its start. Aborted records go from there on. */
  readonly durableStartOffset?: bigint
}

/** One pass of the log cleaner; see `Log.cleanInSteps`. */
export function* clean(state: LogState, params: CleanRequest): Steps<CleanResult | undefined> {
  const { producerState, logStartOffset, highWatermark } = state
  const { context, local } = state
  const now = context.now()
  const backlog = params.codecs === undefined ? undefined : state.backlog
  state.ensureWritable()
  if (backlog === undefined) state.writing(() => state.backlog?.settle())
  const all = { ...params, highWatermark, now }
  const cleaner = new Cleaner(
    local,
    producerState,
    params.durableStartOffset ?? logStartOffset,
    all,
    backlog,
  )
  const steps = cleaner.run()
  state.beginCleaning(steps)
  try {
    return yield* steps
  } catch (error) {
    // Records that cannot be read leave the segments as they were, and so does a copy that finds no space.
    const isUnreadable = error instanceof KafkatsError && !(error instanceof StorageIoError)
    if (!isUnreadable && !(isOutOfSpace(error) && cleaner.isTakenBack)) state.fail()
    throw error
  } finally {
    state.cleaned(steps)
  }
}
