/**
 * Opens reads of a partition directory that a broker may be changing. A `PartitionSource` of a
 * directory delegates to a `LivePartitionReader`.
 *
 * A pass is one ordered walk over the selected records, and a listing is the directory's files as
 * they were at one moment (sources/scan/partition-listing.ts). This reader returns a
 * `LivePartitionPass`, which calls back for a pass over each listing that it needs. The reader gets
 * that from a `ListingReader`, and adds what depends on the whole directory: the checkpoints, the
 * remote segments, lost offsets, and the pinning of files, which keeps them open
 * (sources/scan/pinned-files.ts).
 */
import { MAX_INT64 } from '../../base/bytes/limits.ts'
import { highest, lowest } from '../../base/collections/highest.ts'
import { memoized, weaklyMemoized } from '../../base/collections/memoized.ts'
import { InvalidArgumentError, OffsetOutOfRangeError } from '../../base/errors.ts'
import { REMOTE_HINT, remoteOffsetsText } from '../../kafka/internal-topics/placement/notes.ts'
import { remoteOffsetsOf, type Tiering } from '../../kafka/internal-topics/placement/tiering.ts'
import { hasLiveWriter, hasMounts, logFileName, offsetOfFileName } from '../../storage/index.ts'
import {
  type ListedPartition,
  LivePartition,
  PartitionDeletedError,
  requireFinished,
  requireSegment,
} from '../../sources/locate/partition/live-partition.ts'
import { type PartitionPath, logDirStateOf } from '../../sources/locate/resolve-path.ts'
import type { ClusterPaths } from '../../sources/locate/cluster/cluster-paths.ts'
import { FollowedReplicas } from '../../sources/locate/cluster/followed-replicas.ts'
import type { PinnedTopics } from '../../sources/locate/partition/pinned-topics.ts'
import {
  type SegmentRange,
  type CheckpointedOffsets,
  unlisted,
} from '../../sources/scan/partition-listing.ts'
import { doubtText } from '../../sources/outcomes/lost-marker.ts'
import type { TransactionContext } from '../transactions/committed-records.ts'
import { deletedNote, removalEvent, removedNote } from './change-notes.ts'
import {
  type Continuation,
  LivePartitionPass,
  type AnnotatedListingPass,
  type PassOwner,
} from './live-partition-pass.ts'
import { offsetAt } from '../../base/collections/offset-list.ts'
import { LossWatch, type ReplicaHint } from './loss-watch.ts'
import type { ReadEvent, ListingPass, SourceSelection } from './listing-pass.ts'
import { type ListingEnd, ListingReader } from './listing-reader.ts'
import {
  storedOffsetsOfPartition,
  storedStartOf,
} from '../../sources/locate/partition/log-start.ts'
import type { JoinedPart } from './joined-reader.ts'
import { findUnusedSpace } from '../../sources/losses/preallocated.ts'
import { bestEffort } from '../../base/machine-failure.ts'
import { omissionOf } from '../../sources/omission.ts'

export interface LivePartitionReaderOptions {
  /** The base offset of the one segment to read; undefined to read all segments. */
  readonly segment?: bigint | undefined
  /**
   * Present if the segment is one of several files that the user has named, and that are read as
   * one log.
   */
  readonly joined?: JoinedPart | undefined
  /**
   * The pins of all partitions of the command, which keep the files open from one pass to the next.
   * Without them, a pass pins its files only until it is closed.
   */
  readonly pins?: PinnedTopics | undefined
  /**
   * Whether this log is all that the caller reads, and no survey (sources/locate/survey.ts) reports
   * what it lacks. A deleted directory or remote records are then an omission instead of a note.
   */
  readonly isRequired?: boolean | undefined
  /**
   * Returns whether an omission already reports the records that are stored elsewhere, so that a
   * pass need not note them.
   */
  readonly isPartReported?: (() => boolean) | undefined
  readonly replicaHint?: ReplicaHint | undefined
  /**
   * Returns the cluster in whose other replicas a pass that follows may continue, if there is one.
   */
  readonly findCluster?: (() => ClusterPaths | undefined) | undefined
}

