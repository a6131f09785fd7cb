/**
 * Presents the remote segments of a tiered partition as the files of an ordinary partition
 * directory, so that all readers work on them unchanged. The segments are those of the partition's
 * chain, which is the sequence of remote segments that makes up its log
 * (sources/tiered/segment-chain.ts). A link is one element of the chain: a range of offsets with
 * the segment that has them, or without one if the range is a gap.
 *
 * A damaged object throws CorruptObjectError, unless the context has an `onDamage` callback so that
 * reading continues. The callback then receives the error, a range that cannot be read is filled
 * with zeros (`readOrFillZeros`), and a file that cannot be opened appears empty. `resultOrDamage`
 * returns that error instead of throwing it.
 */
import { CorruptObjectError } from '../../base/errors.ts'
import {
  encodeCheckpoint,
  encodePartitionMetadata,
  LEADER_EPOCH_CHECKPOINT_NAME,
  logFileName,
  PARTITION_METADATA_NAME,
  type RemotePart,
  SegmentsChanged,
  snapshotFileName,
} from '../../storage/index.ts'
import { type Bytes, bytesOf, EMPTY_CONTENT } from '../objects/bytes.ts'
import type { ChainBounds, Link } from './segment-chain.ts'
import { type CutSegment, cutSegment } from './cut-segment.ts'
import {
  gapError,
  type GuessedLog,
  guessRemoteLog,
  isConfirmed,
  lastValidOffset,
  type PlacedSegment,
  type RemoteLog,
  remoteLogOf,
  type RemoteLogSource,
} from './remote-log.ts'
import {
  resultOrDamage,
  readOrFillZeros,
  type RemoteContext,
  type RemoteSegment,
  truncatedError,
} from './remote-segment.ts'
import {
  EMPTY_FILE,
  INDEX_SUFFIXES,
  type RemoteFile,
  remoteFile,
  segmentFileName,
} from './remote-files.ts'

/**
 * The size of the stand-in for a gap, which is a segment that fails when it is read. It has room
 * for a batch header, so that readers do try to read it.
 */
const GAP_BYTES = 64

type NamedFile = readonly [name: string, file: RemoteFile]

interface BuiltView {
  readonly bounds: ChainBounds
  readonly files: ReadonlyMap<string, RemoteFile>
}

export interface ViewOptions {
  /** The topic id for the `partition.metadata` of a bucket that is read without a local log. */
  readonly topicId?: string | undefined
  /**
   * Whether the chain may be guessed from the names of the objects, without reading all manifests.
   * Set it only for a reader that wants few records, and that starts again when a wrong guess
   * throws `SegmentsChanged`.
   */
  readonly mayGuess?: boolean | undefined
}

/**
 * The virtual files of one tiered partition. If the bucket is read without a local log, an empty
 * segment follows the remote ones, as on a broker whose records are all remote.
 */
export class PartitionView {
  readonly source: RemoteLogSource
  readonly #context: RemoteContext
  readonly #options: ViewOptions
  #log: RemoteLog | undefined
  #built: BuiltView | undefined

  constructor(source: RemoteLogSource, context: RemoteContext, options: ViewOptions = {}) {
    this.source = source
    this.#context = context
    this.#options = options
  }

