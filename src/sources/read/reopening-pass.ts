import { SegmentsChanged } from '../../storage/index.ts'
import type { OpenedPass } from './followed-folder.ts'
import type { SourcePass } from './record-pass.ts'

/**
 * A pass over a mounted partition directory, which is opened again where it was if the directory turns out to have other segments
 * than it listed. That happens at most once.
 *
 * @param open without an offset, begins where the selection does
 */
export function reopeningPass(open: (continueAt?: bigint) => OpenedPass): SourcePass {
  const attempt = <T>(first: () => T, second: () => T): T => {
    try {
      return first()
    } catch (error) {
      if (!(error instanceof SegmentsChanged)) throw error
      return second()
    }
  }
  let { pass, startOffset: nextOffset } = attempt(open, open)
  const reopened = (): SourcePass => {
    pass.close()
    return (pass = open(nextOffset).pass)
  }
  return {
    get isDone() {
      return pass.isDone
    },
    next() {
      const event = attempt(
        () => pass.next(),
        () => reopened().next(),
      )
      if (!(event instanceof Promise) && event?.kind === 'batch')
        nextOffset = event.batch.lastOffset + 1n
      return event
    },
    refresh: () => pass.refresh(),
    close: () => pass.close(),
  }
}
