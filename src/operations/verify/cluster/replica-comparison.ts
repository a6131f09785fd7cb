/**
 * Compares the replicas of one partition of a running cluster, for `verify --deep`.
 *
 * The comparison goes in rounds. In each, all replicas are fetched from the same offset, and their
 * batches are compared as far as every response reaches. The rest is fetched again in the next
 * round, so no bytes are kept between rounds. A fault is a range of offsets in which one replica is
 * damaged, lacks batches, or has other batches than the rest.
 */
import { isDeepStrictEqual } from 'node:util'
import { highest } from '../../../base/collections/highest.ts'
import { KafkatsError } from '../../../base/errors.ts'
import type { Batch } from '../../../records/batch.ts'
import { MAGIC_VALUE_V2 } from '../../../records/layout.ts'
import { smallestOf } from '../../diff/replica-diff.ts'
import type { OffsetRange } from '../../offset-range.ts'
import type { ServedBatches } from './served-batches.ts'

/** The number of faults that are listed for one replica. Further ones are only counted. */
const MAX_FAULTS = 10

export interface Fault {
  readonly kind: 'damaged' | 'missing' | 'diverged'
  readonly firstOffset: bigint
  lastOffset: bigint
  /** What is wrong with the first batch of the range. */
  readonly reason: string
}

export interface ComparedReplica {
  readonly broker: number
  readonly faults: Fault[]
  moreFaults: number
  /** The fault that the next bad batch extends, until the replica has a good batch again. */
  openFault?: Fault | undefined
  /** The base offset of the batch inside which the replica's last response ended. */
  cutAt?: bigint | undefined
}

/** One replica's response in a round. */
export interface ReplicaResponse extends ServedBatches {
  readonly replica: ComparedReplica
  /** Whether the broker has no batch up to its high watermark, as after compaction. */
  readonly isExhausted?: boolean
}

/** A replica's response, with the index of the first batch that has not been compared yet. */
interface Cursor {
  readonly response: ReplicaResponse
  index: number
}

/** One replica's batch at the offset that is being compared. */
interface Candidate {
  readonly replica: ComparedReplica
  readonly batch: Batch
  readonly following: Batch | undefined
}

export class ReplicaComparison {
  /** The offset below which the replicas have been compared. */
  offset = 0n
  /** The size of the batches that have been compared, in all replicas together. */
  bytes = 0
  /** Whether compaction may have removed batches, by the topic's config. */
  readonly isCompacted: boolean
  /**
   * Whether all replicas lack some offsets, or a batch has lost records. The topic was then
   * compacted once, whatever its config says today.
   */
  wasCompacted = false
  /** The first offsets that all replicas lack, although the topic is not compacted. */
  firstGap: OffsetRange | undefined
  readonly #leader: number
  #epoch = -1
  /** Whether the current step has met a fault, and how many steps in a row have. */
  #hasFault = false
  #faultSteps = 0

  constructor({ leader, isCompacted }: { leader: number; isCompacted: boolean }) {
    this.#leader = leader
    this.isCompacted = isCompacted
  }

  get isInFault(): boolean {
    return this.#faultSteps > 0
  }

  /**
   * Compares the responses of one round, and advances {@link offset}.
   * @param limit the offset from which the responses say nothing about some replica
   */
  compare(responses: readonly ReplicaResponse[], limit: bigint): void {
    const cursors = responses.map((response) => ({ response, index: 0 }))
    // A broker that skips a damaged batch skips the rest of its segment too, although a fetch from
    // a later offset finds it. So a round ends at a fault, and goes on only in a long one.
    const lastFaultStep = this.#faultSteps + (this.#faultSteps >> 3)
    let goesOn = true
    while (goesOn && this.offset < limit) {
      const from = this.offset
      this.#hasFault = false
      goesOn = this.#step(cursors, limit)
      if (this.offset > from) this.#faultSteps = this.#hasFault ? this.#faultSteps + 1 : 0
      if (this.#faultSteps > lastFaultStep) break
      if (goesOn && !this.isInFault) this.#passIfEqual(responses, limit)
    }
    for (const { replica, next } of responses) replica.cutAt = next?.baseOffset
  }

  /** Passes all batches at once in the usual case, in which the replicas returned the same bytes. */
  #passIfEqual(responses: readonly ReplicaResponse[], limit: bigint): void {
    const batches = responses[0]?.batches ?? []
    if (responses.some((response) => response.batches !== batches)) return
    for (const batch of batches) {
      const { lastOffset } = batch
      if (lastOffset < this.offset || lastOffset >= limit) continue
      if (!this.isCompacted) this.#noteCompaction(batch)
      this.#epoch = batch.partitionLeaderEpoch
      this.bytes += responses.length * batch.sizeInBytes
      this.offset = lastOffset + 1n
    }
  }

