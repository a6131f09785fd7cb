/**
 * The innermost step of `verify`: reads one `.log` file and checks each batch's checksum, header,
 * offsets and leader epoch, and with `deep` its records. It continues after damage, and reports
 * which bytes and offsets are lost. A `LogVisitor` receives each batch, so that the indexes and the
 * producer state are checked in the same pass (operations/verify/segment.ts).
 */
import { MAX_INT32 } from '../../base/bytes/limits.ts'
import { zeroedBuffer } from '../../base/platform/allocation.ts'
import { type Batch, NO_PARTITION_LEADER_EPOCH } from '../../records/batch.ts'
import { batchAt } from '../../records/batches.ts'
import {
  HEADER_SIZE_UP_TO_MAGIC,
  LEGACY_HEADER_V0_BYTES,
  LOG_OVERHEAD_BYTES,
  MAGIC_POSITION,
  MAGIC_VALUE_V2,
  MAX_OFFSET_DELTA,
  SIZE_POSITION,
} from '../../records/layout.ts'
import { RecordBatch } from '../../records/record-batch.ts'
import {
  type DamagedBatch,
  hasRightCrc,
  headerProblem,
  type LogProblem,
  LogWalk,
  type UnreadableRange,
  type OffsetBounds,
  type OpenFile,
} from '../../storage/index.ts'
import { type FindingCode, type FindingReporter, offsetsAre } from '../../sources/finding.ts'
import type { BatchesAhead } from '../../sources/parallel/chunks.ts'
import {
  verifyBatchHeader,
  verifyControlBatch,
  verifyRecords,
} from '../../sources/scan/record-check.ts'
import {
  type BatchEndPosition,
  claimOf,
  type HeaderCheck,
  type OffsetProblem,
} from '../../sources/scan/header-check.ts'
import type { PartitionWatcher } from './watcher.ts'

const MAX_OFFSET = 0x7fffffffffffffffn
/** The size of the two length fields, for key and value, that every message of magic 0 or 1 has. */
const LEGACY_LENGTHS_BYTES = 8
const YIELD_EVERY_BYTES = 8 * 1024 * 1024
/** The largest control batch that is read and checked. Kafka writes none that is larger. */
const MAX_CONTROL_BYTES = 1024 * 1024
const OFFSET_BYTES = 8
/**
 * The finding codes for faults in a complete header. Other problems are reported by the range of
 * bytes that is lost.
 */
const PROBLEM_CODES: Readonly<Partial<Record<LogProblem['kind'], FindingCode>>> = {
  size: 'L3-batch-too-small',
  magic: 'L2-unknown-magic',
  crc: 'L4-crc-mismatch',
}

const OFFSET_CODES: Readonly<Record<OffsetProblem['kind'], FindingCode>> = {
  'below-segment': 'L5-offset-below-base',
  'not-rising': 'L7-offsets-not-rising',
  'next-segment': 'N1-segments-overlap',
  contradicted: 'L7-offsets-not-rising',
}

/**
 * A batch with a correct checksum and plausible offsets, with the values that the further checks
 * should use.
 */
export interface SoundBatch {
  readonly batch: Batch
  readonly position: number
  /**
   * The first offset. For a compressed message of magic 0 or 1, it is the lowest value that this
   * can have.
   */
  readonly baseOffset: bigint
  readonly lastOffset: bigint
  /** The offset after `lastOffset`. */
  readonly nextOffset: bigint
  /**
   * The largest timestamp of the batch. It is copied here because reading it from the header again
   * costs more than the checksum of a small batch.
   */
  readonly maxTimestamp: bigint
  /**
   * The leader epoch in the header, or that of the neighbouring batches if they show the header's
   * to be wrong.
   */
  readonly leaderEpoch: number
}

/** Receives the batches and the damage of a `.log` file, in file order. */
export interface LogVisitor {
  batch(sound: SoundBatch): void
  /** Called for a batch at this byte position whose contents or offsets cannot be trusted. */
  damagedBatch(position: number): void
  /** Called for the bytes from `position` up to `end`, in which no batch can be found. */
  unreadableRange(position: number, end: number): void
}

