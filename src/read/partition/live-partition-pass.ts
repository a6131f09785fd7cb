/**
 * Keeps a read of a partition directory going while a broker changes the directory.
 *
 * A pass is one ordered walk that delivers the selected batches as events
 * (read/partition/listing-pass.ts). A listing is the directory's files as they were at one moment
 * (sources/scan/partition-listing.ts). `LivePartitionPass` runs a pass over one listing, and
 * replaces it by a pass over a new listing whenever the old one is outdated.
 * read/partition/live-partition-reader.ts opens both kinds.
 */
import { basename } from 'node:path'
import { MAX_INT64 } from '../../base/bytes/limits.ts'
import { highest, lowest } from '../../base/collections/highest.ts'
import { NotAPartitionError } from '../../base/errors.ts'
import { knownEpochs, topicIdIn } from '../../storage/index.ts'
import {
  type ListedPartition,
  type LivePartition,
  PartitionDeletedError,
} from '../../sources/locate/partition/live-partition.ts'
import { deletedPartitionOmission } from '../../sources/locate/partition/pinned-topics.ts'
import type { FollowedReplicas } from '../../sources/locate/cluster/followed-replicas.ts'
import { type PartitionPath, sideFilesOf } from '../../sources/locate/resolve-path.ts'
import { logNamesIn } from '../../sources/scan/partition-listing.ts'
import { FollowedBatches } from './followed-batches.ts'
import type { PieceCut } from '../pieces/piece-cut.ts'
import type { ReadEvent, PartitionPass, SourceSelection } from './listing-pass.ts'
import type { RecordWindow } from '../selection/record-window.ts'
import { changeNote, deletedNote, removalEvent, removedNote } from './change-notes.ts'
import { bestEffort, ifIntact } from '../../base/machine-failure.ts'

/**
 * A `ListingPass` together with the notes and loss reports that `LivePartitionReader` adds to its
 * events.
 */
export interface AnnotatedListingPass extends PartitionPass {
  readonly startOffset: bigint
  /** The offset below which all batches have been passed. */
  readonly nextOffset: bigint
  /** The exclusive end for any pass that continues this one; undefined if there is no fixed end. */
  readonly endOffset: bigint | undefined
  next(): ReadEvent | undefined
}

/**
 * The range in which a new pass continues an earlier one. Its start is clamped to the log as it is
 * by then.
 */
export interface Continuation {
  readonly startOffset: bigint
  readonly endOffset: bigint | undefined
}

/** The parts of `LivePartitionReader` that its passes need. */
export interface PassOwner {
  /**
   * Opens a pass over a listing.
   * @param from undefined for the first pass, which begins where the selection does
   */
  open(listed: ListedPartition, from: Continuation | undefined): AnnotatedListingPass
  /**
   * Whether it is an omission, and not only a note, if the partition is deleted before the pass
   * begins.
   */
  isMissed(): boolean
  onClose(): void
}

/**
 * A pass over a partition directory that survives whatever a broker does to it meanwhile. When its
 * listing is outdated, it lists the directory again and continues at the next offset. The records
 * that are gone by then are reported as an omission (sources/omission.ts), or as a note if the pass
 * follows the log.
 *
 * A pass that follows also continues in new segments, after a truncation from the last batch that
 * remains, and in a deleted directory once that exists again. With the replicas of a cluster, it
 * moves to another replica when its own falls behind, is truncated or is deleted. Any other pass
 * never returns to an earlier offset, and ends where the log ended when it began.
 */
export class LivePartitionPass implements PartitionPass {
  readonly #partition: LivePartition
  readonly #owner: PassOwner
  readonly #onRemoved: SourceSelection['onRemoved']
  /** The batches that were delivered last. It is defined exactly if the pass follows the log. */
  #followed: FollowedBatches | undefined
  readonly #replicas: FollowedReplicas | undefined
  /**
   * The replica that the pass has just left, and from which `#followed` stems. It is undefined once
   * a pass over the next replica has begun.
   */
  #previousReplica: PartitionPath | undefined
  /** The current listing and the pass over it; undefined while there is nothing to read. */
  #current: { readonly listed: ListedPartition; readonly pass: AnnotatedListingPass } | undefined
  /** The offset at which reading continues; undefined before the first listing is opened. */
  #nextOffset: bigint | undefined
  #endOffset: bigint | undefined
  #topicId: string | undefined
  /** Whether the directory was found deleted, and has not come back. */
  #isGone = false
  /**
   * Whether damage was delivered since the last batch. A new pass would deliver that damage again.
   */
  #isAfterDamage = false
  /** The notes and omissions that are delivered before the next event of the current pass. */
  readonly #pendingReports: ReadEvent[] = []
  /**
   * The texts of the notes and omissions that were delivered, so that the pass over the next
   * listing does not repeat them.
   */
  readonly #reportedTexts = new Set<string>()