  /** Compares the replicas' next batches, and returns whether the round can continue. */
  #step(cursors: readonly Cursor[], limit: bigint): boolean {
    const heads: Candidate[] = []
    for (const cursor of cursors) {
      const { replica, batches } = cursor.response
      while ((batches[cursor.index]?.lastOffset ?? this.offset) < this.offset) cursor.index++
      const batch = batches[cursor.index]
      if (batch !== undefined) heads.push({ replica, batch, following: batches[cursor.index + 1] })
    }
    const damaged = new Map<ComparedReplica, string>()
    let isUndecided = false
    for (const { response, index } of cursors) {
      const damage = this.#damageAt(response, index, heads)
      if (damage !== undefined) damaged.set(response.replica, damage)
      else if (index === response.batches.length && !response.isExhausted) isUndecided = true
    }
    if (isUndecided) return false

    const sound = heads.filter(({ replica }) => !damaged.has(replica))
    const lowest = smallestOf(sound.map(({ batch }) => batch.lastOffset))
    if (lowest === undefined || lowest >= limit) {
      const end = lowest === undefined && damaged.size > 0 ? this.#endOfDamage(cursors) : limit
      this.#pass(damaged, end < limit ? end : limit)
      return false
    }
    const candidates = sound.filter(
      ({ batch }) => batch.lastOffset === lowest || batch.baseOffset <= lowest,
    )
    for (const { batch } of candidates) this.bytes += batch.sizeInBytes
    const best = this.#bestOf(candidates)
    const { lastOffset } = best.batch
    for (const { response } of cursors) {
      const { replica } = response
      if (damaged.has(replica)) continue
      const own = candidates.find((each) => each.replica === replica)?.batch
      if (own === undefined) {
        if (!this.isCompacted)
          this.#addFault(
            replica,
            'missing',
            lastOffset,
            'other replicas have records there, and the topic is not compacted',
          )
      } else if (agree(own, best.batch)) replica.openFault = undefined
      else {
        // Equal checksums prove equal records, so only a field outside the checksum can be wrong.
        const kind = own.crc === best.batch.crc ? 'damaged' : 'diverged'
        this.#addFault(replica, kind, lastOffset, differenceOf(own, best))
      }
    }
    if (!this.isCompacted && !this.#hasFault && damaged.size === 0) this.#noteCompaction(best.batch)
    this.#epoch = best.batch.partitionLeaderEpoch
    this.#pass(damaged, (this.#hasFault ? lastOffset : lowest) + 1n)
    return damaged.size === 0
  }

  /** Returns what is wrong with a replica at the current offset, apart from what it has there. */
  #damageAt(
    { replica, batches, damage, next }: ReplicaResponse,
    index: number,
    heads: readonly Candidate[],
  ): string | undefined {
    const batch = batches[index]
    if (batch !== undefined) {
      // A broker skips the rest of a segment at a batch whose length reaches beyond the file.
      const isSkipped =
        index === 0 && replica.cutAt === this.offset && batch.baseOffset > this.offset
      return isSkipped && !this.isCompacted ? 'the broker skips a batch there' : undefined
    }
    if (damage !== undefined || next === undefined) return damage
    // A length that is too large looks like the end of the response, until another replica shows
    // the same batch whole.
    const twin = heads.find(({ batch }) => batch.crc === next.crc)?.batch
    if (twin?.lastOffset !== next.lastOffset || twin.sizeInBytes === next.sizeInBytes)
      return undefined
    return `a batch claims ${next.sizeInBytes} bytes instead of ${twin.sizeInBytes}`
  }

  /**
   * Returns where to continue after damage that no other replica can measure. Without a credible
   * header, the steps double, so that a large range needs few fetches.
   */
  #endOfDamage(cursors: readonly Cursor[]): bigint {
    const { offset } = this
    const ends = cursors.map(({ response: { replica, next } }) =>
      next?.baseOffset === offset && next.count === Number(next.lastOffset - offset) + 1
        ? next.lastOffset + 1n
        : 2n * offset - (replica.openFault?.firstOffset ?? offset),
    )
    return highest(smallestOf(ends) ?? offset, offset + 1n)
  }

  /**
   * Chooses the batch that the others are measured by: one that fits its neighbours, then that of
   * most replicas, and then the leader's.
   */
  #bestOf(candidates: readonly Candidate[]): Candidate {
    const scoreOf = ({ replica, batch, following }: Candidate): number => {
      const epoch = batch.partitionLeaderEpoch
      const fits =
        epoch >= this.#epoch &&
        epoch <= (following?.partitionLeaderEpoch ?? epoch) &&
        (this.isCompacted || batch.baseOffset === this.offset)
      const votes = candidates.filter((other) => agree(batch, other.batch)).length
      return (
        (fits ? 2 * candidates.length : 0) + 2 * votes + Number(replica.broker === this.#leader)
      )
    }
    return candidates.reduce((best, each) =>
      agree(each.batch, best.batch) || scoreOf(each) <= scoreOf(best) ? best : each,
    )
  }

  #noteCompaction({ magic, baseOffset, lastOffset, count }: Batch): void {
    if (magic < MAGIC_VALUE_V2) return
    if (baseOffset > this.offset)
      this.firstGap ??= { firstOffset: this.offset, lastOffset: baseOffset - 1n }
    this.wasCompacted ||= baseOffset > this.offset || count !== Number(lastOffset - baseOffset) + 1
  }

  /** Moves on to `offset`, and records the offsets before it as faults of the damaged replicas. */
  #pass(damaged: ReadonlyMap<ComparedReplica, string>, offset: bigint): void {
    for (const [replica, reason] of damaged) this.#addFault(replica, 'damaged', offset - 1n, reason)
    this.offset = offset
  }

  #addFault(
    replica: ComparedReplica,
    kind: Fault['kind'],
    lastOffset: bigint,
    reason: string,
  ): void {
    this.#hasFault = true
    const { openFault, faults } = replica
    // Missing batches may be excused later as compacted, so they must not absorb another fault.
    if (openFault !== undefined && (openFault.kind !== 'missing' || kind === 'missing')) {
      openFault.lastOffset = lastOffset
      return
    }
    replica.openFault = { kind, firstOffset: this.offset, lastOffset, reason }
    const listed = faults.filter((each) => each.kind === kind).length
    if (listed < MAX_FAULTS) faults.push(replica.openFault)
    else if (kind !== 'missing') replica.moreFaults++
  }
}

