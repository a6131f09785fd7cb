/**
 * The progress line of `read` and `export`, which counts the bytes of the batches that are read.
 */
import { fstatSync } from 'node:fs'
import { sizeOfSources, type SourcesWrapper } from '../read/partition-source.ts'
import { watchedSource } from '../read/watched-source.ts'
import { isWholeRange } from './flags/range.ts'
import {
  isProgressShown,
  type ProgressOptions,
  startProgress,
  yieldToEventLoop,
} from './progress.ts'
import { STDOUT } from './terminal.ts'

/**
 * Returns whether stdout is a pipe or a socket. Its reader may print to the same terminal, where a
 * progress line would be in the way.
 */
export function isStdoutPiped(): boolean {
  const stat = fstatSync(STDOUT)
  return stat.isFIFO() || stat.isSocket()
}

interface ReadProgress {
  /**
   * Wraps the partitions so that reading them advances the line. It must wrap them as they are
   * stored, before any filter, so that a pass also counts if it finds nothing or only chooses the
   * latest record of each key.
   */
  readonly counted: SourcesWrapper
  stop(): void
}

/** Starts a progress line, which is not drawn until records are read. */
export async function startReadProgress(
  options: ProgressOptions,
  flags: Parameters<typeof isWholeRange>[0] & { readonly 'latest-per-key': boolean },
): Promise<ReadProgress> {
  const progress = await startProgress(options)
  // `--latest-per-key` reads every partition twice.
  const passCount = flags['latest-per-key'] ? 2 : 1
  let doneBytes = 0
  const counted: SourcesWrapper = (sources) => {
    if (!isProgressShown(options)) return sources
    const size = isWholeRange(flags) ? sizeOfSources(sources) : undefined
    return sources.map((source) =>
      watchedSource(source, (event) => {
        if (event.kind === 'batch') doneBytes += event.batch.sizeInBytes
        // A `passed` event has the size of batches that were skipped, or that a worker has read.
        else if (event.kind === 'passed') doneBytes += event.bytes
        progress.update(doneBytes, size && size * passCount)
        // The spinner catches Ctrl-C in order to show the cursor again, and its handler runs only
        // if the event loop does.
        return yieldToEventLoop()
      }),
    )
  }
  return { counted, stop: () => progress.stop() }
}
