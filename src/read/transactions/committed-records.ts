/**
 * Decides which records a read delivers without `--isolation`. This default isolation delivers the
 * committed records, and all of them: unlike `read_committed`, it reads past an open transaction
 * that no writer can end any more.
 *
 * - The records of an aborted or abandoned transaction are left out.
 * - At a transaction that a running writer may still end, the read stops, or waits if it follows
 *   the log.
 * - If the marker may be in a file that the user has not given, the transaction is undecided, and
 *   the read is refused or warns.
 * - If damage has destroyed the marker and nothing proves the outcome, the read reports an omission
 *   (sources/omission.ts).
 *
 * A pass is one ordered walk over the selected records of a partition
 * (read/partition/listing-pass.ts).
 */
import { lowest } from '../../base/collections/highest.ts'
import { InvalidArgumentError } from '../../base/errors.ts'
import type { LogCompleteness, LogPlace } from '../../sources/locate/log-place.ts'
import { doubtText } from '../../sources/outcomes/lost-marker.ts'
import type { TransactionPart } from '../../sources/outcomes/open-transactions.ts'
import type { TransactionLookahead } from './transaction-lookahead.ts'
import type { Omission } from '../../sources/omission.ts'

/**
 * The isolation of a read. `default` is described above. The other two mean the same as for Kafka's
 * consumer.
 */
export type ReadIsolation = 'default' | 'read_uncommitted' | 'read_committed'

/**
 * Returns the isolation for a user's read.
 * @param showsStorage whether the user asks for markers or batches, and so wants to see the log as
 * it is stored
 */
export function isolationOf(given: ReadIsolation | undefined, showsStorage = false): ReadIsolation {
  return given ?? (showsStorage ? 'read_uncommitted' : 'default')
}

/** The options of a pass that affect how transactions are judged. */
export interface CommittedOptions {
  /** Whether reading may continue when the log has grown. */
  readonly follow?: boolean | undefined
  /**
   * Whether undecided records, whose markers may be in other files, are delivered with a note
   * instead of being refused.
   */
  readonly showsUndecided?: boolean | undefined
  /**
   * Receives the offset at which a pass that does not follow has stopped for an open transaction.
   * That is no omission, because no consumer gets the later records yet.
   * @internal
   */
  readonly onStop?: ((stop: ReadStop) => void) | undefined
  /** Whether another process writes to the log; undefined if the caller has not found that out. */
  readonly hasWriter?: boolean | undefined
  /**
   * Returns the high watermark of a writer in this process, which replaces the checkpoint's. No
   * record at or above it is read, whatever the isolation.
   * @internal
   */
  readonly highWatermark?: (() => bigint) | undefined
}

/** A partition of the source that was not read to its end, because the records from an offset on are not stable yet. */
export interface ReadStop {
  readonly partition: string
  /** The last stable offset, where a transaction is open. */
  readonly offset: bigint
}

/** Collects the stops of the passes that get its {@link onStop}. */
export class ReadStops {
  readonly #offsets = new Map<string, bigint>()

  readonly onStop = ({ partition, offset }: ReadStop): void => {
    this.#offsets.set(partition, lowest(offset, this.#offsets.get(partition)))
  }

  /**
   * The `stoppedAt` field for a command's result. It is absent if every partition was read to its
   * end.
   */
  get result(): { readonly stoppedAt?: readonly ReadStop[] } {
    const stoppedAt = [...this.#offsets].map(([partition, offset]) => ({ partition, offset }))
    return stoppedAt.length === 0 ? {} : { stoppedAt }
  }
}

/**
 * A message about a transaction: a note, or an omission if records may be missing from the answer.
 */
export type Notice =
  | { readonly kind: 'note'; readonly text: string; readonly stopsAt?: bigint }
  | ({ readonly kind: 'omission' } & Omission)

/**
 * The decision on one batch. It is delivered (`given`), skipped (`left-out`), or `held` back, in
 * which case the pass ends or waits before it. The pass emits the notice, if any, before the batch.
 */
export interface BatchVerdict {
  readonly fate: 'given' | 'left-out' | 'held'
  readonly notice?: Notice | undefined
}

const GIVEN: BatchVerdict = { fate: 'given' }

/**
 * The facts about a log that decide a transaction without a marker. Both functions are called only
 * for such a transaction.
 */
export interface TransactionContext extends Pick<LogPlace, 'completeness'> {
  readonly displayPath: string
  /** Whether another process may still end the transaction. */
  readonly isBeingWritten: () => boolean
}

/**
 * Returns the message for a transaction whose outcome is unknown, because files of the log may be
 * missing.
 */
export function undecidedText(displayPath: string, offset: bigint): string {
  return `the transaction at offset ${offset} of ${displayPath} is undecided, because its marker may be in a file that was not given`
}

/** Returns the note of a read that stops or waits at an open transaction. */
export function stopNote(name: string, offset: bigint, follow = false): Notice {
  const text = `reading of ${name} ${follow ? 'waits' : 'stops'} at offset ${offset}, where a transaction is open; --isolation read_uncommitted reads on`
  return { kind: 'note', text, stopsAt: offset }
}

/** Applies the default isolation to the batches of one pass over files. Close it. */
export class CommittedRecords {
  readonly #lookahead: TransactionLookahead
  readonly #context: TransactionContext
  readonly #selection: CommittedOptions
  /**
   * How transactions without a marker are treated in this log; undefined until the first one is
   * found.
   */
  #openTransactionState: 'undecided' | 'running' | 'abandoned' | undefined
  #completeness: LogCompleteness | undefined
  /** The keys of the notices that were produced already, so that each is given once. */
  readonly #reported = new Set<string>()

