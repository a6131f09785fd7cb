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

/** Totals, and the error that ended the append early if there was one. */
export type AppendResult =
  | AppendedTotals
  | { readonly error: ErrorJson; readonly result: AppendedTotals }

/** How a command writes to a directory. */
type Writing = Omit<RootAppendOptions, 'onNote'> & {
  /** The words of a command that is all or nothing, from {@link AppendCommand.beginAgain}. */
  readonly whole?: string | undefined
  /** Reads the input once more, for a command that takes nothing back. A dry run then finds the refusals of retention first. */
  readonly rehearsal?: FeedPreview | undefined
}

/** A command that appends records. If records stay after a refusal, it reports both. */
export abstract class AppendCommand<R = AppendResult> extends BaseCommand<R> {
  /** Says so if the command is about to wait for input from a terminal, and returns whether it is. */
  protected announceTerminalInput(file: string | undefined): boolean {
    if (!isStdin(file) || !process.stdin.isTTY) return false
    const end = process.platform === 'win32' ? 'Ctrl-C' : 'Ctrl-D'
    this.note(`reading records from stdin; type them, and end with ${end}`)
    return true
  }

  /**
   * Takes back what the same command has left unfinished in a directory.
   * @returns the words by which it is known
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

  /** What a dry run writes with. */
  protected inMemory(): Pick<Writing, 'fs'> {
    const onNote = (text: string): void => this.note(text)
    return { fs: withoutBatches(this.closeAtEnd(new DryRunDisk({ onNote, isRepair: false }))) }
  }

  /** Appends to a partition directory, or to several of a log directory. */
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

  /** After a signal, a feed to a cluster ends with its totals, even if a broker is silent. */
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

  protected noteRedpanda(root: string): void {
    const note = redpandaNote(root)
    if (note !== undefined) this.note(note)
  }

  /** Prints the totals, then the error. */
  protected report({ totals, failure }: AppendOutcome<AppendedTotals>): AppendResult {
    // Scripts expect one line for each partition.
    this.print(appendText(totals, process.stdout.isTTY ? this.width : Infinity))
    return failure === undefined ? totals : { error: this.reportFailure(failure), result: totals }
  }

  /** A refused append ends with status 1, not with that of damaged data. */
  protected reportFailure(failure: unknown): ErrorJson {
    const status = exitStatusFor(failure)
    const isInput = status === EXIT.corrupt && !(failure instanceof LossNotAcceptedError)
    const ending = isInput ? EXIT.failed : status
    if (this.jsonEnabled()) this.setExitStatus(ending)
    // Ctrl-C is the usual way to end an input that is typed.
    else if (failure instanceof InterruptedError) this.note(failure.message)
    else this.reportError(failure, ending)
    return errorToJson(failure)
  }
}