/**
 * Opens the passes over one partition directory. They share one listing for as long as it is valid.
 * A pass that does not follow pins the files that it needs, so that a broker can remove its records
 * only by a truncation, or if file descriptors run short.
 */
export class LivePartitionReader {
  readonly #partition: PartitionPath
  readonly #live: LivePartition
  readonly #options: LivePartitionReaderOptions
  /**
   * The command's pins. It is undefined once a pass follows the log, because pins would then keep
   * the disk space of deleted segments for ever.
   */
  #pins: PinnedTopics | undefined
  /**
   * The log start when this reader was created. `#knownEnd` is the highest log end that it has
   * seen. The log has had the offsets between the two during the command, so none of them is
   * refused as out of range.
   */
  readonly #knownStart: bigint
  #knownEnd = 0n
  /**
   * The listing of the first pass that does not follow. Later passes may have been given offsets
   * that were found in it.
   */
  #firstListing: ListedPartition | undefined
  /**
   * The log end of each pinned listing, so that all passes over it end where the first did,
   * whatever is appended.
   */
  readonly #ends = new WeakMap<ListedPartition, ListingEnd>()

  constructor(partition: PartitionPath, options: LivePartitionReaderOptions) {
    const { pins, joined } = options
    const live = pins?.liveOf(partition)
    this.#partition = partition
    this.#pins = live && pins
    this.#live = live ?? joined?.reader.liveOf(partition) ?? new LivePartition(partition)
    this.#options = options
    this.#knownStart = startOf(partition.logNames, storedOffsetsOfPartition(partition, 'last-read'))
  }