  constructor(
    lookahead: TransactionLookahead,
    context: TransactionContext,
    selection: CommittedOptions,
  ) {
    this.#lookahead = lookahead
    this.#context = context
    this.#selection = selection
  }

  /**
   * Returns the fate of a batch that is delivered or left out without a notice; undefined if the
   * batch needs {@link judge}.
   */
  plainFateOf(batch: TransactionPart): 'given' | 'left-out' | undefined {
    if (!batch.isTransactional || batch.isControl) return 'given'
    const fate = this.#fateOf(batch)
    const isPlain = fate !== 'held' && fate !== 'undecided'
    return isPlain && this.#lookahead.doubtOf(batch) === undefined ? fate : undefined
  }

  /**
   * Returns the fate that {@link judge} would give a batch, but neither throws nor produces a
   * notice. An undecided batch counts as delivered.
   */
  fateFor(batch: TransactionPart): BatchVerdict['fate'] {
    const fate = this.#fateOf(batch)
    return fate === 'undecided' ? 'given' : fate
  }

  /**
   * Decides a batch. Throws InvalidArgumentError if it has selected records and is undecided,
   * unless `showsUndecided` is set.
   * @param hasSelected returns whether the batch has any selected record
   */
  judge(batch: TransactionPart, hasSelected: () => boolean): BatchVerdict {
    if (!batch.isTransactional || batch.isControl) return GIVEN
    const { displayPath } = this.#context
    const fate = this.#fateOf(batch)
    if (fate === 'undecided') return hasSelected() ? this.#undecided(batch) : GIVEN
    if (fate === 'held') {
      const notice = stopNote(displayPath, batch.baseOffset, this.#selection.follow)
      return { fate, notice: this.#once('held', notice) }
    }
    const doubt = this.#lookahead.doubtOf(batch)
    if (doubt === undefined) return fate === 'given' ? GIVEN : { fate }
    const text = doubtText(doubt, displayPath)
    const notice: Notice = doubt.isAtLoss
      ? { kind: 'omission', cause: 'lost', text }
      : { kind: 'note', text }
    return { fate, notice: this.#once(text, notice) }
  }

  /**
   * Records that the pass has found damage, so that the scan for markers checks its batches from
   * now on.
   */
  damaged(): void {
    this.#lookahead.damaged()
  }

  refresh(): void {
    this.#lookahead.refresh()
  }

  close(): void {
    this.#lookahead.close()
  }

  #fateOf(batch: TransactionPart): BatchVerdict['fate'] | 'undecided' {
    if (!batch.isTransactional || batch.isControl) return 'given'
    const outcome = this.#lookahead.outcomeOf(batch)
    const doubt = this.#lookahead.doubtOf(batch)
    if (doubt?.isAtLoss === false) {
      // The marker may have been in a gap that proves no loss. That gap may be a file that was not
      // given. In a whole log it is usually left by the cleaner, which removes aborted records, so
      // the remaining ones can be delivered.
      this.#completeness ??= this.#context.completeness()
      return outcome === 'committed' && this.#completeness === 'whole' ? 'given' : 'undecided'
    }
    if (outcome === 'committed') return 'given'
    // An open transaction whose marker may have been lost is left out too. Any other open one
    // depends on whether a writer can still end it.
    if (outcome === 'aborted' || doubt !== undefined) return 'left-out'
    this.#openTransactionState ??= this.#judgeOpen()
    if (this.#openTransactionState === 'undecided') return 'undecided'
    return this.#openTransactionState === 'running' ? 'held' : 'left-out'
  }

  /**
   * Decides what a transaction without a marker means in this log: a writer may still end it
   * (`running`), none will (`abandoned`), or its marker may be in a file that was not given
   * (`undecided`).
   */
  #judgeOpen(): 'undecided' | 'running' | 'abandoned' {
    const { follow, highWatermark, hasWriter } = this.#selection
    // The writer in this process locks out all others, and ends no transaction itself.
    if (highWatermark !== undefined) return 'abandoned'
    if (follow === true || (hasWriter ?? this.#context.isBeingWritten())) return 'running'
    return this.#context.completeness() === 'whole' ? 'abandoned' : 'undecided'
  }

  #undecided({ baseOffset }: TransactionPart): BatchVerdict {
    const text = undecidedText(this.#context.displayPath, baseOffset)
    if (this.#selection.showsUndecided !== true) {
      throw new InvalidArgumentError(text, {
        hint: 'name the partition in its log directory; or, for read, export and copy, give --isolation read_committed to take only what is certain, or read_uncommitted to take all records',
      })
    }
    const notice = { kind: 'note', text: `${text}; undecided records are shown` } as const
    return { fate: 'given', notice: this.#once('undecided', notice) }
  }

  #once(key: string, notice: Notice): Notice | undefined {
    const { size } = this.#reported
    return this.#reported.add(key).size > size ? notice : undefined
  }
}
