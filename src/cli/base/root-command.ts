import type { KafkatsError } from '../../base/errors.ts'
import type { SummaryOptions } from '../../sources/operation.ts'
import { ReadingCommand } from './reading-command.ts'
import { withOperationProgress } from '../progress.ts'

/** A command that looks at the log directories of a node and at its metadata. */
export abstract class RootCommand<T> extends ReadingCommand<T> {
  /** Prints a summary, and below it the notes and errors that came up. */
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
