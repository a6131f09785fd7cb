import { basename } from 'node:path'
import type { CorruptBatchError } from '../../errors.ts'
import type { Batch } from '../../records/batch.ts'
import { batchFrom, type FileSystem, hasLiveWriter } from '../../storage/index.ts'
import { PartitionWalk, readOnlyContext } from '../scan/partition-walk.ts'
import { rootStateOf, type PartitionPath } from '../locate/resolve-path.ts'

/** The place of a batch in one replica. */
export interface BatchPlace {
  /** Name of the `.log` file. */
  readonly file: string
  readonly position: number
}

export interface FirstDifference extends BatchPlace {
  /** First offset of the batch; `file` and `position` are those of A, or of B if only B has it. */
  readonly offset: bigint
  /** Null if A has nothing there. */
  readonly a: BatchPlace | null
  /** Null if B has nothing there. */
  readonly b: BatchPlace | null
}

export interface OffsetRange {
  readonly firstOffset: bigint
  /** Included. */
  readonly lastOffset: bigint
}

/** Batches that the other replica does not have, or not with the same bytes. */
export interface Alone {
  /** Runs of such batches, in order. */
  readonly ranges: readonly OffsetRange[]
  /** How many more runs there are than `ranges` lists. */
  readonly moreRanges: number
  readonly batches: number
  readonly records: number
  readonly bytes: number
}

/** Bytes of one replica that could not be compared. */
export interface ReplicaDamage {
  readonly replica: 'a' | 'b'
  /** Name of the `.log` file. */
  readonly file: string
  readonly position: number
  readonly bytes: number
  readonly message: string
}

export interface ReplicaDiff {
  /** They have the same batches, and nothing in them is damaged. */
  readonly same: boolean
  /**
   * Last offset up to which both agree from where the later of them begins; null if they agree on nothing. What follows
   * it in either would have to be removed to make them agree again.
   */
  readonly commonOffset: bigint | null
  /** Leader epoch of the batch with `commonOffset`. */
  readonly commonEpoch: number | null
  readonly firstDifference: FirstDifference | null
  readonly onlyA: Alone
  readonly onlyB: Alone
  /** In the order of the offsets. What was there in the other replica is in `onlyA` or `onlyB`. */
  readonly damage: readonly ReplicaDamage[]
  /** How many more there are than `damage` lists. */
  readonly moreDamage: number
}

/** A partition of two log directories. */
export type PartitionDiff =
  | (ReplicaDiff & { readonly partition: string })
  | { readonly partition: string; readonly onlyIn: 'a' | 'b' }

const MAX_RANGES = 1000
const MAX_DAMAGE = 1000

/**
 * Compares two replicas batch by batch in offset order, by all bytes of each batch; how they are cut into segments does not
 * matter, and what is below a log start is left out. Damage is passed and reported. Yields how many bytes of both it has
 * passed.
 */
export function* diffReplicas(
  fs: FileSystem,
  replicaA: PartitionPath,
  replicaB: PartitionPath,
): Generator<number, ReplicaDiff, void> {
  const damage = new DamageList()
  const a = new Side(fs, replicaA, damage.of('a'))
  const b = new Side(fs, replicaB, damage.of('b'))
  try {
    const comparison = new Comparison(a, b)
    while (comparison.step()) yield a.bytesPassed + b.bytesPassed
    const compared = comparison.result()
    const { list, more } = damage
    const same = compared.firstDifference === null && list.length === 0
    return { same, ...compared, damage: list, moreDamage: more }
  } finally {
    a.close()
    b.close()
  }
}

class Comparison {
  readonly #a: Side
  readonly #b: Side
  /** Offsets below it are in one replica only because it begins earlier. */
  readonly #sharedFrom: bigint | undefined
  #common: { readonly offset: bigint; readonly epoch: number } | undefined
  #differs = false
  #first: FirstDifference | null = null

  constructor(a: Side, b: Side) {
    this.#a = a
    this.#b = b
    const [startA, startB] = [a.batch?.baseOffset, b.batch?.baseOffset]
    if (startA !== undefined && startB !== undefined) {
      this.#sharedFrom = startA > startB ? startA : startB
    }
  }

  /** @returns false at the end of both */
  step(): boolean {
    const [a, b] = [this.#a, this.#b]
    const [batchA, batchB] = [a.batch, b.batch]
    if (batchA === undefined && batchB === undefined) return false
    if (batchA === undefined) this.#takeAlone(undefined, b)
    else if (batchB === undefined) this.#takeAlone(a, undefined)
    else if (isSame(batchA, batchB) || a.isCutTo(batchB) || b.isCutTo(batchA)) {
      if (!this.#differs) {
        this.#common = { offset: batchA.lastOffset, epoch: batchA.partitionLeaderEpoch }
      }
      a.pass()
      b.pass()
    } else if (batchA.lastOffset < batchB.baseOffset) this.#takeAlone(a, undefined)
    else if (batchB.lastOffset < batchA.baseOffset) this.#takeAlone(undefined, b)
    else this.#takeAlone(a, b)
    return true
  }

  /** The next batch of one side, or of both if they overlap and differ. */
  #takeAlone(a: Side | undefined, b: Side | undefined): void {
    const [batchA, batchB] = [a?.batch, b?.batch]
    const offset = [batchA?.baseOffset, batchB?.baseOffset].reduce((min, each) =>
      min === undefined || (each !== undefined && each < min) ? each : min,
    )
    const place = a?.place ?? b?.place
    if (offset === undefined || place === undefined) return
    this.#first ??= { ...place, offset, a: a?.place ?? null, b: b?.place ?? null }
    const ends = [batchA?.lastOffset, batchB?.lastOffset].filter((end) => end !== undefined)
    if (this.#sharedFrom === undefined || ends.some((end) => end >= (this.#sharedFrom ?? 0n))) {
      this.#differs = true
    }
    // If one reaches further, the rest of the other's may still overlap it.
    if (
      a !== undefined &&
      (batchB === undefined || (batchA?.lastOffset ?? 0n) <= batchB.lastOffset)
    ) {
      if (b !== undefined && batchB?.lastOffset === batchA?.lastOffset) b.takeAlone()
      a.takeAlone()
    } else b?.takeAlone()
  }