export interface LogCheckOptions {
  readonly file: OpenFile
  /** The number of bytes to check, from the start of the file. */
  readonly size: number
  /** The base offset from the file's name, or undefined if the name has none. */
  readonly baseOffset: bigint | undefined
  /** The offset after the last batch of the previous segments, or undefined if it is unknown. */
  readonly expectedOffset: bigint | undefined
  /** The base offset of the next segment, or undefined for the last segment. */
  readonly nextBaseOffset: bigint | undefined
  /** Whether to decompress and decode every record too. */
  readonly deep: boolean
  /**
   * Whether a Kafka newer than all known releases wrote the log. Anything unknown in an intact
   * batch is then only a note.
   */
  readonly isOfNewerKafka?: boolean | undefined
  /**
   * The check that finds wrong offsets and leader epochs, which no checksum covers, by comparing a
   * batch with its neighbours.
   */
  readonly headers: HeaderCheck
  /**
   * The headers of the batches that worker threads have already found intact, or undefined if there
   * are no workers.
   */
  readonly ahead?: BatchesAhead | undefined
  readonly reporter: FindingReporter
  readonly visitor: LogVisitor
  readonly watcher?: PartitionWatcher | undefined
}

/** The totals of one `.log` file, as plain data. */
export interface LogTotals {
  readonly batches: number
  readonly records: number
  /** The base offset of the first valid batch, or undefined if there is none. */
  readonly firstOffset: bigint | undefined
  /** The last offset of the last valid batch, or undefined if there is none. */
  readonly lastOffset: bigint | undefined
  readonly maxTimestamp: bigint
  /** The last offset of the first batch that has `maxTimestamp`. */
  readonly maxTimestampOffset: bigint | undefined
  readonly lastMagic: number | undefined
  /** Whether any part of the file cannot be trusted. */
  readonly isDamaged: boolean
  /** The byte position after the last batch. */
  readonly end: number
  /** The number of zero bytes that end the file, such as preallocated space. */
  readonly zeroTailBytes: number
}

/**
 * Reads a `.log` file from its first byte to its last, checks every batch, and continues after
 * damage. It yields the byte position that it has reached every 8 MiB, and returns the totals.
 */
export function* checkLog(options: LogCheckOptions): Generator<number, LogTotals, void> {
  using check = new LogCheck(options)
  let yieldAt = YIELD_EVERY_BYTES
  while (check.step()) {
    if (check.position < yieldAt) continue
    yield check.position
    yieldAt = check.position + YIELD_EVERY_BYTES
  }
  return check.totals()
}

class LogCheck {
  readonly #options: LogCheckOptions
  readonly #walk: LogWalk
  /** The greatest offset that the segment can hold. */
  readonly #maxOffset: bigint
  #batches = 0
  #records = 0
  #firstOffset: bigint | undefined
  #lastOffset: bigint | undefined
  #maxTimestamp = -1n
  #maxTimestampOffset: bigint | undefined
  #lastMagic: number | undefined
  #isDamaged = false
  #end = 0
  #zeroTailBytes = 0
  /**
   * The wrong leader epoch of the previous batch, so that a run of such batches is reported once.
   * It is undefined if that batch has the right epoch.
   */
  #wrongEpoch: number | undefined
  /** The offset after the last intact batch, at which the next one is expected. */
  #expectedOffset: bigint | undefined
  /** The byte position after the last intact batch. */
  #expectedPosition = 0

