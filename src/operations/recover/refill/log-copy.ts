/**
 * Reads one copy of a partition for `recover --from`, as a sequence of intact batches and damaged
 * bytes. The damaged log and all its sources are read in this way.
 */
import { basename, join } from 'node:path'
import { closeAfter } from '../../../base/close-after.ts'
import { countWhile } from '../../../base/collections/binary-search.ts'
import { ifIntact } from '../../../base/machine-failure.ts'
import { zeroedBuffer } from '../../../base/platform/allocation.ts'
import { isPlaceholder } from '../../../records/placeholder.ts'
import { type Batch, NO_PARTITION_LEADER_EPOCH } from '../../../records/batch.ts'
import { SIZE_POSITION } from '../../../records/layout.ts'
import {
  type EpochEntry,
  type FileSystem,
  knownEpochs,
  logFileName,
  offsetOfFileName,
  type SegmentContext,
  segmentBases,
  topicIdIn,
} from '../../../storage/index.ts'
import type { PartitionDir } from '../../../sources/locate/log-place.ts'
import { ExpectedLog } from '../../../sources/locate/partition/expected-log.ts'
import type { IsrMembership } from '../../../sources/locate/cluster/isr.ts'
import type { BatchClaim } from '../../../sources/scan/later-batches.ts'
import { type BatchEndPosition, HeaderCheck } from '../../../sources/scan/header-check.ts'
import { PartitionWalk, readOnlyContext } from '../../../sources/scan/partition-walk.ts'
import type { RepairTarget } from '../../repair/result.ts'

/** A batch with a correct checksum, and its place in a log. */
export interface PlacedBatch {
  readonly kind: 'batch'
  readonly replica: LogCopy
  /** The base offset of the batch's segment. */
  readonly segment: bigint
  readonly position: number
  readonly size: number
  readonly baseOffset: bigint
  /** The offset after the batch's last offset. */
  readonly endOffset: bigint
  readonly crc: number
  readonly epoch: number
  readonly maxTimestamp: bigint
  /** Whether the neighbouring batches contradict the leader epoch, which no checksum covers. */
  readonly hasFalseEpoch: boolean
  /** Whether compaction or `erase` has rewritten the batch. */
  readonly isRewritten: boolean
  /** The batch itself. It is valid only until the walk continues. */
  readonly view: Batch
}

/** Bytes of a segment that hold no intact batch. */
export interface DamagedSegmentBytes {
  /** A `tail` is the incomplete last write of a writer that crashed. */
  readonly kind: 'damage' | 'tail'
  readonly segment: bigint
  readonly position: number
  readonly end: number
}

/**
 * One copy of a partition's log: the one to be repaired, or that of a replica, a mirror or a
 * backup. It is only read.
 */
export class LogCopy implements RepairTarget {
  readonly fs: FileSystem
  readonly dir: string
  readonly displayPath: string
  readonly node: RepairTarget['node']
  /**
   * A log start offset that overrides the checkpointed one, as when other replicas show a later
   * one.
   */
  readonly keptStartOffset: bigint | undefined
  readonly bases: readonly bigint[]
  readonly topicId: string | undefined
  readonly epochs: readonly EpochEntry[]
  /**
   * Whether the copy is in the ISR. That is known only for a replica on another node of the
   * cluster.
   */
  readonly isr: IsrMembership
  readonly #context: SegmentContext
  #expectedLog: ExpectedLog | undefined
  /**
   * The check of batch headers against their neighbours. Each hole needs a walk of its own, and all
   * walks share what this check has read of the directory.
   */
  #headers: HeaderCheck | undefined

  constructor(
    fs: FileSystem,
    {
      dir,
      displayPath,
      node,
      keptStartOffset,
    }: RepairTarget & Pick<PartitionDir, 'keptStartOffset'>,
    isr: IsrMembership = 'unknown',
  ) {
    this.isr = isr
    this.#context = readOnlyContext(fs, dir)
    this.fs = this.#context.fs
    this.dir = dir
    this.displayPath = displayPath
    this.node = node
    this.keptStartOffset = keptStartOffset
    this.bases = segmentBases(this.fs, dir)
    this.topicId = topicIdIn(fs, dir)
    this.epochs = knownEpochs(fs, dir)
  }

