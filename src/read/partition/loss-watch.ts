/**
 * Reports lost offsets during a read of a partition directory, such as those of a missing segment.
 * The pass, which is the read's ordered walk over the batches, only sees gaps. `LossWatch` asks
 * sources/losses what each gap means. The answer is an `Absence`: a range of missing offsets with
 * its fate, which may be lost, removed or unknown.
 */
import { highest } from '../../base/collections/highest.ts'
import type { KafkatsError } from '../../base/errors.ts'
import { FROM_REPLICA_HINT } from '../../storage/index.ts'
import { finishHint } from '../../sources/hints.ts'
import {
  type Absence,
  absenceNote,
  absenceError,
  reportedPart,
} from '../../sources/losses/absence.ts'
import { OmittedOffsets } from '../../sources/losses/mirror-gaps.ts'
import { needsConsent } from '../../sources/losses/writer-losses.ts'
import type { PartitionPath } from '../../sources/locate/resolve-path.ts'
import type { ReadEvent, ListingPass, SourceSelection } from './listing-pass.ts'
import type { ListingReader } from './listing-reader.ts'
import type { WalkedGap } from '../../sources/scan/walked-range.ts'
import { lostRecordsEvent, omissionOf } from '../../sources/omission.ts'
import { isFailedRead } from '../../base/machine-failure.ts'

/**
 * Returns the hint for damage in a replica that was chosen among several, or undefined if there is
 * none.
 */
export type ReplicaHint = (error: KafkatsError) => string | undefined

/**
 * Adds notes and omissions (sources/omission.ts) to the events of a pass over a whole partition,
 * for the selected offsets that the log lacks.
 */
export class LossWatch {
  readonly #partition: PartitionPath
  readonly #reader: ListingReader
  readonly #omittedOffsets: OmittedOffsets
  readonly #replicaHint: ReplicaHint | undefined

  constructor(partition: PartitionPath, reader: ListingReader, replicaHint?: ReplicaHint) {
    this.#partition = partition
    this.#reader = reader
    this.#omittedOffsets = new OmittedOffsets(partition)
    this.#replicaHint = replicaHint
  }

  /**
   * Returns the offset at which a read from `offset` begins. A lost offset before or after all
   * segments moves to the nearest end of the log, so that it is reported as lost and not as out of
   * range.
   */
  startFor(offset: bigint): bigint {
    const nearest = this.#reader.nearest(offset)
    if (nearest === offset) return offset
    const absence =
      offset < nearest ? this.#omittedOffsets.atStart() : this.#omittedOffsets.atEnd(nearest)
    return absence?.fate === 'lost' && offset >= absence.from && offset < absence.to
      ? nearest
      : offset
  }

  /** Returns a function to call in place of the pass's `next`, which also delivers the reports. */
  watch(pass: ListingPass, selection: SourceSelection): () => ReadEvent | undefined {
    const { startAt, wantsEarlier = false, endOffset: to, follow = false } = selection
    const from = typeof startAt === 'bigint' ? startAt : pass.startOffset
    // The events to deliver before the pass continues. An undefined entry is the end of the pass.
    const waiting: (ReadEvent | undefined)[] = []
    // A mirror may fill one gap with several placeholder batches, and the report at the first
    // covers them all.
    let reportedTo = 0n
    const report = (absences: readonly Absence[]): void => {
      for (const absence of absences) {
        waiting.push(this.#eventOf(absence, pass.isPastEndTime))
        reportedTo = absence.to
      }
    }
    // A failed read of the side files becomes an omission. The records are still delivered,
    // although it is unknown whether others are lost.
    const guarded = (judge: () => void): void => {
      try {
        judge()
      } catch (error) {
        if (!isFailedRead(error)) throw error
        waiting.push({ kind: 'omission', ...omissionOf(error, 'unreadable') })
      }
    }
    guarded(() =>
      report(this.#before(pass.startOffset, selection).flatMap((it) => reportedPart(it, { to }))),
    )
    const absentIn = (gap: WalkedGap): Absence[] => {
      if (gap.to <= reportedTo) return []
      const found =
        gap.isFilled === true
          ? this.#omittedOffsets.placeholderRuns(gap)
          : [this.#omittedOffsets.between(gap)]
      return found.flatMap((each) => reportedPart(each, { from, to }))
    }
    const judgeEnd = (tail: KafkatsError | undefined): void => {
      const { logEndOffset } = this.#reader
      const rest = { from: highest(from, pass.undecidedOffset), to }
      // If reading stops at an open transaction, the losses after it are reported, because its
      // marker may be among them.
      if (!follow && pass.undecidedOffset !== undefined) report(this.#omittedOffsets.within(rest))
      else if (to === undefined || to > logEndOffset) {
        const absence = this.#omittedOffsets.atEnd(logEndOffset)
        report(reportedPart(absence, rest))
        // A plain recovery refuses a torn tail that stands in the place of lost offsets, so the
        // error gets the hint to repair from a replica.
        if (tail && absence && needsConsent(absence, this.#omittedOffsets.expected))
          Object.assign(tail, FROM_REPLICA_HINT)
      }
    }
    let isEndJudged = (startAt === 'latest' && !wantsEarlier) || selection.last === 0
    return () => {
      while (waiting.length === 0) {
        const event = pass.next()
        // A cut lets the pass skip a range that a worker has read. A range with a gap to report is
        // read here instead, so that the report comes in order.
        if (event?.kind === 'cut')
          return {
            ...event,
            skip: (it) => it.gaps.flatMap(absentIn).length === 0 && event.skip(it),
          }
        // A gap is replaced by its reports, if any. At the first end of the pass, the reports on
        // the end of the log come before that end.
        if (event?.kind === 'gap') guarded(() => report(absentIn(event)))
        else if (isEndJudged || (event !== undefined && event.kind !== 'tail')) return event
        else {
          isEndJudged = true
          guarded(() => judgeEnd(event?.error))
          waiting.push(event)
        }
      }
      return waiting.shift()
    }
  }

  /**
   * Returns the missing offsets below `start`, where the pass begins, that the selection would have
   * included.
   */
  #before(start: bigint, selection: SourceSelection): Absence[] {
    const { startAt, wantsEarlier, startTimestamp, last } = selection
    if (wantsEarlier === true) return this.#omittedOffsets.within({ to: start })
    if (startAt === 'latest' || last === 0) return []
    const from = typeof startAt === 'bigint' ? startAt : undefined
    if (start === this.#reader.logStartOffset)
      return reportedPart(this.#omittedOffsets.atStart(), { from })
    if (from !== undefined || startTimestamp === undefined) return []
    // The first record of that time may have been in a gap right before the one that was found.
    const filled = this.#omittedOffsets.placeholderRuns({ from: start - 1n, to: start })
    return [...filled, ...reportedPart(this.#omittedOffsets.before(start))]
  }

  /**
   * Returns the event for missing offsets: an omission if they are lost, and otherwise a note.
   * @param isLater whether the selected time range ended before them. They then cause only a note,
   * which is still needed because timestamps need not rise.
   */
  #eventOf(absence: Absence, isLater: boolean): ReadEvent {
    const partition = this.#partition
    if (absence.fate !== 'lost' || isLater)
      return { kind: 'note', text: absenceNote(absence, partition.displayPath) }
    const error = absenceError(partition, absence)
    finishHint(error, { replicaHint: this.#replicaHint?.(error) })
    return lostRecordsEvent(error)
  }
}