  constructor(options: LogCheckOptions) {
    this.#options = options
    const { file, size, baseOffset } = options
    this.#walk = new LogWalk(file, { end: size, read: 'checked', bounds: () => this.#bounds() })
    this.#maxOffset = baseOffset === undefined ? MAX_OFFSET : baseOffset + BigInt(MAX_OFFSET_DELTA)
    this.#expectedOffset = options.expectedOffset
    if (
      baseOffset !== undefined &&
      (this.#expectedOffset === undefined || this.#expectedOffset < baseOffset)
    ) {
      this.#expectedOffset = baseOffset
    }
    if (size > MAX_INT32) {
      this.#report('L22-file-too-large', undefined, undefined, `the file has ${size} bytes`)
    }
  }

  get position(): number {
    return this.#walk.position
  }

  [Symbol.dispose](): void {
    this.#walk.close()
  }

  totals(): LogTotals {
    return {
      batches: this.#batches,
      records: this.#records,
      firstOffset: this.#firstOffset,
      lastOffset: this.#lastOffset,
      maxTimestamp: this.#maxTimestamp,
      maxTimestampOffset: this.#maxTimestampOffset,
      lastMagic: this.#lastMagic,
      isDamaged: this.#isDamaged,
      end: this.#end,
      zeroTailBytes: this.#zeroTailBytes,
    }
  }

  /**
   * Checks the next batch, or the damaged bytes in its place. Returns false at the end of the file.
   */
  step(): boolean {
    const { position } = this.#walk
    const header = this.#options.ahead?.headerAt(position)
    if (header !== undefined && this.#acceptVerified(header, position)) return true
    const event = this.#walk.next()
    if (event === undefined) return false
    if (event.kind === 'batch') {
      this.#end = this.#walk.position
      this.#checkBatch(event.batch, position, this.#options.deep)
      return true
    }
    this.#isDamaged = true
    if (event.kind === 'damaged') this.#reportDamagedBatch(event)
    else this.#reportUnreadable(event)
    return true
  }

  /**
   * Accepts a batch that a worker has found intact, without reading it again. Returns false if the
   * header is invalid or reaches beyond the bytes to check.
   */
  #acceptVerified(header: Buffer, position: number): boolean {
    const batch = batchAt(header, this.#options.file.path, position)
    const end = position + batch.sizeInBytes
    if (end > this.#options.size || headerProblem(batch) !== undefined) return false
    this.#walk.seek(end)
    this.#end = end
    this.#checkBatch(batch, position, false)
    return true
  }

  /**
   * Checks a batch with a correct checksum, adds it to the totals, and passes it to the visitor.
   * @param decode whether to read and check its records too
   */
  #checkBatch(header: Batch, position: number, decode: boolean): void {
    const { file, reporter, visitor, isOfNewerKafka = false } = this.#options
    let batch = header
    if (decode || (batch.isControl && batch.sizeInBytes <= MAX_CONTROL_BYTES)) {
      if (batch.sizeInBytes <= MAX_CONTROL_BYTES * 128) batch = this.#walk.whole(batch)
    }
    const v2 = batch instanceof RecordBatch ? batch : undefined
    const delta = v2 === undefined ? 0 : Math.max(0, v2.lastOffsetDelta)
    const before = this.#expectedOffset
    const v2Offset = v2?.baseOffset
    const lastOffset = v2Offset === undefined ? batch.lastOffset : v2Offset + BigInt(delta)
    const { count, maxTimestamp } = batch
    // A compressed legacy message would have to be decompressed to count its records, so it is
    // assumed to hold all offsets since the previous batch.
    const isWrapper = count === undefined
    const baseOffset =
      v2Offset !== undefined
        ? v2Offset
        : isWrapper && before !== undefined && before < lastOffset
          ? before
          : lastOffset
    const place = { segment: this.#options.baseOffset ?? 0n, end: this.#walk.position }
    // The neighbouring batches are consulted only if this one does not begin at the expected
    // offset, or reaches into the next segment. A gap alone is legal.
    if ((before !== undefined && baseOffset !== before) || this.#isBeyondSegment(lastOffset)) {
      const problem = this.#options.headers.offsetProblem(claimOf(batch), place, {
        nextOffset: before ?? 0n,
        isAdjacent: position === this.#expectedPosition,
      })
      if (problem !== undefined) {
        this.#reportWrongOffsets(problem, position, baseOffset)
        return
      }
    }
    verifyBatchHeader(batch, file.path, reporter, isOfNewerKafka)
    this.#checkDistance(position, baseOffset, lastOffset)
    const leaderEpoch =
      v2 === undefined ? NO_PARTITION_LEADER_EPOCH : this.#checkEpoch(v2, place, position)
    if (batch.isControl && batch.isComplete)
      verifyControlBatch(batch, file.path, reporter, isOfNewerKafka)
    this.#batches++
    const counted = isWrapper ? Number(lastOffset - baseOffset) + 1 : Math.max(0, count)
    const found = decode && batch.isComplete ? verifyRecords(batch, file.path, reporter) : counted
    if (!batch.isControl) this.#records += found
    this.#firstOffset ??= baseOffset
    this.#lastOffset = lastOffset
    const nextOffset = lastOffset + 1n
    this.#expectedOffset = nextOffset
    this.#expectedPosition = place.end
    this.#lastMagic = batch.magic
    if (maxTimestamp > this.#maxTimestamp) {
      this.#maxTimestamp = maxTimestamp
      this.#maxTimestampOffset = lastOffset
    }
    visitor.batch({
      batch,
      position,
      baseOffset,
      lastOffset,
      nextOffset,
      maxTimestamp,
      leaderEpoch,
    })
    this.#options.watcher?.batch(batch, this.#walk)
  }

  #isBeyondSegment(lastOffset: bigint): boolean {
    const { nextBaseOffset } = this.#options
    return nextBaseOffset !== undefined && lastOffset >= nextBaseOffset
  }