  /** The log as its side files say that it was. */
  get expectedLog(): ExpectedLog {
    return (this.#expectedLog ??= new ExpectedLog(this))
  }

  logPath(segment: bigint): string {
    return join(this.dir, logFileName(segment))
  }

  /** Returns the size of a segment's `.log` file, or 0 if it is missing. */
  sizeOf(segment: bigint): number {
    return this.fs.stat(this.logPath(segment))?.size ?? 0
  }

  /**
   * Returns the epoch that `leader-epoch-checkpoint` has for an offset, or undefined if it has
   * none.
   */
  listedEpoch(offset: bigint): number | undefined {
    const { epochs } = this
    const begun = countWhile(epochs.length, (i) => (epochs[i]?.startOffset ?? 0n) <= offset)
    return epochs[begun - 1]?.epoch
  }

  /**
   * Whether the leader epoch of a batch of this log agrees with the checkpoint, or if that has none
   * for it, with the neighbouring batches.
   */
  hasPlausibleEpoch({ hasFalseEpoch, epoch, baseOffset }: PlacedBatch): boolean {
    if (epoch === NO_PARTITION_LEADER_EPOCH) return true
    const listed = this.listedEpoch(baseOffset)
    return listed === undefined ? !hasFalseEpoch : epoch === listed
  }

  /**
   * Yields the intact batches that have an offset from `from` up to `to`, which is excluded. It
   * leaves out placeholders, such as the empty batches that a mirror writes for offsets it has
   * missed.
   */
  *batches(from: bigint, to: bigint): Generator<PlacedBatch, void> {
    for (const batch of this.#batchesWithPlaceholders(from, to))
      if (!isPlaceholder(batch.view)) yield batch
  }

  /**
   * Whether this log is a mirror that has missed some of these offsets, and has placeholders for
   * them.
   */
  hasMissed(from: bigint, to: bigint): boolean {
    for (const { view } of this.#batchesWithPlaceholders(from, to))
      if (isPlaceholder(view)) return true
    return false
  }

  /** Yields the same batches as `batches`, and the placeholders too. */
  *#batchesWithPlaceholders(from: bigint, to: bigint): Generator<PlacedBatch, void> {
    if (from >= to) return
    for (const found of this.walk(from)) {
      if (found.kind !== 'batch') continue
      if (found.baseOffset >= to) return
      yield found
      if (found.endOffset >= to) return
    }
  }

  /**
   * Yields all batches and all damage from an offset on.
   * @param misplaced batches that are known to have wrong offsets, and count as damage
   */
  *walk(
    startOffset: bigint,
    misplaced: readonly PlacedBatch[] = [],
  ): Generator<PlacedBatch | DamagedSegmentBytes, void> {
    const active = this.bases.at(-1)
    if (active === undefined) return
    const headers = (this.#headers ??= HeaderCheck.ofPartition(this.fs, this.dir)).forNewWalk()
    let [name, segment] = ['', 0n]
    try {
      for (const event of new PartitionWalk(this.#context, {
        read: 'whole',
        startOffset,
        bases: this.bases,
        headers,
        doubtsGaps: true,
        isMisplaced: (claim, place, expected) =>
          this.#nextContradicts(claim, place, expected) ||
          misplaced.some(
            (each) => each.position + each.size === place.end && each.segment === place.segment,
          ),
      })) {
        if (event.kind === 'batch') {
          if (event.segment !== name) segment = offsetOfFileName((name = event.segment)) ?? 0n
          yield this.#toPlacedBatch(event.batch, segment, event.position, headers)
        } else if (event.kind === 'skipped') {
          const { file, position, bytes } = event
          const segment = offsetOfFileName(basename(file)) ?? 0n
          yield { kind: 'damage', segment, position, end: position + bytes }
        } else if (event.kind === 'tail') {
          const { position = 0 } = event.error
          yield { kind: 'tail', segment: active, position, end: this.sizeOf(active) }
        }
      }
    } finally {
      headers.close()
    }
  }

  /**
   * Whether the next batch shows that this batch's base offset is wrong, because it begins at the
   * offset that would follow if this batch began at `expected`. Only the next batch's offset field
   * is read, so the rest of it may be damaged.
   */
  #nextContradicts(
    claim: BatchClaim,
    { segment, end }: BatchEndPosition,
    expected: bigint,
  ): boolean {
    // The check is made only if the offsets differ in one bit, which is the usual damage. Otherwise
    // each gap of a compacted log would cost a read.
    const flipped = claim.baseOffset ^ expected
    if (claim.baseOffset <= expected || (flipped & (flipped - 1n)) !== 0n) return false
    const bytes = zeroedBuffer(SIZE_POSITION)
    closeAfter(this.fs.open(this.logPath(segment), 'read'), (file) =>
      file.read(bytes, 0, bytes.length, end),
    )
    return bytes.readBigInt64BE() === expected + claim.lastOffset - claim.baseOffset + 1n
  }

  #toPlacedBatch(
    view: Batch,
    segment: bigint,
    position: number,
    headers: HeaderCheck,
  ): PlacedBatch {
    const { sizeInBytes: size, count, lastOffset } = view
    // A compressed message of magic 0 or 1 must be decompressed to find its first offset.
    const baseOffset =
      count === undefined ? (ifIntact(() => view.baseOffset) ?? lastOffset) : view.baseOffset
    const lacksRecords = count !== undefined && count <= Number(lastOffset - baseOffset)
    return {
      kind: 'batch',
      replica: this,
      segment,
      position,
      size,
      baseOffset,
      endOffset: lastOffset + 1n,
      crc: view.crc,
      epoch: view.partitionLeaderEpoch,
      maxTimestamp: view.maxTimestamp,
      hasFalseEpoch: headers.correctEpoch(view, { segment, end: position + size }) !== undefined,
      isRewritten: lacksRecords || view.deleteHorizonMs !== undefined,
      view,
    }
  }
}

/** Whether two batches are equal in all that a checksum covers. */
export function haveSameRecords(a: PlacedBatch, b: PlacedBatch): boolean {
  return a.crc === b.crc && a.size === b.size
}