  get log(): RemoteLog {
    return (this.#log ??= remoteLogOf(this.source))
  }

  /** The virtual files, keyed by name. They hide local files with the same names. */
  get files(): ReadonlyMap<string, RemoteFile> {
    return this.#build().files
  }

  get remotePart(): RemotePart {
    const { logStartOffset, endOffset } = this.#build().bounds
    return {
      logStartOffset,
      localLogStartOffset: logStartOffset > endOffset ? logStartOffset : endOffset,
      lastRemoteOffset: () => lastValidOffset(this.log),
    }
  }

  #build(): BuiltView {
    if (this.#built !== undefined) return this.#built
    const mayGuess = this.#options.mayGuess === true && this.#log === undefined
    const guess = mayGuess ? guessRemoteLog(this.source) : undefined
    const bounds = guess ?? this.log
    const linked = guess
      ? guess.links.flatMap((link) => this.#guessedFiles(link, guess))
      : this.log.links.flatMap((link) => this.#linkFiles(link))
    const own = this.source.local === undefined ? this.#localStandIns(bounds) : []
    return (this.#built = {
      bounds,
      files: new Map([...linked.map((file) => this.#emptyIfDamaged(file)), ...own]),
    })
  }

  /** Returns the virtual files of one link of the chain. */
  #linkFiles(link: Link<PlacedSegment>): NamedFile[] {
    const { segment, endOffset } = link
    // No segment has these offsets, so a stand-in `.log` reports the gap when it is read.
    if (segment === undefined) return [[logFileName(link.baseOffset), this.#gapFile(link)]]
    const { remote, facts } = segment
    // The segment extends beyond its link, because it overlaps the next segment or ends in records
    // that a leader change has discarded. It appears truncated, and without its producer snapshot,
    // which describes its real end.
    if (segment.lastOffset >= endOffset) {
      let cut: CutSegment | undefined
      const open = (): CutSegment => (cut ??= cutSegment(remote, endOffset))
      const log = {
        ...remoteFile(() => open().log, remote),
        maxTimestamp: () => open().maxTimestamp,
      }
      return [
        [logFileName(remote.baseOffset), log],
        ...indexFiles(remote, facts.hasTxnIndex, (kind) => open()[kind]),
      ]
    }
    const log = {
      // The segment ends where its link does, so its files appear unchanged.
      ...remoteFile(() => this.#lazyLog(segment), remote),
      maxTimestamp: () => facts.maxTimestamp,
    }
    return [
      [logFileName(remote.baseOffset), log],
      ...indexFiles(remote, facts.hasTxnIndex, (kind) => remote.index(kind)),
      ...snapshotAfter(remote, endOffset, () => remote.index('producerSnapshot')),
    ]
  }

  /**
   * Returns a segment's `.log` in a form that can be opened without a request, because a broker
   * opens all segments when it starts.
   */
  #lazyLog({ remote, facts }: PlacedSegment): Bytes {
    return {
      size: facts.sizeInBytes,
      copy: (target, position) => {
        readOrFillZeros(this.#context, target, () => {
          const log = remote.log()
          if (position + target.length > log.size)
            throw truncatedError(remote.name, log.size, facts.sizeInBytes)
          log.copy(target, position)
        })
      },
    }
  }

  /**
   * Returns the stand-in `.log` for a gap. It fails when it is read or, if reading continues after
   * damage, when it is opened, so that {@link #emptyIfDamaged} reports the gap and makes the file
   * empty.
   */
  #gapFile(gap: Link<PlacedSegment>): RemoteFile {
    const fail = (): never => {
      throw gapError(this.source, gap, this.log)
    }
    return remoteFile(
      this.#context.onDamage === undefined ? () => ({ size: GAP_BYTES, copy: fail }) : fail,
    )
  }

  /** If reading continues after damage, makes a file that cannot be opened appear empty. */
  #emptyIfDamaged([name, file]: NamedFile): NamedFile {
    const { onDamage } = this.#context
    if (onDamage === undefined) return [name, file]
    const open = (): Bytes => {
      const bytes = resultOrDamage(() => file.open())
      if (!(bytes instanceof CorruptObjectError)) return bytes
      onDamage(bytes)
      return EMPTY_CONTENT
    }
    const size = (): number => {
      const known = resultOrDamage(() => file.size())
      return known instanceof CorruptObjectError ? 0 : known
    }
    return [name, { ...file, open, size }]
  }

  /**
   * Returns the virtual files of a link that was guessed from the names of the objects. Opening one
   * checks the guess. A wrong guess discards the view and throws `SegmentsChanged`, so that the
   * reader starts again on the real chain.
   */
  #guessedFiles({ segment, endOffset }: Link<RemoteSegment>, guess: GuessedLog): NamedFile[] {
    if (segment === undefined) return []
    const confirmed = (): RemoteSegment => {
      if (isConfirmed(segment, endOffset, guess)) return segment
      this.#log ??= remoteLogOf(this.source)
      this.#built = undefined
      throw new SegmentsChanged()
    }
    // The sizes of all segments are requested to display progress. The size of the stored objects
    // is close enough for that, and needs no manifest.
    const log = { ...remoteFile(() => confirmed().log(), segment), size: () => segment.storedBytes }
    return [
      [logFileName(segment.baseOffset), log],
      ...indexFiles(segment, true, (kind) => confirmed().index(kind)),
      ...snapshotAfter(segment, endOffset, () => confirmed().index('producerSnapshot')),
    ]
  }

  /**
   * Returns the files that a broker's local directory would have: an empty active segment, the
   * leader epochs and the topic id.
   */
  #localStandIns({ endOffset, history }: ChainBounds): NamedFile[] {
    const { topicId } = this.#options
    const text = (name: string, bytes: Buffer): NamedFile => [
      name,
      remoteFile(() => bytesOf(bytes)),
    ]
    const epochs = encodeCheckpoint(history.map(({ epoch, startOffset }) => [epoch, startOffset]))
    return [
      [logFileName(endOffset), EMPTY_FILE],
      [segmentFileName(endOffset, INDEX_SUFFIXES.offset), EMPTY_FILE],
      [segmentFileName(endOffset, INDEX_SUFFIXES.timestamp), EMPTY_FILE],
      ...(history.length === 0 ? [] : [text(LEADER_EPOCH_CHECKPOINT_NAME, epochs)]),
      ...(topicId === undefined
        ? []
        : [
            text(
              PARTITION_METADATA_NAME,
              encodePartitionMetadata(PARTITION_METADATA_NAME, { version: 0, topicId }),
            ),
          ]),
    ]
  }
}

function indexFiles(
  remote: RemoteSegment,
  hasTxnIndex: boolean,
  open: (kind: keyof typeof INDEX_SUFFIXES) => Bytes,
): NamedFile[] {
  const kinds = ['offset', 'timestamp', ...(hasTxnIndex ? (['transaction'] as const) : [])] as const
  return kinds.map((kind) => [
    segmentFileName(remote.baseOffset, INDEX_SUFFIXES[kind]),
    remoteFile(() => open(kind), remote, kind),
  ])
}

/**
 * Returns the producer snapshot of a segment, which has the state after its last offset. It also
 * hides a local snapshot with that name, because a follower of Kafka 4.1.0 that starts from the
 * bucket leaves an empty one there.
 */
function snapshotAfter(remote: RemoteSegment, endOffset: bigint, open: () => Bytes): NamedFile[] {
  return remote.id === undefined
    ? []
    : [[snapshotFileName(endOffset), remoteFile(open, remote, 'producerSnapshot')]]
}