  #reportWrongOffsets({ kind, text }: OffsetProblem, position: number, offset: bigint): void {
    this.#isDamaged = true
    this.#report(OFFSET_CODES[kind], position, offset, `a batch's ${text}`)
    this.#options.visitor.damagedBatch(position)
  }

  #checkDistance(position: number, baseOffset: bigint, lastOffset: bigint): void {
    const { baseOffset: segmentBase } = this.#options
    if (segmentBase === undefined || lastOffset <= this.#maxOffset) return
    this.#report(
      'L6-offset-too-far',
      position,
      baseOffset,
      `a batch ends at offset ${lastOffset}, more than ${MAX_OFFSET_DELTA} above the base ${segmentBase}`,
    )
  }

  /**
   * Reports a leader epoch that the neighbouring batches contradict, and returns the epoch that
   * further checks should use.
   */
  #checkEpoch(batch: RecordBatch, place: BatchEndPosition, position: number): number {
    const { partitionLeaderEpoch: epoch } = batch
    const correctEpoch = this.#options.headers.correctEpoch(batch, place)
    if (correctEpoch !== undefined && epoch !== this.#wrongEpoch) {
      this.#report(
        'L14-epoch-decreased',
        position,
        batch.baseOffset,
        `a batch has leader epoch ${epoch}, but the batches around it have ${correctEpoch}`,
      )
    }
    this.#wrongEpoch = correctEpoch === undefined ? undefined : epoch
    return correctEpoch ?? epoch
  }

  /**
   * Returns the offsets with which a batch may begin at the current position, for the search after
   * damage.
   */
  #bounds(): OffsetBounds {
    const { baseOffset, nextBaseOffset } = this.#options
    const last = this.#lastOffset
    const first = last === undefined ? (baseOffset ?? 0n) : last + 1n
    const limit = this.#maxOffset
    const next = nextBaseOffset === undefined ? limit : nextBaseOffset - 1n
    return { first, last: next < limit && next >= first ? next : limit }
  }

  #reportDamagedBatch({ batch, position, end, problem }: DamagedBatch): void {
    const { offset } = batch.place
    const { message } = problem.error
    this.#end = end
    if (problem.kind === 'crc') {
      this.#report(
        'L4-crc-mismatch',
        position,
        offset,
        `${message}, in a batch of ${end - position} bytes${this.#lostOffsetsText(end)}`,
      )
      this.#options.visitor.damagedBatch(position)
      return
    }
    this.#report('L2-unknown-magic', position, offset, message)
    this.#report(
      'L1-lost-range',
      position,
      this.#expectedOffset,
      `${byteRangeText(position, end)} are not a batch${this.#lostOffsetsText(end)}`,
    )
    this.#options.visitor.unreadableRange(position, end)
  }

  /**
   * Reports bytes that are no batch. The range's `next` says what the search for the next batch
   * found: a `batch`, only `zeros` or `nothing` up to the end of the file, or `unknown` if it was
   * given up.
   */
  #reportUnreadable(unreadable: UnreadableRange): void {
    const { position, end, problem, next, searchedTo } = unreadable
    if (next === 'batch') this.#end = end
    // Zeros at the end of a rolled segment stand for lost batches. In the last segment they may be
    // preallocated space.
    if (next === 'zeros' && this.#options.nextBaseOffset !== undefined) {
      this.#report(
        'L1-lost-range',
        position,
        this.#expectedOffset,
        `${byteRangeText(position, end)} at the end are zeros, and another segment follows${this.#lostOffsetsText(undefined)}`,
      )
    } else if (next === 'zeros') {
      this.#zeroTailBytes = end - position
      this.#report('L1-zero-tail', position, undefined, `${end - position} zero bytes end the file`)
    } else if (!this.#hasWrongLength(unreadable)) {
      const code = PROBLEM_CODES[problem.kind]
      const offset = code && this.#offsetAt(position)
      if (code !== undefined) this.#report(code, position, offset, problem.error.message)
      this.#reportLostBytes(unreadable)
      if (next === 'unknown') {
        this.#report(
          'L1-lost-range',
          searchedTo,
          undefined,
          `there is too much damage: the search for batches was given up at byte ${searchedTo}`,
        )
      }
    }
    this.#options.visitor.unreadableRange(position, end)
  }

  /**
   * Reports the range by where it lies: before an intact batch, at the end of a rolled segment, or
   * at the end of the log, where an incomplete batch is a torn write.
   */
  #reportLostBytes({ position, end, problem, next }: UnreadableRange): void {
    const bytes = byteRangeText(position, end)
    if (next === 'batch') {
      this.#report(
        'L1-lost-range',
        position,
        this.#expectedOffset,
        `${bytes} are not a batch${this.#lostOffsetsText(end)}`,
      )
    } else if (this.#options.nextBaseOffset !== undefined) {
      this.#report(
        'L1-incomplete-batch',
        position,
        this.#expectedOffset,
        `${bytes} at the end are an incomplete batch${this.#lostOffsetsText(undefined)}`,
      )
    } else if (problem.kind !== 'crc' && next === 'nothing') {
      if (position === 0 && !this.#beginsWithKnownMagic()) {
        this.#report(
          'L1-lost-range',
          0,
          this.#expectedOffset,
          `${bytes} hold no batch of Kafka at all`,
        )
      } else {
        this.#report(
          'L1-torn-tail',
          position,
          this.#expectedOffset,
          `${bytes} at the end are an incomplete batch`,
        )
      }
    }
  }

  /**
   * Reports a batch of which only the length field is wrong, and returns whether it is one. The
   * proof is that its checksum matches the bytes up to the next batch.
   */
  #hasWrongLength({ position, end }: UnreadableRange): boolean {
    const { file } = this.#options
    const header = this.#read(position, LEGACY_HEADER_V0_BYTES + LEGACY_LENGTHS_BYTES)
    const magic = header?.readInt8(MAGIC_POSITION)
    if (header === undefined || magic === undefined || magic < 0 || magic > MAGIC_VALUE_V2)
      return false
    const claimed = header.readInt32BE(SIZE_POSITION) + LOG_OVERHEAD_BYTES
    if (claimed === end - position || !hasRightCrc(file, position, end, magic)) return false
    this.#report(
      'L1-batch-length',
      position,
      header.readBigInt64BE(),
      `a batch of ${end - position} bytes claims to have ${claimed}; its checksum is right`,
    )
    return true
  }

  /**
   * Returns a clause for a message that names the lost offsets, or an empty string if none is known
   * to be lost. They end before the batch at the byte position `found`, or otherwise before the
   * next segment.
   */
  #lostOffsetsText(found: number | undefined): string {
    const header = found === undefined ? undefined : this.#read(found, HEADER_SIZE_UP_TO_MAGIC)
    const next =
      header?.readInt8(MAGIC_POSITION) === MAGIC_VALUE_V2
        ? header.readBigInt64BE()
        : this.#options.nextBaseOffset
    const from = this.#expectedOffset
    if (from === undefined || next === undefined || next <= from) return ''
    return `; ${offsetsAre(from, next - 1n, 'lost')}`
  }

  #offsetAt(position: number): bigint | undefined {
    return this.#read(position, OFFSET_BYTES)?.readBigInt64BE()
  }

  /** Whether the first bytes of the file could be a batch that was cut short. */
  #beginsWithKnownMagic(): boolean {
    const magic = this.#read(0, HEADER_SIZE_UP_TO_MAGIC)?.readInt8(MAGIC_POSITION) ?? 0
    return magic >= 0 && magic <= MAGIC_VALUE_V2
  }

  /** Reads bytes of the file. Returns undefined if it is too short. */
  #read(position: number, length: number): Buffer | undefined {
    const { file, size } = this.#options
    if (size - position < length) return undefined
    const bytes = zeroedBuffer(length)
    return file.read(bytes, 0, length, position) === length ? bytes : undefined
  }

  #report(
    code: FindingCode,
    position: number | undefined,
    offset: bigint | undefined,
    message: string,
  ): void {
    const { file, reporter } = this.#options
    reporter.report(code, { file: file.path, position, offset }, message)
  }
}

function byteRangeText(position: number, end: number): string {
  return `${end - position} bytes (${position} to ${end - 1})`
}