/**
 * Whether two batches with common offsets have the same history. As in `diff`, records are decoded
 * only if the batches differ, as they do after compaction, and must be equal where both have one.
 */
function agree(a: Batch, b: Batch): boolean {
  if (a === b) return true
  if (a.partitionLeaderEpoch !== b.partitionLeaderEpoch) return false
  if (a.crc === b.crc) return a.lastOffset === b.lastOffset
  // Compaction keeps the first and the last offset of a batch, unless the batch has an old format.
  const isV2 = a.magic >= MAGIC_VALUE_V2 && b.magic >= MAGIC_VALUE_V2
  if (isV2 && (a.baseOffset !== b.baseOffset || a.lastOffset !== b.lastOffset)) return false
  try {
    const records = new Map(Array.from(a.records(), (record) => [record.offset, record]))
    return b.records().every((own) => isDeepStrictEqual(own, records.get(own.offset) ?? own))
  } catch (error) {
    if (error instanceof KafkatsError) return false
    throw error
  }
}

function differenceOf(own: Batch, { batch, replica }: Candidate): string {
  const other = `broker ${replica.broker} has`
  if (own.partitionLeaderEpoch !== batch.partitionLeaderEpoch)
    return `a batch has leader epoch ${own.partitionLeaderEpoch}, where ${other} ${batch.partitionLeaderEpoch}`
  if (own.lastOffset !== batch.lastOffset)
    return `a batch ends at offset ${own.lastOffset}, where ${other} ${batch.lastOffset}`
  return `${other} other records in the same leader epoch`
}