  result(): Omit<ReplicaDiff, 'same' | 'damage' | 'moreDamage'> {
    return {
      commonOffset: this.#common?.offset ?? null,
      commonEpoch: this.#common?.epoch ?? null,
      firstDifference: this.#first,
      onlyA: this.#a.alone(),
      onlyB: this.#b.alone(),
    }
  }
}

function isSame(a: Batch, b: Batch): boolean {
  // The bytes of a compressed batch of magic 0 or 1 hold its offsets; v2 has its own before them.
  return a.sizeInBytes === b.sizeInBytes && a.buffer.equals(b.buffer)
}

type OnDamage = (damage: Omit<ReplicaDamage, 'replica'>) => void

class DamageList {
  readonly list: ReplicaDamage[] = []
  more = 0

  of(replica: 'a' | 'b'): OnDamage {
    return (damage) => {
      if (this.list.length < MAX_DAMAGE) this.list.push({ replica, ...damage })
      else this.more++
    }
  }
}

/** One replica, its next batch, and what it was found to have alone. */
class Side {
  readonly #walker: PartitionWalk
  readonly #fs: FileSystem
  readonly #partition: PartitionPath
  readonly #logStartOffset: bigint
  readonly #onDamage: OnDamage
  readonly #ranges: { firstOffset: bigint; lastOffset: bigint }[] = []
  #isInRun = false
  #runs = 0
  #batches = 0
  #records = 0
  #bytes = 0
  batch: Batch | undefined
  place: BatchPlace | undefined
  bytesPassed = 0

  constructor(fs: FileSystem, partition: PartitionPath, onDamage: OnDamage) {
    this.#fs = fs
    this.#partition = partition
    this.#onDamage = onDamage
    this.#logStartOffset = rootStateOf(partition)?.logStartOffset ?? 0n
    this.#walker = new PartitionWalk(readOnlyContext(fs, partition.dir), {
      read: 'whole',
      startOffset: this.#logStartOffset,
    })
    this.#advance()
  }

  #advance(): void {
    this.batch = undefined
    this.place = undefined
    let message = ''
    for (let event = this.#walker.next(); event !== undefined; event = this.#walker.next()) {
      switch (event.kind) {
        case 'batch':
          this.batch = event.batch
          this.place = { file: event.segment, position: event.position }
          return
        case 'damage':
          ;({ message } = event.error)
          break
        case 'skipped': {
          const { file, position, bytes } = event
          this.#onDamage({ file: basename(file), position, bytes, message })
          break
        }
        case 'tail':
          this.#tail(event.error)
          return
        case 'corrected': // not asked for
        case 'passed': // only in a search
          break
      }
    }
  }

  /** An incomplete end of a log that is being written is not damage. */
  #tail({ file = '', position = 0, message }: CorruptBatchError): void {
    const { dir, root } = this.#partition
    if (hasLiveWriter(this.#fs, dir, root)) return
    const bytes = (this.#fs.stat(file)?.size ?? position) - position
    this.#onDamage({ file: basename(file), position, bytes, message })
  }

  /** Whether the other replica's batch is the part of this one's from the log start offset on, as `copy` writes it. */
  isCutTo(other: Batch): boolean {
    const { batch } = this
    const start = this.#logStartOffset
    if (batch === undefined || batch.baseOffset >= start || other.baseOffset !== start) return false
    return isSame(batchFrom(batch, start), other)
  }

  /** Continues after a batch that both have. */
  pass(): void {
    this.bytesPassed += this.batch?.sizeInBytes ?? 0
    this.#isInRun = false
    this.#advance()
  }

  /** Counts the batch as one that only this replica has, and continues. */
  takeAlone(): void {
    const { batch } = this
    if (batch === undefined) return
    const { baseOffset, lastOffset, sizeInBytes } = batch
    this.bytesPassed += sizeInBytes
    this.#batches++
    this.#bytes += sizeInBytes
    this.#records += batch.count ?? countRecords(batch)
    const range = this.#ranges.at(-1)
    if (this.#isInRun) {
      if (range !== undefined && this.#runs <= MAX_RANGES) range.lastOffset = lastOffset
    } else {
      this.#isInRun = true
      this.#runs++
      if (this.#runs <= MAX_RANGES) this.#ranges.push({ firstOffset: baseOffset, lastOffset })
    }
    this.#advance()
  }

  alone(): Alone {
    return {
      ranges: this.#ranges,
      moreRanges: this.#runs - this.#ranges.length,
      batches: this.#batches,
      records: this.#records,
      bytes: this.#bytes,
    }
  }

  close(): void {
    this.#walker.close()
  }
}

function countRecords(batch: Batch): number {
  return [...batch.records()].length
}
