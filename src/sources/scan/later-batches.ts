/**
 * Reads the headers of the batches after a position, for sources/scan/header-check.ts. No checksum
 * covers a batch's base offset and leader epoch, so they can be checked only against the
 * neighbouring batches. In this file, `log` is the index of a `.log` file in the partition's list
 * of them.
 */
import {
  LAST_OFFSET_DELTA_POSITION,
  LOG_OVERHEAD_BYTES,
  MAGIC_POSITION,
  MAGIC_VALUE_V2,
  OFFSET_POSITION,
  PARTITION_LEADER_EPOCH_POSITION,
  RECORD_BATCH_OVERHEAD,
  SIZE_POSITION,
} from '../../records/layout.ts'
import { CorruptObjectError } from '../../base/errors.ts'
import { MAX_INT64 } from '../../base/bytes/limits.ts'
import {
  type FileSystem,
  ForwardingFile,
  hasRightCrc,
  mayBeBatch,
  type OpenFile,
} from '../../storage/index.ts'

/** The number of following batches that are compared with a header. */
const MAX_BATCHES = 16
/** The number of headers that are read ahead at once. */
const GROUP_BATCHES = 64
const WINDOW_BYTES = 4096
/** The bounds that accept any offset, because one flipped bit may make an offset negative. */
const ANY_OFFSET = { first: -MAX_INT64 - 1n, last: MAX_INT64 }

/**
 * The offsets and the leader epoch of a batch, as its header claims them. No checksum covers the
 * base offset and the epoch.
 */
export interface BatchClaim {
  readonly baseOffset: bigint
  readonly lastOffset: bigint
  /** The leader epoch; undefined before magic 2. */
  readonly epoch: number | undefined
}

interface LaterBatch extends BatchClaim {
  readonly log: number
  readonly position: number
  readonly end: number
  readonly magic: number
  /** Whether the checksum is right; undefined until it is computed. */
  isIntact?: boolean
}

/**
 * The headers that were read ahead in one `.log` file. `position` is the byte position of the next
 * header.
 */
interface HeaderRun {
  readonly batches: LaterBatch[]
  position: number
  /** Whether no batch begins at `position`. */
  isStopped: boolean
  /** The byte position from which each batch begins above the last offset of the one before. */
  risesFrom: number
}

/**
 * The batches that follow a position in a partition, up to 16 and across segments. They are the
 * evidence for or against the claim of one batch's header. Each header and checksum is read only
 * once, as long as the positions that are asked for rise. Close it.
 */
export class LaterBatches {
  readonly #fs: FileSystem
  readonly #logs: readonly string[]
  readonly #runs = new Map<number, HeaderRun>()
  #open: { readonly log: number; readonly file: OpenFile } | undefined

  /** @param logs the paths of the `.log` files, in the order of their offsets */
  constructor(fs: FileSystem, logs: readonly string[]) {
    this.#fs = fs
    this.#logs = logs
  }

  /**
   * Returns the following batches whose checksums are right.
   * @param position the byte position at which a batch ends, in the file with the index `log`
   */
  after(log: number, position: number): readonly BatchClaim[] {
    return this.#headers(log, position).filter((batch) => this.#isIntact(batch))
  }

  /** Returns the first following batch with a right checksum in the same file, if any. */
  nextIn(log: number, position: number): BatchClaim | undefined {
    return this.#headers(log, position).find((batch) => batch.log === log && this.#isIntact(batch))
  }

  /**
   * Whether one of the following batches claims to begin at or below `offset`. It computes no
   * checksum.
   */
  anyBeginsUpTo(offset: bigint, log: number, position: number): boolean {
    const run = this.#runOf(log)
    passUpTo(run, position)
    this.#fill(log, run)
    const [first] = run.batches
    // If all the following batches are in this file and rise, the first one has the lowest offset.
    if (first !== undefined && run.batches.length >= MAX_BATCHES && run.risesFrom <= position) {
      return first.baseOffset <= offset
    }
    return this.#headers(log, position).some(({ baseOffset }) => baseOffset <= offset)
  }

