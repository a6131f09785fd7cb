import { fstatSync } from 'node:fs'
import type { Decoding } from '../sources/read/record-search.ts'
import { sizeOfSources } from '../sources/read/record-source.ts'
import { watchedSource } from '../sources/read/watched-source.ts'
import { isWholeRange } from './flags/range.ts'
import {
  isProgressShown,
  type ProgressOptions,
  startProgress,
  yieldToEventLoop,
} from './progress.ts'
import { STDOUT } from './terminal.ts'

/** The reader of a pipe may print on the same terminal, where the line of progress would be in its way. */
export function isStdoutPiped(): boolean {
  const stat = fstatSync(STDOUT)
  return stat.isFIFO() || stat.isSocket()
}

/**
 * Shows progress while `work` reads records. It passes the stored partitions through `watched` before it searches them, so that
 * passes count too which find nothing or only choose the latest records.
 */
export async function withReadProgress<T>(
  options: ProgressOptions,
  flags: Parameters<typeof isWholeRange>[0] & { readonly 'latest-per-key': boolean },
  work: (watched: Decoding) => Promise<T>,
): Promise<T> {
  if (!isProgressShown(options)) return work((sources) => sources)
  const progress = await startProgress(options)
  const passCount = flags['latest-per-key'] ? 2 : 1
  let doneBytes = 0
  try {
    return await work((sources) => {
      const size = isWholeRange(flags) ? sizeOfSources(sources) : undefined
      return sources.map((source) =>
        watchedSource(source, (event) => {
          if (event.kind === 'batch') doneBytes += event.batch.sizeInBytes
          else if (event.kind === 'passed') doneBytes += event.bytes
          progress.update(doneBytes, size && size * passCount)
          // The spinner catches Ctrl-C to show the cursor again, which needs the event loop.
          return yieldToEventLoop()
        }),
      )
    })
  } finally {
    progress.stop()
  }
}
