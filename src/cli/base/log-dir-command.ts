import type { KafkatsError } from '../../base/errors.ts'
import type { SummaryOptions } from '../../sources/operation.ts'
import { ReadingCommand } from './reading-command.ts'
import { withOperationProgress } from '../progress.ts'

/**
 * The base class of `topics`, `groups` and `metadata`, which summarize the log directories of a
 * node, including its metadata log.
 */
export abstract class LogDirCommand<T> extends ReadingCommand<T> {
  /**
   * Runs `summarize` with a progress line, and prints its result as text. The notes and errors that
   * came up meanwhile are printed below the result.
   */
  protected async printSummary<R>(
    summarize: (options: SummaryOptions) => Promise<R>,
    text: (result: R) => string,
  ): Promise<R> {
    const notes: string[] = []
    const errors: KafkatsError[] = []
    try {
      const result = await withOperationProgress('Reading', (progress) =>
        summarize({
          ...progress,
          onNote: (note) => notes.push(note),
          onError: (error) => errors.push(error),
        }),
      )
      this.print(text(result))
      return result
    } finally {
      for (const note of notes) this.note(note)
      for (const error of errors) this.reportError(error)
    }
  }
}
