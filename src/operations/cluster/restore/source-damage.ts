import type { KafkatsError } from '../../../errors.ts'
import { offsetOfFileName, segmentBases } from '../../../storage/index.ts'
import { type PartitionPath, rootStateOf } from '../../locate/resolve-path.ts'
import type { SelectedBatch } from '../../read/record-pass.ts'
import type { RecordSource } from '../../read/record-source.ts'
import type { RestoreDamage } from './result.ts'

/** Finds the offsets that a partition lacks, from the readable batches on both sides of its damage. */
export class SourceDamage {
  readonly found: RestoreDamage[] = []
  /** The offset after the last readable batch. */
  nextOffset: bigint
  readonly #path: PartitionPath
  readonly #isUncompacted: boolean
  #segment: string | undefined
  /** What was damaged first since the last readable batch. */
  #message: string | undefined
  #isTorn = false
  readonly #bases: readonly bigint[]
  /** It is read before the log, which a broker may be appending to. */
  readonly #state: ReturnType<typeof rootStateOf>

  constructor(path: PartitionPath, { logStartOffset = 0n }: RecordSource, isUncompacted: boolean) {
    this.#path = path
    this.#isUncompacted = isUncompacted
    this.#state = rootStateOf(path)
    this.#bases = segmentBases(path.fs, path.dir)
    const [first = 0n] = this.#bases
    this.nextOffset = first > logStartOffset ? first : logStartOffset
  }

  /** @param isTail the last segment ends inside a batch */
  add({ message }: KafkatsError, isTail = false): void {
    this.#isTorn = isTail && this.#message === undefined
    this.#message ??= message
  }

  /** Takes in a readable batch. @returns whether something is lacking before it */
  pass({ batch, segment }: SelectedBatch): boolean {
    if (segment !== this.#segment) this.#checkGap(offsetOfFileName(segment) ?? 0n)
    this.#segment = segment
    const isLacking = this.#message !== undefined
    if (isLacking) this.#report(batch.baseOffset)
    this.nextOffset = batch.lastOffset + 1n
    return isLacking
  }

  /** @returns whether the log ends in a write that a crash or a snapshot has cut, which no producer was told of as complete */
  end(): boolean {
    const { highWatermark = 0n, recoveryPoint = 0n, cleanShutdown = true } = this.#state ?? {}
    const lastBase = this.#bases.at(-1) ?? 0n
    this.#checkGap(lastBase)
    const checkpoint = highWatermark > recoveryPoint ? highWatermark : recoveryPoint
    if (checkpoint > this.nextOffset && checkpoint > lastBase) {
      this.#message ??= `the log ends before offset ${checkpoint}, which its checkpoint has reached`
    } else if (this.#isTorn && !cleanShutdown) return true
    const knownEnd = checkpoint > lastBase ? checkpoint : lastBase
    this.#report(knownEnd > this.nextOffset ? knownEnd : undefined)
    return false
  }

  #checkGap(segmentBase: bigint): void {
    if (!this.#isUncompacted || segmentBase <= this.nextOffset) return
    this.#isTorn = false
    this.#message ??= 'no segment has them, and the topic is not compacted'
  }

  #report(endOffset: bigint | undefined): void {
    const message = this.#message
    if (message === undefined) return
    this.#message = undefined
    const lacksNone = endOffset !== undefined && endOffset <= this.nextOffset
    this.found.push({
      partition: this.#path.name,
      firstOffset: lacksNone ? null : this.nextOffset,
      lastOffset: lacksNone || endOffset === undefined ? null : endOffset - 1n,
      message: lacksNone
        ? `no record is lost at offset ${this.nextOffset}, but ${message}`
        : message,
    })
  }
}