  constructor(
    partition: LivePartition,
    owner: PassOwner,
    { follow = false, onRemoved }: SourceSelection,
    replicas?: FollowedReplicas,
  ) {
    this.#replicas = replicas
    this.#onRemoved = follow ? onRemoved : undefined
    this.#partition = partition
    this.#owner = owner
    this.#followed = follow ? new FollowedBatches() : undefined
    if (follow) partition.acceptAnyTopic()
    try {
      this.#reopen()
    } catch (error) {
      this.close()
      throw error
    }
  }

  /** The offset below which all batches have been passed. */
  get nextOffset(): bigint | undefined {
    return this.#nextOffset
  }

  /** The log end at the time when the pass began; undefined if it follows the log. */
  get endOffset(): bigint | undefined {
    return this.#endOffset
  }

  get isDone(): boolean {
    return this.#current?.pass.isDone ?? this.#followed === undefined
  }

  next(): ReadEvent | undefined {
    for (;;) {
      if (this.#current === undefined) this.#moveIfBehind()
      if (this.#pendingReports.length > 0 || this.#current === undefined)
        return this.#pendingReports.shift()
      const { listed, pass } = this.#current
      let event: ReadEvent | undefined
      try {
        event = pass.next()
      } catch (error) {
        this.#reopenAfter(listed, error)
        continue
      }
      if (event?.kind === 'cut' && !listed.fs.isOutdated) return this.#cut(event, pass)
      if (this.#mustRepeat(listed, event)) {
        this.#reopen()
        continue
      }
      // The offset does not advance at damage, because the events that describe it are still to
      // come.
      if (event?.kind === 'damage') this.#isAfterDamage = true
      else this.#nextOffset = pass.nextOffset
      if (event?.kind === 'batch') {
        this.#isAfterDamage = false
        this.#followed?.add(event)
        return event
      }
      const isEnd = event === undefined || event.kind === 'tail'
      // At the end of a listing, a pass that follows continues in a new segment, or else in a
      // replica that is further ahead.
      if (isEnd && this.#followed !== undefined && !pass.isDone && hasRolled(listed)) {
        this.#followed.beginAt(pass.nextOffset)
        this.#partition.renew()
        this.#closeCurrent()
        this.#reopen()
      } else if (isEnd && !pass.isDone && this.#moveIfBehind()) continue
      else if (!this.#isRepeatedReport(event)) return event
    }
  }

  /**
   * Moves to a replica that is further ahead, and returns whether it did. It is called only at the
   * log end, when the current replica has nothing more to deliver.
   */
  #moveIfBehind(): boolean {
    if (this.#replicas?.isDue !== true || !this.#moveToReplica('findAhead')) return false
    this.#reopen()
    return true
  }

  /** Looks for another replica, and returns whether the next listing will be of that one. */
  #moveToReplica(find: 'findAhead' | 'findSubstitute'): boolean {
    if (this.#replicas === undefined || this.#followed === undefined) return false
    const { path } = this.#partition
    const { lastEpoch: epoch, nextOffset: offset } = this.#followed
    // The topic id may have been absent at first, because a broker writes it after it has created
    // the log.
    this.#topicId ??= topicIdIn(path.fs, path.dir)
    const other = this.#replicas[find]({ dir: path.dir, topicId: this.#topicId, epoch, offset })
    if (other === undefined || other.dir === path.dir) return false
    this.#previousReplica ??= path
    this.#partition.moveTo(other)
    return true
  }

  /**
   * Wraps a cut, the event at which a range that a worker has read can be skipped
   * (read/pieces/pieces.ts), so that a skip also advances this pass. An error only prevents
   * the skip, because it occurs again when the range is read.
   */
  #cut(cut: PieceCut, pass: AnnotatedListingPass): PieceCut {
    return {
      ...cut,
      skip: (range) => {
        if (bestEffort(() => cut.skip(range)) !== true) return false
        this.#nextOffset = pass.nextOffset
        this.#isAfterDamage = false
        return true
      },
    }
  }

  nextWindow(): RecordWindow | undefined {
    // A pass that follows delivers batches one by one, because it has to remember each of them.
    if (this.#current === undefined || this.#followed !== undefined) return undefined
    const { listed, pass } = this.#current
    try {
      const window = pass.nextWindow()
      if (listed.fs.isOutdated) return undefined
      this.#nextOffset = pass.nextOffset
      return window
    } catch (error) {
      this.#reopenAfter(listed, error)
      return undefined
    }
  }

  refresh(): void {
    if (this.#followed === undefined) return
    if (this.#current === undefined || !this.#followed.isLastKeptIn(this.#current.listed)) {
      this.#partition.renew()
      this.#reopen()
      return
    }
    try {
      this.#current.pass.refresh()
    } catch (error) {
      this.#reopenAfter(this.#current.listed, error)
    }
  }

  /** Closes the files. The pass opens them again if it is continued. */
  close(): void {
    this.#current?.pass.close()
    this.#owner.onClose()
  }

  /**
   * Whether an event has to be discarded, and the directory listed again. For damage only its own
   * segment and the next one are checked for changes, because no other change can make an intact
   * batch look damaged.
   */
  #mustRepeat(listed: ListedPartition, event: ReadEvent | undefined): boolean {
    const isFault = event?.kind === 'damage' || (event?.kind === 'tail' && !this.#followed)
    if (!isFault || this.#isAfterDamage) return this.#partition.mustRepeat(listed)
    const { file = '', position } = event.error
    return this.#partition.mustRepeat(listed, `${file} ${position}`, () => {
      const names = listed.fs.logNames
      const at = names.indexOf(basename(file))
      return listed.fs.hasChangedAmong(names.slice(at, at + 2))
    })
  }

  #isRepeatedReport(event: ReadEvent | undefined): boolean {
    if (event?.kind !== 'note' && event?.kind !== 'omission') return false
    const { size } = this.#reportedTexts
    return this.#reportedTexts.add(event.text).size === size
  }

  #reopenAfter(listed: ListedPartition, error: unknown): void {
    if (!this.#partition.mustRepeatAfter(listed, error)) throw error
    this.#reopen()
  }

  #closeCurrent(): void {
    this.#current?.pass.close()
    this.#current = undefined
  }

  /**
   * Replaces the current pass by one over the partition's present listing, and retries until a
   * listing stays valid.
   */
  #reopen(): void {
    const before = this.#current?.listed
    this.#closeCurrent()
    for (;;) {
      let listed: ListedPartition | undefined
      try {
        listed = this.#partition.listed
        if (this.#begin(listed, before)) return
      } catch (error) {
        // A directory that is being deleted or created has no segment.
        const isGone = error instanceof NotAPartitionError && this.#nextOffset !== undefined
        if (isGone || error instanceof PartitionDeletedError) {
          if (this.#isGone || !this.#moveToReplica('findSubstitute'))
            return this.#noteGone(error.file)
        } else if (listed === undefined || !this.#partition.mustRepeatAfter(listed, error))
          throw error
      }
    }
  }

  /**
   * Opens the pass over a listing, and queues the notes on what has changed since the previous one.
   * @returns false if the caller must try again, because the listing is already outdated or another
   * replica takes its place
   */
  #begin(listed: ListedPartition, before: ListedPartition | undefined): boolean {
    // `expected` is where the previous listing was left, and is undefined for the first. `wanted`
    // is where reading should continue, which is lower after a truncation or in a replica that has
    // diverged. `startOffset` is where the new pass does begin.
    const expected = this.#nextOffset
    const isOtherTopic = expected !== undefined && this.#isOtherTopic(listed)
    if (isOtherTopic && this.#followed === undefined) throw new PartitionDeletedError(listed)
    const previousReplica = expected === undefined ? undefined : this.#previousReplica
    // The log is new if its directory has come back after a deletion, or has another topic id.
    const isNew = (this.#isGone && previousReplica === undefined) || isOtherTopic
    const shared =
      previousReplica === undefined || isNew ? undefined : this.#followed?.sharedWith(listed)
    const wanted =
      expected === undefined
        ? undefined
        : (shared?.nextOffset ?? this.#followed?.continuationIn(listed, isNew) ?? expected)
    const endOffset = this.#endOffset
    const pass = this.#owner.open(
      listed,
      wanted === undefined ? undefined : { startOffset: wanted, endOffset },
    )
    if (listed.fs.isOutdated) {
      pass.close()
      return !this.#partition.mustRepeat(listed)
    }
    const { startOffset } = pass
    // After a truncation the pass prefers another replica to going back in this one.
    const goesBack = startOffset < (this.#followed?.nextOffset ?? 0n)
    if (
      goesBack &&
      previousReplica === undefined &&
      !isOtherTopic &&
      this.#moveToReplica('findSubstitute')
    ) {
      pass.close()
      return false
    }
    this.#current = { listed, pass }
    if (expected === undefined || isNew) {
      this.#endOffset = pass.endOffset
      this.#topicId = this.#followed
        ? topicIdIn(listed.fs, listed.dir)
        : sideFilesOf(listed).topicId
    }
    const continues = `reading continues at offset ${startOffset}`
    if (isNew && previousReplica !== undefined)
      this.#note(
        `the topic ${listed.topic} was created again in ${listed.displayPath}; ${continues}`,
      )
    else if (isNew) this.#note(`${listed.dir} exists again; ${continues}`)
    else if (expected !== undefined) this.#noteChange({ before, listed }, expected, startOffset)
    this.#followed = isOtherTopic ? new FollowedBatches() : (shared ?? this.#followed)
    this.#followed?.beginAt(startOffset, this.#replicas && knownEpochs(listed.fs, listed.dir))
    this.#previousReplica = undefined
    this.#nextOffset = startOffset
    this.#isGone = false
    // A pass that does not follow never goes back, so it ends if the log was truncated below its
    // offset.
    if (this.#followed === undefined && startOffset < (expected ?? 0n)) this.#closeCurrent()
    return true
  }

  #isOtherTopic({ fs, dir }: ListedPartition): boolean {
    return this.#topicId !== undefined && (topicIdIn(fs, dir) ?? this.#topicId) !== this.#topicId
  }

  /**
   * Reports what has changed, when reading was to continue at `from` and does continue at
   * `startOffset`.
   */
  #noteChange(
    {
      before,
      listed,
    }: { readonly before: ListedPartition | undefined; readonly listed: ListedPartition },
    from: bigint,
    startOffset: bigint,
  ): void {
    const continues = `reading continues at offset ${startOffset}`
    const previousReplica = this.#previousReplica
    const isMoved = before !== undefined && before.dir !== listed.dir
    if (previousReplica !== undefined)
      this.#note(
        `the replica ${listed.displayPath} takes the place of ${previousReplica.displayPath}; ${continues}`,
      )
    else if (isMoved)
      this.#note(`${before.displayPath} was moved to ${listed.displayPath}; ${continues}`)
    const to = lowest(startOffset, this.#endOffset)
    // The log start has moved beyond the next offset.
    if (from < to) this.#reportRemoval(deletedNote(listed, { from, to }))
    const { nextOffset = 0n, forgottenEnd = -1n } = this.#followed ?? {}
    const doubt =
      startOffset <= forgottenEnd ? ', but earlier records may have been replaced too' : ''
    // Either delivered records were truncated away, or else unread ones may have been removed from
    // the old listing's files.
    if (startOffset < nextOffset) {
      const change = previousReplica
        ? `has diverged, and its records from offset ${startOffset} on are replaced`
        : `was truncated; ${continues}`
      this.#note(`${listed.name} ${change}${doubt}`)
    } else if (
      before !== undefined &&
      !isMoved &&
      before.fs.hasLostOffsets(highest(from, startOffset), this.#endOffset)
    )
      this.#noteRemoved(listed, highest(from, startOffset))
  }

  #noteRemoved(listed: ListedPartition, from: bigint): void {
    if (this.#onRemoved === undefined) this.#reportRemoval(removedNote(listed, from))
    else this.#onRemoved(from)
  }

  /**
   * Reports that the directory was deleted. For a pass that does not follow, that is an omission if
   * the answer needs records that were still unread.
   */
  #noteGone(dir = ''): void {
    const next = this.#nextOffset
    if (this.#followed !== undefined) {
      if (!this.#isGone) this.#note(`${dir} is gone; waiting until it exists again`)
    } else if (next === undefined ? this.#owner.isMissed() : next < (this.#endOffset ?? MAX_INT64))
      this.#pendingReports.push({ kind: 'omission', ...deletedPartitionOmission(dir) })
    else if (next === undefined) this.#note(`${dir} was deleted while it was read`)
    this.#isGone = true
    this.#nextOffset ??= 0n
  }

  #reportRemoval(note: ReturnType<typeof changeNote>): void {
    this.#pendingReports.push(removalEvent(note, this.#followed !== undefined))
  }

  #note(text: string): void {
    this.#pendingReports.push(changeNote(text))
  }
}

/**
 * Whether the directory's last segment is no longer the one that was listed, or has been truncated
 * or replaced.
 */
function hasRolled({ fs, dir }: ListedPartition): boolean {
  const last = fs.logNames.at(-1) ?? ''
  const names = ifIntact(() => fs.current.list(dir))
  return logNamesIn(names ?? []).at(-1) !== last || fs.hasLostBytes(last) || fs.wasReplaced(last)
}
