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

const MAX_BATCHES = 16
/** Headers are read in groups. */
const GROUP_BATCHES = 64
const WINDOW_BYTES = 4096
/** One flipped bit may make an offset negative. */
const ANY_OFFSET = { first: -MAX_INT64 - 1n, last: MAX_INT64 }

/** Offsets and leader epoch of a batch, as its header claims; no checksum covers base offset and epoch. */
export interface BatchClaim {
  readonly baseOffset: bigint
  readonly lastOffset: bigint
  /** Undefined before magic 2. */
  readonly epoch: number | undefined
}

interface LaterBatch extends BatchClaim {
  readonly log: number
  readonly position: number
  readonly end: number
  readonly magic: number
  /** Undefined until somebody asks. */
  isIntact?: boolean
}

/** What is known of one log: the batches from a position on, and where the next header is. */
interface Run {
  readonly batches: LaterBatch[]
  position: number
  /** No batch is at `position`. */
  isStopped: boolean
  /** From this position on each batch begins above the end of the one before. */
  risesFrom: number
}

/**
 * The batches that follow a position in a partition, up to 16 and across segments: witnesses for what the header of one
 * batch claims. Reads each header and checksum once while the positions asked for rise. Close it.
 */
export class LaterBatches {
  readonly #fs: FileSystem
  readonly #logs: readonly string[]
  readonly #runs = new Map<number, Run>()
  #open: { readonly log: number; readonly file: OpenFile } | undefined

  /** @param logs paths of the `.log` files, in the order of their offsets */
  constructor(fs: FileSystem, logs: readonly string[]) {
    this.#fs = fs
    this.#logs = logs
  }

  /**
   * Whose checksums are right.
   * @param position at which a batch ends in the log with the number `log`
   */
  after(log: number, position: number): readonly BatchClaim[] {
    return this.#headers(log, position).filter((batch) => this.#isIntact(batch))
  }

  /** The first of them, if it is in the same log. */
  nextIn(log: number, position: number): BatchClaim | undefined {
    return this.#headers(log, position).find((batch) => batch.log === log && this.#isIntact(batch))
  }

  /** Whether one of them claims to begin at or below `offset`; computes no checksum. */
  anyBeginsUpTo(offset: bigint, log: number, position: number): boolean {
    const run = this.#runOf(log)
    passUpTo(run, position)
    this.#fill(log, run)
    const [first] = run.batches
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

  /** Makes sure that enough batches of a log are known, if it has them. */
  #fill(log: number, run: Run): void {
    if (run.isStopped || run.batches.length >= MAX_BATCHES) return
    try {
      const file = this.#file(log)
      const size = file.size()
      while (run.batches.length < GROUP_BATCHES && readNext(log, file, size, run));
    } catch (error) {
      // The walk reports a damaged object when it gets there.
      if (!(error instanceof CorruptObjectError)) throw error
      run.isStopped = true
    }
    // Of a log that is being written the same bytes may be a batch soon.
    if (run.isStopped) this.close()
  }

  #runOf(log: number): Run {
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

/** Reads the next header; false if no batch can be there. */
function readNext(log: number, file: OpenFile, size: number, run: Run): boolean {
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

/** Forgets the batches before a position, and reads on from there if it lies after all that were read. */
function passUpTo(run: Run, position: number): void {
  const { batches } = run
  while (batches[0] !== undefined && batches[0].position < position) batches.shift()
  if (position < run.position) return
  run.position = position
  run.isStopped = false
}

/** Takes small reads from a window of the file, so that the headers of small batches cost few calls. */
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
