/**
 * Compares one partition of a mirror, called A, with its leader in a running cluster, called B. A
 * mirror is a log directory in which `kafkats mirror` keeps a copy of a cluster. Both sides change
 * at their own times, so a record that only one of them has is a difference only if no later
 * append, retention or compaction explains it.
 */
import { isDeepStrictEqual } from 'node:util'
import { isUnfinished } from '../../kafka/internal-topics/placement/mirror-state.ts'
import { type Batch, NO_PARTITION_LEADER_EPOCH } from '../../records/batch.ts'
import { walkOnListing } from '../../sources/locate/partition/live-partition.ts'
import type { PartitionPath } from '../../sources/locate/resolve-path.ts'
import { mirroredTopicAt } from '../../sources/losses/mirror-gaps.ts'
import { countedAfter, type WalkOptions, walkToEnd } from '../../sources/operation.ts'
import type { OffsetRange } from '../offset-range.ts'
import { LeaderCursor, type LeaderLog } from './leader-cursor.ts'
import {
  OffsetRuns,
  recordCountOf,
  smallestOf,
  type UnmatchedBatches,
  walkReplicas,
} from './replica-diff.ts'
import { type DamagedOffsets, ReplicaLog } from './replica-log.ts'

/** The records and transaction markers that the other side should have, and lacks or has changed. */
export type UnmatchedRecords = Pick<UnmatchedBatches, 'ranges' | 'moreRanges' | 'records'>

/** The records that are no difference. Transaction markers do not count. */
interface RecordCounts {
  /** The number of records that the mirror and the cluster both have. */
  readonly equalRecords: number
  /** The number of records that have arrived in the cluster after the mirror's last one. */
  readonly newRecords: number
  /** The number of records of the mirror that the cluster has deleted or compacted away. */
  readonly keptRecords: number
  /** The number of records of the cluster that retention or compaction has removed from the mirror. */
  readonly removedRecords: number
}

export interface MirrorLogDiff extends RecordCounts {
  /** Whether both sides agree in the offsets that both should have, and the mirror is not damaged. */
  readonly same: boolean
  /** The differing records of the mirror. */
  readonly onlyA: UnmatchedRecords
  /** The differing records of the cluster, including those that are damaged in the mirror. */
  readonly onlyB: UnmatchedRecords
  /** The damaged or lost offsets of the mirror. */
  readonly damage: readonly DamagedOffsets[]
  /** The number of further damaged ranges that `damage` does not list. */
  readonly moreDamage: number
}

export interface ComparedLeader extends LeaderLog {
  /** Whether the cluster compacts the topic, or hides its configs, so that it may do so. */
  readonly mayCompact: boolean
}

/**
 * Reads both sides once, with one batch of the mirror and two responses of the cluster in memory.
 * @param leader undefined if the cluster has deleted the topic, so that all records count as kept
 * @param options.doneBytes the progress that earlier partitions have made
 */
export function diffMirrorLog(
  path: PartitionPath,
  leader: ComparedLeader | undefined,
  options: WalkOptions & { readonly doneBytes: number },
): Promise<MirrorLogDiff> {
  // The walk begins again if a running mirror replaces the segments, so `fill` must always reach
  // the cursors of the current attempt.
  let fill: (() => Promise<void> | undefined) | undefined
  const attempt = function* (listed: PartitionPath): Generator<number, MirrorLogDiff, void> {
    const b = leader && new LeaderCursor(leader)
    const a = new ReplicaLog({ path: listed, lastEpoch: NO_PARTITION_LEADER_EPOCH })
    const state = mirroredTopicAt(path)
    const comparison = new Comparison(a, b, {
      mayCompact: leader?.mayCompact === true || a.isCompacted,
      wasComplete: state === undefined || !isUnfinished(state),
    })
    fill = () => b?.fill(a.batch?.lastOffset)
    yield* walkReplicas(b ? [a, b] : [a], (lastOffset) => comparison.step(lastOffset))
    return comparison.result()
  }
  const walk = walkOnListing(path, attempt, ({ damage }) => damage[0]?.message)
  return walkToEnd(countedAfter(options.doneBytes, walk), { ...options, ready: () => fill?.() })
}

interface TopicFacts {
  readonly mayCompact: boolean
  /** Whether a run of the mirror has reached the topic's end, so that later records are new. */
  readonly wasComplete: boolean
}

/** What a batch or a record counts as. */
type Outcome = keyof RecordCounts | 'onlyA' | 'onlyB'

