/**
 * The base class of the commands that write records: `append`, `import` and `copy`. It starts the
 * append to a directory (operations/append/folder.ts and operations/append/root.ts), and reports
 * the outcome. The records come from a feed, which is a function that pushes them into a sink
 * (operations/append/sink.ts).
 */
import { dirname } from 'node:path'
import { LossNotAcceptedError } from '../../base/errors.ts'
import { appendToFolder } from '../../operations/append/folder.ts'
import { isDryRun, withoutBatches } from '../../operations/append/dry-run.ts'
import type { PartitionChooser } from '../../operations/append/partition-chooser.ts'
import {
  appendToRoot,
  type PartitionCount,
  type RootAppendOptions,
} from '../../operations/append/root.ts'
import { RetentionError } from '../../operations/append/retention-limits.ts'
import type {
  AppendedTotals,
  AppendOutcome,
  FeedPreview,
  RecordFeed,
} from '../../operations/append/sink.ts'
import { hasStoredLimit } from '../../operations/append/stored-retention.ts'
import { allOrNothing, beginAgain, wordsOf } from '../../operations/append/take-back.ts'
import { isStdin } from '../../formats/input/input.ts'
import { appendText } from '../../render/append-text.ts'
import { BaseCommand, EXIT, exitStatusFor } from './base-command.ts'
import type { Destination } from '../flags/append.ts'
import { errorToJson } from '../errors.ts'
import type { ErrorJson } from '../../sources/error-json.ts'
import { abandonedSoonAfter, InterruptedError } from '../signals.ts'
import { DryRunDisk } from '../../sources/dry-run/disk.ts'
import { redpandaNote } from '../../sources/locate/below.ts'

/**
 * The result that `--json` prints: the totals of the appended records, or the error that ended the
 * append early together with the totals of the records that stay.
 */
export type AppendResult =
  | AppendedTotals
  | { readonly error: ErrorJson; readonly result: AppendedTotals }

/** The options with which a command writes to a directory. */
type Writing = Omit<RootAppendOptions, 'onNote'> & {
  /**
   * Set if the command must leave all its records or none. It is the text that identifies the
   * command in its journal (storage/opening/unfinished.ts), as
   * {@link AppendCommand.rollBackEarlierRun} returns it.
   */
  readonly whole?: string | undefined
  /**
   * A second reading of the input, for a command that cannot roll back. If the topic has a
   * retention limit, a dry run over it comes first, so that records which retention would delete
   * are refused before any is written.
   */
  readonly rehearsal?: FeedPreview | undefined
}

/**
 * A command that appends records. If it fails after some records were written, it reports both
 * those records and the error.
 */
export abstract class AppendCommand<R = AppendResult> extends BaseCommand<R> {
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
  protected beginAgain(
    command: string,
    dir: string,
    inputs: readonly string[],
    flags: Parameters<typeof wordsOf>[2] &
      Readonly<Record<'dry-run' | 'broker-is-stopped', boolean>>,
  ): string {
    const words = wordsOf(command, inputs, flags)
    const onNote = (text: string): void => this.note(text)
    if (!flags['dry-run'])
      beginAgain(dir, words, flags, { brokerIsStopped: flags['broker-is-stopped'], onNote })
    return words
  }

  /** Returns the file system for a dry run, which keeps all changes in memory. */
  protected inMemory(): Pick<Writing, 'fs'> {
    const onNote = (text: string): void => this.note(text)
    return { fs: withoutBatches(this.closeAtEnd(new DryRunDisk({ onNote, isRepair: false }))) }
  }

  /**
   * Appends the records of `feed` to one partition directory, or to several partitions of a log
   * directory. Signals are deferred from here on.
   */
  protected async appendTo(
    target: Exclude<Destination, { readonly kind: 'cluster' }>,
    { partitions, defaultPartitions }: PartitionCount,
    chooser: PartitionChooser,
    { whole, rehearsal, ...options }: Writing,
    feed: RecordFeed,
  ): Promise<AppendOutcome<AppendedTotals>> {
    this.noteRedpanda(target.kind === 'root' ? target.root : dirname(target.dir))
    this.interruption.hold()
    const prefix = isDryRun(options) ? 'without --dry-run: ' : ''
    const all = { ...options, onNote: (text: string) => this.note(prefix + text) }
    const append = (
      writing: RootAppendOptions,
      records = feed,
    ): Promise<AppendOutcome<AppendedTotals>> => {
      if (target.kind === 'folder') return appendToFolder(target.dir, writing, records)
      const { root, topic } = target
      const destination =
        topic === undefined ? 'as-exported' : { topic, partitions, defaultPartitions, chooser }
      return appendToRoot(root, destination, writing, records)
    }
    if (rehearsal !== undefined && options.acceptLoss !== true && hasStoredLimit(target)) {
      const quiet = { ...options, ...this.inMemory(), judgesSize: true, onNote: () => undefined }
      const { failure } = await append(quiet, await rehearsal())
      if (failure instanceof RetentionError) throw failure
    }
    if (whole === undefined || isDryRun(options)) return append(all)
    return allOrNothing(target, whole, all, (listed) => append({ ...all, fs: listed, listed }))
  }

  /**
   * Wraps a feed to a cluster so that it gives up soon after a signal. The command can then print
   * its totals even if a broker does not answer.
   */
  protected interruptible<Sink>(
    feed: (sink: Sink) => Promise<void>,
  ): (sink: Sink) => Promise<void> {
    return (sink) =>
      abandonedSoonAfter(this.interruption.hold(), feed(sink), () =>
        this.note(
          'some records were not acknowledged; they are not counted, but may have been written',
        ),
      )
  }

  /**
   * Prints a note if the user is about to write Kafka's files into a data directory of Redpanda.
   */
  protected noteRedpanda(root: string): void {
    const note = redpandaNote(root)
    if (note !== undefined) this.note(note)
  }

  /** Prints the totals, then the error if there was one, and returns the result for `--json`. */
  protected report({ totals, failure }: AppendOutcome<AppendedTotals>): AppendResult {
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