  open(selection: SourceSelection): LivePartitionPass {
    const { follow = false, isolation } = selection
    if (follow) {
      this.#pins?.release(this.#partition)
      this.#pins = undefined
    }
    const cluster = follow ? this.#options.findCluster?.() : undefined
    const isCommitted = isolation === 'read_committed'
    const replicas = cluster && new FollowedReplicas(cluster, this.#live.path, isCommitted)
    const owner: PassOwner = {
      open: (listed, from) => this.#openOn(listed, selection, from),
      isMissed: () =>
        this.#options.isRequired === true ||
        this.#firstListing !== undefined ||
        this.#pins?.isNeededInAnswer(this.#partition) === true,
      onClose: () => (this.#pins ? this.#pins.pause(this.#partition) : this.#live.release()),
    }
    return new LivePartitionPass(this.#live, owner, selection, replicas)
  }

  /**
   * Records that the writer in this process has truncated the log, so that shorter files do not
   * outdate the listing. The caller ends the next pass below the truncation offset.
   */
  onTruncated(): void {
    const fs = this.#firstListing?.fs
    for (const name of fs?.logNames ?? []) fs?.needOnly(name, 0)
  }

  #openOn(
    listed: ListedPartition,
    selection: SourceSelection,
    from: Continuation | undefined,
  ): AnnotatedListingPass {
    const { follow = false, maxRecords } = selection
    const { segment } = this.#options
    const needed = (it: ListedPartition): string[] => it.fs.filesOf(likelyRange(it, selection))
    listed.fs.seeLogs()
    if (!follow && listed.fs.canPin) {
      const own = segment === undefined ? undefined : { from: segment, to: segment }
      const known = from ? { from: from.startOffset, to: from.endOffset, maxRecords } : own
      this.#pin(listed, known ? listed.fs.filesOf(known) : needed(listed))
    }
    // The listing may be that of an earlier pass, and the segments of a new topic may have the same names.
    this.#live.requireSameTopic()
    if (from !== undefined) return this.#continue(listed, selection, from)
    const pass = this.#begin(listed, selection)
    if (follow || listed.fs.isOutdated) return pass
    try {
      if (selection.last !== undefined && segment === undefined)
        this.#pin(listed, listed.fs.filesOf({ from: pass.startOffset, to: selection.endOffset }))
      // The other partitions of the topic are pinned too, unless the read takes only a few records
      // and may never reach them.
      if (maxRecords === undefined) this.#pins?.pinRestOfTopic(this.#partition, needed, fixEnd)
    } catch (error) {
      pass.close()
      throw error
    }
    if (!listed.fs.isOutdated) this.#firstListing ??= listed
    return pass
  }

  #pin(listed: ListedPartition, names: readonly string[]): void {
    if (this.#pins === undefined) this.#live.pin(listed, names)
    else this.#pins.pin(this.#partition, listed, names)
  }

  /**
   * Yields the falling offsets at which a search for the last records can begin
   * (read/last/backward-starts.ts). They end early if the log changes, and the search then reads
   * the rest in one pass.
   */
  *backwardStarts(selection: SourceSelection): Generator<bigint, void, void> {
    let listed: ListedPartition | undefined
    try {
      listed = this.#live.listed
      // All files below the end are pinned, because the passes of the search may go back as far as
      // the log start.
      this.#pins?.pin(this.#partition, listed, listed.fs.filesOf({ to: selection.endOffset }))
      const logStartOffset = storedStartOf(listed)
      const options = { logStartOffset, segment: this.#options.segment }
      yield* new ListingReader(listed, options).backwardStarts(selection)
    } catch (error) {
      if (error instanceof PartitionDeletedError) return
      if (listed === undefined || !this.#live.mustRepeatAfter(listed, error)) throw error
    }
  }

  /**
   * Opens the first pass for a selection: it resolves the start offset, and collects the notes on
   * records that the pass will lack.
   */
  #begin(listed: ListedPartition, selection: SourceSelection): AnnotatedListingPass {
    const { startAt, wantsEarlier, last, follow } = selection
    const { segment, replicaHint, joined } = this.#options
    requireSegment(listed, segment)
    const state = storedOffsetsOfPartition(listed)
    const pinnedEnd = this.#pins && PINNED_ENDS.get(listed)
    if (pinnedEnd !== undefined) this.#ends.set(listed, pinnedEnd)
    const isEndFixed = this.#ends.has(listed) && selection.corrects !== true
    const reader = this.#readerOf(listed, state, selection, segment)
    const { logStartOffset, logEndOffset } = reader
    // An import writes its journal before its records, so an import that begins after this check
    // writes only beyond this log end.
    if (!isEndFixed && follow !== true) requireFinished(listed)
    const remote =
      segment === undefined ? remoteOffsetsOf(listed.node, listed.dir, reader.firstBase) : undefined
    if (remote !== undefined) refuseRemoteStart(listed, remote, startAt)
    // Lost offsets are not looked for if the user has named a single segment.
    const losses = segment === undefined ? new LossWatch(listed, reader, replicaHint) : undefined
    const notes: ReadEvent[] = []
    // The offset that the selection asks for; undefined for the log start or a start time.
    let requestedOffset =
      startAt === 'latest'
        ? reader.latestOffset(selection)
        : startAt === 'earliest'
          ? undefined
          : startAt
    if (joined !== undefined && typeof startAt === 'bigint' && selection.startsInFile !== true) {
      requestedOffset = joined.reader.startIn(joined.file, reader, startAt)
      if (requestedOffset === undefined) return emptyPass(logEndOffset)
      const isAtEnd = requestedOffset === logEndOffset && requestedOffset <= startAt
      const text = isAtEnd && joined.reader.gapsText({ startAt, endOffset: startAt + 1n })
      if (text) notes.push({ kind: 'note', text: `${text}; reading begins after it` })
    }
    const start = hasMounts(listed.fs) ? 0n : startOf(listed.fs.logNames, state)
    // The offset was in the log earlier in this command, but retention has deleted it since, or a
    // truncation has removed it. It is then moved into the log and reported, instead of being
    // refused.
    const isDeleted =
      (requestedOffset ?? this.#knownStart) >= this.#knownStart &&
      (requestedOffset ?? this.#knownStart) < start
    const isTruncated =
      requestedOffset !== undefined &&
      requestedOffset > logEndOffset &&
      requestedOffset <= this.#knownEnd
    const startOffset =
      requestedOffset === undefined
        ? this.#startOfTime(listed, selection, reader)
        : isDeleted || isTruncated
          ? reader.nearest(requestedOffset)
          : (losses?.startFor(requestedOffset) ?? requestedOffset)
    const pass = reader.read({ ...selection, startOffset }, this.#transactionContextOf(listed))
    this.#knownEnd = highest(this.#knownEnd, logEndOffset)
    if (isDeleted && pass.startOffset === logStartOffset && segment === undefined && last !== 0) {
      const from = requestedOffset ?? this.#knownStart
      const to = lowest(start, selection.endOffset)
      // For a read from the log start, records that were deleted before it began are not missing.
      if (from < to && (requestedOffset !== undefined || follow === true))
        notes.push(removalEvent(deletedNote(listed, { from, to }), follow))
    }
    const removedFrom = isTruncated ? logEndOffset : this.#findRemoved(listed, selection, pass)
    if (removedFrom !== undefined)
      notes.push(removalEvent(removedNote(listed, removedFrom), follow))
    // Remote records are missing from the read unless the selection begins at a local offset. A
    // start time does not show that, because timestamps need not rise.
    const isLocal =
      (requestedOffset !== undefined && wantsEarlier !== true) ||
      (last !== undefined && pass.startOffset > logStartOffset)
    // The remote records are a note, unless this log is all that the caller reads (`isRequired`)
    // and the read does not follow.
    if (remote !== undefined && !isLocal && this.#options.isPartReported?.() !== true) {
      if (this.#options.isRequired !== true || follow === true)
        notes.push(remoteNote(listed, remote))
      else if (!isTimeOnDisk(reader, selection)) notes.push(remoteOmission(listed, remote))
    }
    const { undecidedOffset } = pass
    const displayPath = joined?.reader.log.displayPath ?? listed.displayPath
    if (
      segment !== undefined &&
      undecidedOffset !== undefined &&
      isFirstAfter(joined, undecidedOffset, startAt)
    ) {
      const text = `reading stops at offset ${undecidedOffset}, the last stable offset of the segments in ${displayPath}`
      notes.push({ kind: 'note', text })
    }
    if (segment === undefined) notes.push(...checkpointNotes(listed, reader, pass, selection))
    return annotatedPass(listed, pass, selection, {
      notes,
      next: losses?.watch(pass, selection),
      endOffset: follow === true || selection.corrects === true ? reader.nextSegment : logEndOffset,
    })
  }

  /**
   * Opens a pass that continues an earlier one on a new listing. It reads all segments even if one
   * was named, because the cleaner may have merged that one into another.
   */
  #continue(
    listed: ListedPartition,
    selection: SourceSelection,
    from: Continuation,
  ): AnnotatedListingPass {
    const { segment, replicaHint } = this.#options
    const reader = this.#readerOf(listed, storedOffsetsOfPartition(listed), selection, undefined)
    const startOffset = reader.nearest(from.startOffset)
    const endOffset =
      from.endOffset === undefined
        ? selection.endOffset
        : lowest(from.endOffset, selection.endOffset)
    const pass = reader.read(
      { ...selection, last: undefined, startOffset, endOffset },
      this.#transactionContextOf(listed),
    )
    const losses = segment === undefined ? new LossWatch(listed, reader, replicaHint) : undefined
    const next = losses?.watch(pass, { ...selection, startAt: startOffset, wantsEarlier: false })
    return annotatedPass(listed, pass, selection, { notes: [], next, endOffset: from.endOffset })
  }

  /**
   * Returns the offset for the selection's start time from the search that the passes over a pinned
   * listing share. Returns undefined if the pass has to find its start by itself.
   */
  #startOfTime(
    listed: ListedPartition,
    selection: SourceSelection,
    reader: ListingReader,
  ): bigint | undefined {
    const { startTimestamp, corrects, includesDeleted } = selection
    const isPlain =
      this.#options.segment === undefined && corrects !== true && includesDeleted !== true
    if (startTimestamp === undefined || !isPlain || listed.fs.pinnedOffsets === undefined)
      return undefined
    return reader.nearest(startsOfTimes(listed)(startTimestamp))
  }

  /**
   * Returns the offset from which a pass may lack records that the first pass had; undefined if it
   * lacks none. This concerns only a pass with fixed offsets. For it, the newer records that have
   * replaced the compacted ones may lie beyond its end.
   */
  #findRemoved(
    listed: ListedPartition,
    { chosen, endOffset, follow, startAt }: SourceSelection,
    { startOffset }: ListingPass,
  ): bigint | undefined {
    const first = this.#firstListing
    if (first === undefined || first === listed || follow === true) return undefined
    if (chosen === undefined && endOffset === undefined && typeof startAt !== 'bigint')
      return undefined
    const from =
      chosen === undefined
        ? startOffset
        : lowest(startOffset, offsetAt(chosen.list, chosen.list.from))
    return first.fs.hasLostOffsets(from, endOffset) ? from : undefined
  }

  #transactionContextOf(listed: ListedPartition): TransactionContext {
    const { fs, dir, logDir } = listed
    const log = this.#options.joined?.reader.log
    return {
      displayPath: log?.displayPath ?? listed.displayPath,
      completeness: listed.completeness,
      isBeingWritten: () => hasLiveWriter(unlisted(fs), dir, logDir),
    }
  }

  #readerOf(
    listed: ListedPartition,
    state: CheckpointedOffsets,
    selection: SourceSelection,
    segment: bigint | undefined,
  ): ListingReader {
    const { fs } = listed
    const { includesDeleted, corrects, follow, highWatermark } = selection
    // A pass that continues after a change by a broker reads the whole partition, and so finds its
    // transactions anew.
    const joined = segment === undefined ? undefined : this.#options.joined?.reader
    const shared = joined?.decidesFor(listed, selection) === true ? joined : undefined
    // A pass that corrects the names of misnamed segments may have another last segment, so it does
    // not share the log end.
    const keepsEnd =
      this.#pins !== undefined &&
      fs.canPin &&
      corrects !== true &&
      segment === this.#options.segment
    const reader = new ListingReader(listed, {
      end: keepsEnd ? this.#ends.get(listed) : undefined,
      transactions: shared && (() => shared.transactions(selection)),
      lookahead: shared && (() => shared.lookahead(selection)),
      logStartOffset: includesDeleted === true ? undefined : state.logStartOffset,
      highWatermark: highWatermark?.() ?? highWatermarkFor(selection, state),
      segment,
      corrects: corrects === true && follow !== true,
    })
    if (keepsEnd) this.#ends.set(listed, reader.end)
    const last = fs.logNames.at(-1) ?? ''
    // Only the bytes up to the log end are needed, so a truncation beyond it does not outdate the
    // listing.
    if (follow !== true && (segment === undefined || last === logFileName(segment)))
      fs.needOnly(last, reader.end.position)
    return reader
  }
}

/**
 * The log end of each pinned partition, as it was when reading began in the first partition of its
 * topic.
 */
const PINNED_ENDS = new WeakMap<ListedPartition, ListingEnd>()

/**
 * Records the log end of a partition that is pinned ahead of its turn. The partitions of a topic
 * must end at the same moment, or a read would get only the part of a concurrent import that went
 * to the later ones.
 */
function fixEnd(listed: ListedPartition): void {
  const { end } = new ListingReader(listed, { logStartOffset: storedStartOf(listed) })
  requireFinished(listed)
  PINNED_ENDS.set(listed, end)
}

/**
 * The offset for each timestamp, cached per listing. A search by time reads the segments before its
 * result, which are not pinned, so the passes over one listing share the first answer.
 */
const startsOfTimes = weaklyMemoized((listed: ListedPartition) =>
  memoized((timestamp: bigint) => {
    const options = { logStartOffset: storedStartOf(listed) }
    return new ListingReader(listed, options).startOfTime(timestamp)
  }),
)

/**
 * Estimates the segments that a selection needs, so that they can be pinned before its pass has
 * counted the last records.
 */
function likelyRange(listed: ListedPartition, selection: SourceSelection): SegmentRange {
  const { startAt, startTimestamp, last, endOffset: to, maxRecords } = selection
  const activeBase = offsetOfFileName(listed.fs.logNames.at(-1) ?? '') ?? 0n
  if (last !== undefined) return { from: lowest(activeBase, to) - BigInt(last), to }
  if (startAt === 'latest') return { from: MAX_INT64 }
  if (typeof startAt === 'bigint') return { from: startAt, to, maxRecords }
  const from = startTimestamp === undefined ? 0n : startsOfTimes(listed)(startTimestamp)
  return { from, to, maxRecords }
}

/**
 * Returns the high watermark from the checkpoint. Only `read_committed` stops there. For any other
 * isolation it merely saves requests to a bucket, so a failed read is ignored.
 */
function highWatermarkFor(
  { isolation }: SourceSelection,
  state: CheckpointedOffsets | undefined,
): bigint | undefined {
  const read = (): bigint | undefined => state?.highWatermark
  return isolation === 'read_committed' ? read() : bestEffort(read)
}

function startOf(logNames: readonly string[], state: CheckpointedOffsets): bigint {
  return highest(0n, offsetOfFileName(logNames[0] ?? ''), state.logStartOffset)
}

/**
 * Wraps a pass so that it also delivers notes, reports where it stops for an open transaction, and
 * ends quietly at the unused space of a preallocated segment.
 * @param parts.next replaces the pass's own `next`
 */
function annotatedPass(
  partition: ListedPartition,
  pass: ListingPass,
  selection: SourceSelection,
  parts: {
    readonly notes: ReadEvent[]
    readonly next: (() => ReadEvent | undefined) | undefined
    readonly endOffset: bigint | undefined
  },
): AnnotatedListingPass {
  const { follow, highWatermark, onStop } = selection
  const { notes, next = (): ReadEvent | undefined => pass.next(), endOffset } = parts
  const noteDoubts = (): void => {
    for (const doubt of pass.newDoubts().toReversed())
      notes.push({ kind: 'note', text: doubtText(doubt, partition.displayPath) })
  }
  noteDoubts()
  // A pass that follows waits at any incomplete end, and the high watermark of a writer in this
  // process lies before any unused space.
  const endsAtSpace = follow !== true && highWatermark === undefined
  let isAtSpace = false
  const nextBeforeSpace = (): ReadEvent | undefined => {
    const event = isAtSpace ? undefined : next()
    const isAtEnd = event === undefined || event.kind === 'tail'
    const offset = isAtEnd
      ? pass.undecidedOffset
      : event.kind === 'note'
        ? event.stopsAt
        : undefined
    if (offset !== undefined && follow !== true) onStop?.({ partition: partition.name, offset })
    const space = endsAtSpace && event?.kind === 'tail' && findUnusedSpace(partition, event.error)
    if (!space) return event
    isAtSpace = true
    return space.note === undefined ? undefined : { kind: 'note', text: space.note }
  }
  return {
    startOffset: pass.startOffset,
    endOffset,
    get nextOffset() {
      return pass.nextOffset
    },
    get isDone() {
      return pass.isDone
    },
    next: () => notes.pop() ?? nextBeforeSpace(),
    nextWindow: () => pass.nextWindow(),
    refresh: () => {
      pass.refresh(highWatermarkFor(selection, logDirStateOf(partition)))
      noteDoubts()
    },
    close: () => pass.close(),
  }
}

/** Returns an empty pass, for a file that ends before the selection begins. */
function emptyPass(offset: bigint): AnnotatedListingPass {
  const nothing = (): undefined => undefined
  return {
    startOffset: offset,
    nextOffset: offset,
    endOffset: offset,
    isDone: true,
    next: nothing,
    nextWindow: nothing,
    refresh: nothing,
    close: nothing,
  }
}

/**
 * Whether this file is the first of a log's named files that has selected records from `offset` on.
 * Only that file reports the stop, so that the note appears once.
 */
function isFirstAfter(
  joined: JoinedPart | undefined,
  offset: bigint,
  startAt: SourceSelection['startAt'],
): boolean {
  if (joined === undefined) return true
  const asked = typeof startAt === 'bigint' ? startAt : undefined
  return joined.file.segment <= highest(offset, asked, joined.reader.log.placed[0].from)
}

/**
 * Returns a note if `read_committed` stops early because of the checkpoint's high watermark. A
 * broker's own high watermark can be far beyond its checkpoint, so its consumers get records that
 * this pass leaves out.
 */
function checkpointNotes(
  { name }: PartitionPath,
  { highWatermark, logEndOffset }: ListingReader,
  { lastStableOffset }: ListingPass,
  selection: SourceSelection,
): ReadEvent[] {
  if (lastStableOffset === undefined || highWatermark >= logEndOffset) return []
  // A pass that follows waits for the next checkpoint, and a writer in this process needs none.
  if (selection.follow === true || selection.highWatermark !== undefined) return []
  // Only the end of the selection is compared, because a search for the last records that finds
  // none begins at the log end.
  if (lastStableOffset >= lowest(logEndOffset, selection.endOffset)) return []
  const text =
    `reading of ${name} stops at offset ${lastStableOffset}: the log ends at ${logEndOffset}, but its high watermark in the ` +
    `checkpoint is ${highWatermark}. The checkpoint lags while a writer runs and after a crash, so committed records may be missing; without --isolation they are read`
  return [{ kind: 'note', text }]
}

function remoteNote({ name }: PartitionPath, remote: Tiering): ReadEvent {
  const text = `${remoteOffsetsText(name, remote)}; those records are left out. ${REMOTE_HINT}`
  return { kind: 'note', text }
}

function remoteOmission({ name, dir }: PartitionPath, remote: Tiering): ReadEvent {
  const error = new InvalidArgumentError(remoteOffsetsText(name, remote), {
    file: dir,
    hint: `offset: ${remote.localLogStartOffset}n reads only what is on this disk, and readRecords with the option remote reads the bucket too`,
  })
  return { kind: 'omission', ...omissionOf(error, 'elsewhere') }
}

/**
 * Whether a read by time begins in the local segments. As in sources/locate/survey.ts, it does if
 * the first local record is not later than the start time.
 */
function isTimeOnDisk(reader: ListingReader, { startTimestamp }: SourceSelection): boolean {
  return (
    startTimestamp !== undefined && reader.startOfTime(startTimestamp + 1n) > reader.logStartOffset
  )
}

/**
 * Throws OffsetOutOfRangeError for a start offset that lies below the local segments of a tiered
 * partition.
 */
function refuseRemoteStart(
  { name, dir }: PartitionPath,
  remote: Tiering,
  offset: SourceSelection['startAt'],
): void {
  if (typeof offset !== 'bigint' || offset >= remote.localLogStartOffset) return
  const message =
    offset < remote.logStartOffset
      ? `offset ${offset} is outside the log, which begins at ${remote.logStartOffset}`
      : `offset ${offset} is not on this disk`
  throw new OffsetOutOfRangeError(`${message}: ${remoteOffsetsText(name, remote)}`, {
    file: dir,
    offset,
    hint: `${REMOTE_HINT}; --offset ${remote.localLogStartOffset} is the first one on this disk`,
  }).withNearest(offset < remote.logStartOffset ? remote.logStartOffset : offset)
}