class Comparison {
  readonly #a: ReplicaLog
  readonly #b: LeaderCursor | undefined
  readonly #facts: TopicFacts
  readonly #counts = { equalRecords: 0, newRecords: 0, keptRecords: 0, removedRecords: 0 }
  readonly #unmatched = {
    onlyA: { runs: new OffsetRuns(), records: 0 },
    onlyB: { runs: new OffsetRuns(), records: 0 },
  }
  /** The first offset that has not been compared yet. */
  #nextOffset = 0n

  constructor(a: ReplicaLog, b: LeaderCursor | undefined, facts: TopicFacts) {
    this.#a = a
    this.#b = b
    this.#facts = facts
  }

  /** Compares the offsets up to `lastOffset`, where the current batch of at least one side ends. */
  step(lastOffset: bigint): void {
    const [a, b] = [this.#a.batch, this.#b?.batch].map((batch) =>
      batch !== undefined && batch.baseOffset <= lastOffset ? batch : undefined,
    )
    const isEqual = a !== undefined && b !== undefined && a.buffer.equals(b.buffer)
    // The mirror's cursor has checked its batch, which proves an equal one intact too.
    if (!isEqual) this.#b?.requireIntact()
    const batch = isEqual ? a : a && b ? undefined : (a ?? b)
    if (batch !== undefined && this.#isWhole(batch)) {
      const { baseOffset: firstOffset } = batch
      const outcome = isEqual ? 'equalRecords' : this.#explain(a ? 'a' : 'b', firstOffset)
      this.#count(outcome, batch, { firstOffset, lastOffset }, recordCountOf(batch))
    } else this.#compareRecords(lastOffset)
    this.#nextOffset = lastOffset + 1n
  }

  /** Whether no part of a batch was counted earlier, and no log starts inside it. */
  #isWhole({ baseOffset, lastOffset }: Batch): boolean {
    const starts = [this.#a.startOffset, this.#b?.startOffset ?? 0n]
    return (
      baseOffset >= this.#nextOffset &&
      starts.every((start) => start <= baseOffset || start > lastOffset)
    )
  }

  #compareRecords(lastOffset: bigint): void {
    const [a, b] = [this.#a, this.#b]
    for (let from = this.#nextOffset; ;) {
      const [own, theirs] = [a.recordFrom(from), b?.recordFrom(from)]
      const offset = smallestOf([own?.offset, theirs?.offset])
      if (offset === undefined || offset > lastOffset) return
      const range = { firstOffset: offset, lastOffset: offset }
      if (theirs?.offset !== offset) this.#count(this.#explain('a', offset), a.batch, range)
      else if (own?.offset !== offset) this.#count(this.#explain('b', offset), b?.batch, range)
      else if (a.epoch === b?.batch?.partitionLeaderEpoch && isDeepStrictEqual(own, theirs))
        this.#count('equalRecords', a.batch, range)
      else for (const side of ['onlyA', 'onlyB'] as const) this.#count(side, a.batch, range)
      from = offset + 1n
    }
  }

  /** Decides what a record counts as that only the given side has. */
  #explain(side: 'a' | 'b', offset: bigint): Outcome {
    const b = this.#b
    if (b === undefined) return 'keptRecords'
    if (side === 'a') {
      const isRemoved = offset < b.startOffset || (offset < b.endOffset && this.#facts.mayCompact)
      return isRemoved ? 'keptRecords' : 'onlyA'
    }
    const absence = this.#a.explainAbsence(offset)
    if (absence === 'removed') return 'removedRecords'
    return absence === 'behind' && this.#facts.wasComplete ? 'newRecords' : 'onlyB'
  }

  #count(outcome: Outcome, batch: Batch | undefined, range: OffsetRange, records = 1): void {
    // Compaction leaves empty batches, and a mirror fills its gaps with them.
    if (records === 0) return
    if (outcome === 'onlyA' || outcome === 'onlyB') {
      this.#unmatched[outcome].runs.add(range)
      this.#unmatched[outcome].records += records
      return
    }
    if (batch?.isControl !== true) this.#counts[outcome] += records
    this.#unmatched.onlyA.runs.end()
    this.#unmatched.onlyB.runs.end()
  }

  result(): MirrorLogDiff {
    const { damage, moreDamage } = this.#a
    const { onlyA, onlyB } = this.#unmatched
    return {
      same: onlyA.records + onlyB.records + damage.length === 0,
      ...this.#counts,
      onlyA: { ...onlyA.runs.result(), records: onlyA.records },
      onlyB: { ...onlyB.runs.result(), records: onlyB.records },
      damage,
      moreDamage,
    }
  }
}
