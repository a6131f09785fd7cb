/**
 * The base class of the commands that write records: `append`, `import` and `copy`. It starts the
 * append to a directory (operations/append/partition-dir.ts and operations/append/log-dir.ts), and reports
 * the outcome. The records come from a feed, which is a function that pushes them into a sink
 * (operations/append/sink.ts).
 */
import { LossNotAcceptedError } from '../../base/errors.ts'
import { isStdin } from '../../formats/input/input.ts'
import type { AppendContext } from '../../operations/append/context.ts'
import { withoutBatches } from '../../operations/append/dry-run.ts'
import type { AppendedTotals, FeedOutcome } from '../../operations/append/sink.ts'
import { rollBackEarlierRun, journalKeyOf } from '../../operations/append/all-or-nothing.ts'
import { appendText } from '../../render/append-text.ts'
import { DryRunDisk } from '../../sources/dry-run/disk.ts'
import type { ErrorJson } from '../../sources/error-json.ts'
import { errorToJson } from '../errors.ts'
import { withProgress } from '../progress.ts'
import { abandonedSoonAfter, InterruptedError } from '../signals.ts'
import { BaseCommand, EXIT, exitStatusFor } from './base-command.ts'

/**
 * The result that `--json` prints: the totals of the appended records, or the error that ended the
 * append early together with the totals of the records that stay.
 */
export type AppendCommandResult =
  | AppendedTotals
  | { readonly error: ErrorJson; readonly result: AppendedTotals }

/**
 * A command that appends records. If it fails after some records were written, it reports both
 * those records and the error.
 */
export abstract class AppendCommand<R = AppendCommandResult> extends BaseCommand<R> {
  /** The terminal and the signals of this command, for the code that does its work. */
  protected readonly context: AppendContext = {
    signal: this.interruption.signal,
    deferSignals: () => void this.interruption.deferSignals(),
    interruptible: (feed) => (sink) =>
      abandonedSoonAfter(this.interruption.deferSignals(), feed(sink), () =>
        this.note(
          'some records were not acknowledged; they are not counted, but may have been written',
        ),
      ),
    openDryRun: () => {
      const disk = new DryRunDisk({ onNote: this.context.onNote, isRepair: false })
      return withoutBatches(this.closeAtEnd(disk))
    },
    withProgress,
    onNote: (text) => this.note(text),
  }

  /**
   * Returns whether the input is stdin and a terminal. If so, it tells the user to type the
   * records, so that the command does not seem to hang.
   */
  protected announceTerminalInput(file: string | undefined): boolean {
    if (!isStdin(file) || !process.stdin.isTTY) return false
    const end = process.platform === 'win32' ? 'Ctrl-C' : 'Ctrl-D'
    this.note(`reading records from stdin; type them, and end with ${end}`)
    return true
  }

  /**
   * Rolls back the append that an earlier run of the same command has left unfinished in `dir`,
   * except in a dry run.
   * @returns the text that identifies this command in a journal
   */
  protected rollBackEarlierRun(
    command: string,
    dir: string,
    inputs: readonly string[],
    flags: Parameters<typeof journalKeyOf>[2] &
      Readonly<Record<'dry-run' | 'broker-is-stopped', boolean>>,
  ): string {
    const journalKey = journalKeyOf(command, inputs, flags)
    const { onNote } = this.context
    if (!flags['dry-run'])
      rollBackEarlierRun(dir, journalKey, flags, {
        brokerIsStopped: flags['broker-is-stopped'],
        onNote,
      })
    return journalKey
  }

  /** Prints the totals, then the error if there was one, and returns the result for `--json`. */
  protected report({ totals, failure }: FeedOutcome<AppendedTotals>): AppendCommandResult {
    // Lines are wrapped only on a terminal, because scripts expect one line for each partition.
    this.print(appendText(totals, process.stdout.isTTY ? this.width : Infinity))
    return failure === undefined ? totals : { error: this.reportFailure(failure), result: totals }
  }

  /**
   * Reports the error that ended an append, sets the exit status, and returns the error's JSON.
   * Invalid input gives status 1, because status 3 would mean that the stored data is damaged.
   */
  protected reportFailure(failure: unknown): ErrorJson {
    const status = exitStatusFor(failure)
    const isInput = status === EXIT.corrupt && !(failure instanceof LossNotAcceptedError)
    const ending = isInput ? EXIT.failed : status
    if (this.jsonEnabled()) this.setExitStatus(ending)
    // Ctrl-C is the usual way to end typed input, so it is shown as a note and not as an error.
    else if (failure instanceof InterruptedError) this.note(failure.message)
    else this.reportError(failure, ending)
    return errorToJson(failure)
  }
}
