import { ZERO_UUID } from '../bytes/uuid.ts'
import type { GroupCommit, GroupCommits } from '../client/group-offsets.ts'
import type { OffsetKey } from '../internal-topics/groups/offset-store.ts'
import { GroupReplay } from '../internal-topics/groups/replay.ts'
import type { CoordinatorRecord } from '../protocol/coordinator-record.ts'
import { BatchBuilder } from '../records/batch-builder.ts'
import type { Log } from '../storage/index.ts'
import { offsetRecord, offsetTombstone } from '../internal-topics/groups/offset-record.ts'

const RECORDS_PER_BATCH = 1000

/** The committed offsets of the cluster's groups, in the mirror's own `__consumer_offsets`. */
export class MirroredOffsets {
  readonly #log: Log
  readonly #replay = new GroupReplay()

  constructor(log: Log) {
    this.#log = log
    for (const batch of log.batches()) this.#replay.add(0, batch)
  }

  /** How many groups have offsets. */
  get groupCount(): number {
    return this.#replay.groups().length
  }

  /**
   * Appends what has changed.
   * @param reaches whether the copy of the partition has the records below the offset; an offset beyond it would be out of range
   * for a consumer
   * @param follows whether the topic is being mirrored; offsets of others stay as they are
   */
  update(
    { commits, unknown, isComplete }: GroupCommits,
    reaches: (commit: GroupCommit) => boolean,
    follows: (topic: string) => boolean,
  ): void {
    const { offsets } = this.#replay
    const records: CoordinatorRecord[] = []
    const left = new Set<string>()
    for (const commit of commits) {
      left.add(textOf(commit))
      const { offset, leaderEpoch, metadata } = commit
      const known = offsets.get(commit)
      const isKnown =
        known?.offset === offset && known.leaderEpoch === leaderEpoch && known.metadata === metadata
      if (isKnown || !reaches(commit)) continue
      records.push(
        offsetRecord(commit, {
          offset,
          leaderEpoch,
          metadata,
          commitTimestamp: BigInt(Date.now()),
          expireTimestamp: -1n,
          topicId: ZERO_UUID,
          recordOffset: -1n,
        }),
      )
    }
    for (const { groupId } of isComplete ? this.#replay.groups() : []) {
      if (unknown.has(groupId)) continue
      for (const key of offsets.keysOf(groupId)) {
        if (follows(key.topic) && !left.has(textOf(key))) records.push(offsetTombstone(key))
      }
    }
    for (let at = 0; at < records.length; at += RECORDS_PER_BATCH) {
      this.#append(records.slice(at, at + RECORDS_PER_BATCH))
    }
  }

  #append(records: readonly CoordinatorRecord[]): void {
    const builder = new BatchBuilder({})
    const now = BigInt(Date.now())
    for (const record of records) builder.append(now, record)
    const bytes = builder.build()
    if (bytes === undefined) return
    const { firstOffset } = this.#log.appendAsLeader(bytes, { origin: 'coordinator' })
    for (const batch of this.#log.batches({ startOffset: firstOffset })) this.#replay.add(0, batch)
  }
}

function textOf({ group, topic, partition }: OffsetKey): string {
  return `${topic}-${partition}/${group}`
}
