import { fstatSync } from 'node:fs'
import { sizeOfSources, type SourcesWrapper } from '../sources/read/record-source.ts'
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

interface ReadProgress {
  /** Wraps the stored partitions, so that passes count too which find nothing or only choose the latest records. */
  readonly counted: SourcesWrapper
  stop(): void
}

/** Starts a line of progress, which is not drawn before records are read. */
export async function startReadProgress(
  options: ProgressOptions,
  flags: Parameters<typeof isWholeRange>[0] & { readonly 'latest-per-key': boolean },
): Promise<ReadProgress> {
  const progress = await startProgress(options)
  const passCount = flags['latest-per-key'] ? 2 : 1
  let doneBytes = 0
  const counted: SourcesWrapper = (sources) => {
    if (!isProgressShown(options)) return sources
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
  }
  return { counted, stop: () => progress.stop() }
}
