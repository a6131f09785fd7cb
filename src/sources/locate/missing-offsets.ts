import { basename, dirname, join, resolve } from 'node:path'
import { countUpTo } from '../../base/collections/count-while.ts'
import { highest, lowest } from '../../base/collections/highest.ts'
import { METADATA_TOPIC } from '../../internal-topics/metadata/log.ts'
import type { PartitionState } from '../../internal-topics/metadata/partition-state.ts'
import { ifReadable, logDirectoryAt } from '../../internal-topics/placement/directories.ts'
import { MIRROR_NAME } from '../../internal-topics/placement/mirror-directory.ts'
import { readMirrorState } from '../../internal-topics/placement/mirror-state.ts'
import { NodeLayout } from '../../internal-topics/placement/node-layout.ts'
import { isTiered, remoteOffsetsOf } from '../../internal-topics/placement/tiering.ts'
import {
  type ConfigProperties,
  hasLiveWriter,
  isLivePartitionFolder,
  logFileName,
  offsetIndexFileName,
  parsePartitionFolder,
  readSnapshotFile,
  snapshotFileName,
  timeIndexFileName,
} from '../../storage/index.ts'
import { isRewrittenSegment, segmentEndOf } from '../scan/segment-probes.ts'
import { type Absence, reportedPart } from './absence.ts'
import { FormerLog, type LogPlace } from './former-log.ts'
import { nodeAround } from './resolve-path.ts'

/** The offsets from `from` on and below `to`. */
export interface OffsetSpan {
  readonly from: bigint
  readonly to: bigint
}

export interface MissingOffsetsOptions {
  /** The topic configs that the user gave. */
  readonly config?: ConfigProperties | undefined
  /** From a caller that has walked the whole log: the last segment from within which records were removed, or -1. */
  readonly lastRewritten?: bigint | undefined
}

/** The offset after the last batch of each segment, by base offset. Segments that end in damage are left out. */
export type SegmentEnds = ReadonlyMap<bigint, bigint>

type Verdict = Pick<Absence, 'fate' | 'evidence'>

const lost = (evidence: Absence['evidence']): Verdict => ({ fate: 'lost', evidence })
const removed = (evidence: Absence['evidence']): Verdict => ({ fate: 'removed', evidence })
const unknown = (evidence: Absence['evidence']): Verdict => ({ fate: 'unknown', evidence })

/**
 * The one place that decides whether offsets that no segment has are lost, removed or unknown. A gap inside a segment is never a
 * loss, because no fault takes whole batches out of a file, and `erase` leaves no other gaps.
 *
 * A broker may be writing unnoticed, so whatever looks like a loss is read a second time before it counts.
 */
export class MissingOffsets {
  readonly #log: LogPlace
  readonly #options: MissingOffsetsOptions
  readonly #topic: string
  readonly #former: FormerLog
  /** The segments of this range are empty up to the last, which was probed. */
  #probed = { from: -1n, to: -1n, isRewritten: false }
  #knownPolicy: 'compact' | 'delete' | 'unknown' | undefined

  constructor({ fs, dir, node, keptStartOffset }: LogPlace, options: MissingOffsetsOptions = {}) {
    this.#log = { fs, dir: resolve(dir), node: node ?? nodeAround(fs, dir), keptStartOffset }
    this.#options = options
    this.#topic = parsePartitionFolder(basename(this.#log.dir))?.topic ?? ''
    this.#former = new FormerLog(this.#log, 'last-read')
  }

  /** The files as they were listed, for a caller that reads the same log. */
  get former(): FormerLog {
    return this.#former
  }

  /**
   * All that is lost or unknown in a range, in order.
   * @param ends from a caller that has walked the segments; otherwise the last batches of each are read
   */
  within(range: Parameters<typeof reportedPart>[1] = {}, ends?: SegmentEnds): Absence[] {
    const { bases } = this.#former
    const after = bases.map((base, at) => {
      const to = bases[at + 1]
      if (range.to !== undefined && base >= range.to) return undefined
      const from = ends?.get(base)
      if (to === undefined) return this.atEnd(from)
      if (to <= (range.from ?? 0n)) return undefined
      return ends === undefined ? this.before(to) : this.between({ from: from ?? to, to })
    })
    return [this.atStart(), ...after].flatMap((each) => reportedPart(each, range))
  }