  #headers(log: number, position: number): readonly LaterBatch[] {
    const found: LaterBatch[] = []
    const end = Math.min(this.#logs.length, log + MAX_BATCHES)
    for (let at = log; at < end && found.length < MAX_BATCHES; at++) {
      const run = this.#runOf(at)
      if (at === log) passUpTo(run, position)
      this.#fill(at, run)
      found.push(...run.batches.slice(0, MAX_BATCHES - found.length))
    }
    return found
  }

  /** Reads more headers of a file, unless `MAX_BATCHES` are known or the file has no more. */
  #fill(log: number, run: HeaderRun): void {
    if (run.isStopped || run.batches.length >= MAX_BATCHES) return
    try {
      const file = this.#file(log)
      const size = file.size()
      while (run.batches.length < GROUP_BATCHES && readNext(log, file, size, run));
    } catch (error) {
      // A damaged object of a bucket or an archive is reported by the reader's own walk, when that
      // gets there.
      if (!(error instanceof CorruptObjectError)) throw error
      run.isStopped = true
    }
    // The file is closed to drop its cached bytes, because a writer may soon complete a batch
    // there.
    if (run.isStopped) this.close()
  }

  #runOf(log: number): HeaderRun {
    const known = this.#runs.get(log)
    if (known !== undefined) return known
    for (const before of this.#runs.keys())
      if (before < log - MAX_BATCHES) this.#runs.delete(before)
    const run = { batches: [], position: 0, isStopped: false, risesFrom: 0 }
    this.#runs.set(log, run)
    return run
  }

  #isIntact(batch: LaterBatch): boolean {
    const { log, position, end, magic } = batch
    return (batch.isIntact ??= hasRightCrc(this.#file(log), position, end, magic))
  }

  #file(log: number): OpenFile {
    if (this.#open?.log === log) return this.#open.file
    this.close()
    const file = new HeaderWindow(this.#fs.open(this.#logs[log] ?? '', 'read'))
    this.#open = { log, file }
    return file
  }

  close(): void {
    this.#open?.file.close()
    this.#open = undefined
  }
}

/** Reads the next header into the run. Returns false if no batch can begin there. */
function readNext(log: number, file: OpenFile, size: number, run: HeaderRun): boolean {
  const { position, batches } = run
  run.isStopped = !mayBeBatch(file, position, size, ANY_OFFSET)
  if (run.isStopped) return false
  const header = Buffer.allocUnsafe(RECORD_BATCH_OVERHEAD)
  file.read(header, 0, header.length, position)
  const magic = header.readInt8(MAGIC_POSITION)
  const isV2 = magic === MAGIC_VALUE_V2
  const baseOffset = header.readBigInt64BE(OFFSET_POSITION)
  const delta = isV2 ? header.readInt32BE(LAST_OFFSET_DELTA_POSITION) : 0
  run.position += header.readInt32BE(SIZE_POSITION) + LOG_OVERHEAD_BYTES
  const before = batches.at(-1)
  if (before !== undefined && baseOffset <= before.lastOffset) run.risesFrom = position
  batches.push({
    log,
    position,
    end: run.position,
    magic,
    baseOffset,
    lastOffset: baseOffset + BigInt(delta),
    epoch: isV2 ? header.readInt32BE(PARTITION_LEADER_EPOCH_POSITION) : undefined,
  })
  return true
}

/**
 * Forgets the batches before a position. If that lies after all headers that were read, reading
 * continues from there.
 */
function passUpTo(run: HeaderRun, position: number): void {
  const { batches } = run
  while (batches[0] !== undefined && batches[0].position < position) batches.shift()
  if (position < run.position) return
  run.position = position
  run.isStopped = false
}

/**
 * Serves small reads from a cached part of the file, so that the headers of small batches cost few
 * system calls.
 */
class HeaderWindow extends ForwardingFile {
  readonly #window = Buffer.allocUnsafe(WINDOW_BYTES)
  #start = 0
  #length = 0

  override read(target: Uint8Array, targetStart: number, length: number, position: number): number {
    if (length > RECORD_BATCH_OVERHEAD) return super.read(target, targetStart, length, position)
    if (position < this.#start || position + length > this.#start + this.#length) {
      this.#start = position
      this.#length = super.read(this.#window, 0, WINDOW_BYTES, position)
    }
    const from = position - this.#start
    return this.#window.copy(target, targetStart, from, Math.min(from + length, this.#length))
  }
}