  /** The offsets right before the segment that begins at an offset; undefined if none begins there. */
  before(to: bigint): Absence | undefined {
    const { fs, dir, bases } = this.#former
    if (to === bases[0]) return this.atStart()
    if (this.#segmentOf(to) !== to || to <= this.#localStart) return undefined
    const end = segmentEndOf(fs, dir, this.#segmentOf(to - 1n))
    return end?.isClean === true ? this.between({ from: end.nextOffset, to }) : undefined
  }

  /** The offsets before the first segment, if the log began earlier. */
  atStart(): Absence | undefined {
    return this.#startOf(this.#former) && this.#startOf(new FormerLog(this.#log))
  }

  /**
   * The offsets between the last batch of a segment and the next segment.
   * @param isInReplica another replica with the same history has some of them
   */
  between({ from: first, to }: OffsetSpan, isInReplica = false): Absence | undefined {
    if (first >= to) return undefined
    const where = 'between'
    const from = highest(first, this.#localStart)
    if (from >= to) return { from: first, to, where, ...removed('log-start') }
    return { from, to, where, ...this.#judgeGap({ from: first, to }, isInReplica) }
  }

  /**
   * The offsets after the last intact batch, if the log was once longer.
   * @param isDamaged the caller has found damaged bytes after that batch
   */
  atEnd(logEndOffset = this.#readEnd(), isDamaged = false): Absence | undefined {
    if (logEndOffset === undefined) return undefined
    if (this.#endOf(this.#former, logEndOffset, isDamaged) === undefined) return undefined
    const former = new FormerLog(this.#log)
    if (hasLiveWriter(former.fs, former.dir, former.root?.root)) return undefined
    const last = former.bases.at(-1)
    if (isDamaged || last === undefined) return this.#endOf(former, logEndOffset, true)
    const end = segmentEndOf(former.fs, former.dir, last)
    if (end === undefined || end.nextOffset > logEndOffset) return undefined
    return this.#endOf(former, logEndOffset, !end.isClean)
  }

  /** The cleaner works on the topic, or once did. */
  get isCompacted(): boolean {
    return this.#former.cleanedTo !== undefined || this.#policy === 'compact'
  }

  /** Whether compaction may have removed offsets of a range below the active segment. */
  compactionAt({ from, to }: OffsetSpan): 'certain' | 'possible' | undefined {
    const { cleanedTo } = this.#former
    // The cleaner has left its gaps even if the topic is not compacted any more.
    if (from < (cleanedTo ?? 0n)) return 'certain'
    if (this.#policy === 'delete') return undefined
    // A follower copies the gaps of its leader, whatever its own cleaner has done.
    if (this.#isRewrittenFrom(to)) return 'certain'
    if (cleanedTo !== undefined) return undefined
    const isEmptied = this.#segmentOf(from) === from && !this.#isIndexed({ from, to })
    const mayBe = this.#policy === 'compact' || isEmptied || this.#isRewrittenBefore(from)
    return mayBe ? 'possible' : undefined
  }

  #readEnd(): bigint | undefined {
    const { fs, dir, bases } = this.#former
    const last = bases.at(-1)
    return last === undefined ? undefined : segmentEndOf(fs, dir, last)?.nextOffset
  }

  #judgeGap(gap: OffsetSpan, isInReplica: boolean): Verdict {
    const { cleanedTo, snapshots } = this.#former
    if (!this.isCompacted && this.#policy === 'delete') return lost('policy')
    if (this.#isIndexed(gap)) return lost('index')
    if (isInReplica && !this.isCompacted) return lost('replica')
    const from = highest(gap.from, cleanedTo)
    if (from >= gap.to || this.#isRewrittenFrom(gap.to)) return removed('compaction')
    // A cleaning that has not ended has rewritten segments above its checkpoint.
    const isDirty = this.#segmentOf(gap.from) >= (cleanedTo ?? 0n)
    if (isDirty && this.#isRewrittenBefore(gap.from)) return removed('compaction')
    if (cleanedTo === undefined || !snapshots.includes(from)) return unknown('gap')
    // A follower also leaves a snapshot where it stops, and its leader may compact the next offsets before it returns.
    return from === cleanedTo || this.#isOnlyReplica ? lost('snapshot') : unknown('gap')
  }

  get #isOnlyReplica(): boolean {
    return this.#state?.replicas.length === 1
  }

  /** A replica that Kafka can elect has all offsets below its high watermark. */
  get #isInSync(): boolean {
    const { fs, dir } = this.#log
    const { isr = [], eligibleLeaderReplicas = [] } = this.#state ?? {}
    const { nodeId = -1 } = logDirectoryAt(fs, dirname(dir)).meta ?? {}
    return this.#isOnlyReplica || [...isr, ...eligibleLeaderReplicas].includes(nodeId)
  }

  /** A mirror is a follower, although its own metadata log makes it the only replica. */
  get #state(): PartitionState | undefined {
    const { fs, dir, node } = this.#log
    const { partition = -1 } = parsePartitionFolder(basename(dir)) ?? {}
    if (fs.exists(join(dirname(dir), MIRROR_NAME))) return undefined
    return node?.topic(this.#topic)?.partitions.get(partition)
  }

  /** Whether an index names offsets of a gap. The cleaner and `erase` remove or rebuild all indexes. */
  #isIndexed({ from, to }: OffsetSpan): boolean {
    const former = this.#former
    const { fs, dir, lostBases } = former
    const isThere = (base: bigint): boolean => fs.exists(join(dir, offsetIndexFileName(base)))
    if (lostBases.some((base) => base >= from && base < to && isThere(base))) return true
    const segment = this.#segmentOf(from)
    const indexed = former.indexedBeyond(segment, from)
    if (indexed === undefined || indexed > to) return false
    return (segmentEndOf(fs, dir, segment)?.nextOffset ?? to) <= from
  }

  #isRewrittenFrom(offset: bigint): boolean {
    const { lastRewritten } = this.#options
    if (lastRewritten !== undefined) return lastRewritten >= offset
    if (offset < this.#probed.from || offset > this.#probed.to) {
      const { fs, dir, bases } = this.#former
      const hasBatches = (base: bigint): boolean =>
        fs.stat(join(dir, logFileName(base)))?.size !== 0
      const to = bases.find((base) => base >= offset && hasBatches(base)) ?? bases.at(-1) ?? offset
      this.#probed = { from: offset, to, isRewritten: isRewrittenSegment(fs, dir, to) }
    }
    return this.#probed.isRewritten
  }

  #isRewrittenBefore(offset: bigint): boolean {
    const { lastRewritten } = this.#options
    if (lastRewritten !== undefined) return lastRewritten >= (this.#former.cleanedTo ?? 0n)
    return isRewrittenSegment(this.#former.fs, this.#former.dir, this.#segmentOf(offset))
  }

  #segmentOf(offset: bigint): bigint {
    const { bases } = this.#former
    return bases[countUpTo(bases, offset) - 1] ?? -1n
  }

  get #policy(): 'compact' | 'delete' | 'unknown' {
    return (this.#knownPolicy ??= this.#readPolicy())
  }

  #readPolicy(): 'compact' | 'delete' | 'unknown' {
    const { fs, dir, node = new NodeLayout([], { fs }) } = this.#log
    const { config: given = {} } = this.#options
    const topic = this.#topic
    if (node.compactionOf(topic, given) !== undefined || node.wasCleaned(topic)) return 'compact'
    if ('cleanup.policy' in given) return 'delete'
    const mirrored = readMirrorState(fs, dirname(dir))?.topics.find((each) => each.topic === topic)
    return node.configsOf(topic) === undefined || mirrored?.configs === 'unread'
      ? 'unknown'
      : 'delete'
  }

  /** The segments in a bucket are judged where they are joined. */
  get #localStart(): bigint {
    const { fs, dir } = this.#log
    return highest(this.#former.logStartOffset, fs.mounts?.remotePartOf(dir)?.localLogStartOffset)
  }

  /** Retention removes the indexes of a segment, and its leader epochs. If they are still there, the log began earlier. */
  #startOf(former: FormerLog): Absence | undefined {
    const { fs, dir } = this.#log
    const { logStartOffset, lostBases, root } = former
    const [to = 0n] = former.bases
    // The leader epochs in a bucket are as old as its segments, so they do not show what retention has removed since.
    if (to <= logStartOffset || fs.mounts?.remotePartOf(dir) !== undefined) return undefined
    const indexed = highest(logStartOffset, lostBases[0] ?? to)
    const listed = highest(logStartOffset, former.epochs[0]?.startOffset ?? to)
    const isListed = listed < indexed && listed < to && !this.#hasRemoteOffsets
    const range = { from: isListed ? listed : indexed, to, where: 'start' } as const
    if (indexed < to) return { ...range, ...lost('index') }
    if (!isListed) return undefined
    // Only the checkpoints of a log directory rule out tiered storage, and a snapshot may replace the start of the metadata log.
    const isCheckpointed =
      root !== undefined && isLivePartitionFolder(basename(dir)) && this.#topic !== METADATA_TOPIC
    // Loading removes the snapshot at the log start, and the renamed files that would show a deletion.
    const isProven = isCheckpointed && former.snapshots.includes(to)
    return { ...range, ...(isProven ? lost('epochs') : unknown('epochs-alone')) }
  }

  /** A given config overrules what the checkpoints suggest, but not the metadata log. */
  get #hasRemoteOffsets(): boolean {
    const { config = {} } = this.#options
    const tiering = remoteOffsetsOf(this.#log.node, this.#log.dir)
    if (!('remote.storage.enable' in config)) return tiering !== undefined
    return tiering?.isCertain === true || isTiered(new Map(Object.entries(config)))
  }

  /** A follower that is behind has nothing that names a later offset. */
  #endOf(former: FormerLog, end: bigint, hasBadBytes: boolean): Absence | undefined {
    const { recoveryPoint, highWatermark, cleanShutdown = false } = former.root ?? {}
    const [segment = end, snapshot] = [former.bases.at(-1), former.snapshots.at(-1)]
    const lostBase = former.lostBases.findLast((base) => base >= end)
    const isDamaged = hasBadBytes || lostBase !== undefined
    const [flushed = 0n, committed = flushed] = [recoveryPoint ?? highWatermark, highWatermark]
    // One checkpoint alone may be a wrong line, so it proves a loss only together with other evidence.
    const byBoth = lowest(flushed, committed)
    const byOne = cleanShutdown ? flushed : highest(flushed, committed)
    const isCommitted = !cleanShutdown && committed > end
    const closedAt = highest(end, snapshot, byBoth)
    const wasClosedHere = closedAt === end && snapshot === end && (end > segment || cleanShutdown)
    if (wasClosedHere && !isDamaged && !isCommitted) return undefined
    const indexed = former.indexedBeyond(lostBase ?? segment, end)
    const isShown = isDamaged || indexed !== undefined
    const epochStart = isDamaged ? former.epochs.at(-1)?.startOffset : undefined
    const to = highest(closedAt, indexed, epochStart, isShown || isCommitted ? byOne : undefined)
    const range = { from: highest(end, this.#localStart), to, where: 'end' } as const
    if (to <= range.from) return undefined
    if (closedAt > end) {
      const isProven =
        isShown ||
        (byBoth > end && (!this.#looksCut(former, end, byBoth) || this.#isInSync)) ||
        (!(cleanShutdown && flushed === end) && this.#hasProducerFrom(closedAt, end))
      return { ...range, ...(isProven ? lost('closed') : unknown('cut-in-batch')) }
    }
    if (byOne <= end) return { ...range, ...(lostBase === undefined ? unknown : lost)('index') }
    // The copy of a running broker's directory may have newer checkpoints than logs.
    return { ...range, ...(isShown ? lost : unknown)(isCommitted ? 'high-watermark' : 'closed') }
  }

  /**
   * A follower that cuts a log inside a batch removes the whole batch, and still closes the log at the offset that it was to be cut
   * at. That leaves all files of the last segment and a snapshot at that offset, but none where a later segment began.
   *
   * Kafka: LocalLog.truncateTo
   */
  #looksCut({ fs, dir, bases, snapshots }: FormerLog, end: bigint, closedAt: bigint): boolean {
    const segment = bases.at(-1) ?? end
    if (snapshots.includes(end) && segment !== end) return false
    const names = [logFileName, offsetIndexFileName, timeIndexFileName].map((name) => name(segment))
    return [...names, snapshotFileName(closedAt)].every((name) => fs.exists(join(dir, name)))
  }

  #hasProducerFrom(snapshot: bigint, offset: bigint): boolean {
    const { fs, dir } = this.#log
    const producers = ifReadable(() => readSnapshotFile(fs, join(dir, snapshotFileName(snapshot))))
    return producers?.some(({ lastOffset }) => lastOffset >= offset) === true
  }
}
