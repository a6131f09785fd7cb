import { ZERO_UUID } from '../base/bytes/uuid.ts'
import type { GroupCommit, GroupCommits } from '../kafka/client/group-offsets.ts'
import type { OffsetKey } from '../kafka/internal-topics/groups/offset-store.ts'
import { GroupReplay } from '../kafka/internal-topics/groups/replay.ts'
import type { CoordinatorRecord } from '../kafka/protocol/coordinator-record.ts'
import { BatchBuilder } from '../records/batch-builder.ts'
import type { Log } from '../storage/index.ts'
import { offsetRecord, offsetTombstone } from '../kafka/internal-topics/groups/offset-record.ts'

const RECORDS_PER_BATCH = 1000

/**
 * The committed offsets of the cluster's groups, as they are stored in the mirror's own
 * `__consumer_offsets` log.
 */
export class MirroredOffsets {
  readonly #log: Log
  readonly #replay = new GroupReplay()

  constructor(log: Log) {
    this.#log = log
    for (const batch of log.uncheckedBatches()) this.#replay.add(0, batch)
  }

  /** The number of groups that have offsets. */
  get groupCount(): number {
    return this.#replay.groups().length
  }

  get commits(): readonly GroupCommit[] {
    const { offsets } = this.#replay
    return this.#replay
      .groups()
      .flatMap(({ groupId }) => [...offsets.keysOf(groupId)])
      .flatMap((key) => {
        const committed = offsets.get(key)
        if (committed === undefined) return []
        const { offset, leaderEpoch, metadata } = committed
        return { ...key, offset, leaderEpoch, metadata }
      })
  }

  /** Appends a record for each of the offsets that differs from the stored one. */
  commit(commits: readonly GroupCommit[]): void {
    const { offsets } = this.#replay
    const records: CoordinatorRecord[] = []
    for (const commit of commits) {
      const { offset, leaderEpoch, metadata } = commit
      const known = offsets.get(commit)
      const isKnown =
        known?.offset === offset && known.leaderEpoch === leaderEpoch && known.metadata === metadata
      if (isKnown) continue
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
    this.#appendAll(records)
  }

  /**
   * Returns the stored offsets that the cluster has certainly deleted. Groups that could not be
   * read are left out.
   */
  missingFrom({ commits, unknown, listingFailures }: GroupCommits): readonly GroupCommit[] {
    if (listingFailures.length > 0) return []
    const left = new Set(commits.map(offsetKeyText))
    return this.commits.filter((each) => !unknown.has(each.group) && !left.has(offsetKeyText(each)))
  }

  remove(keys: readonly OffsetKey[]): void {
    this.#appendAll(keys.map((key) => offsetTombstone(key)))
  }

  removeDurably(isGone: (key: OffsetKey) => boolean): void {
    const gone = this.commits.filter(isGone)
    if (gone.length === 0) return
    this.remove(gone)
    this.#log.flush()
  }

  #appendAll(records: readonly CoordinatorRecord[]): void {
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
    for (const batch of this.#log.uncheckedBatches({ startOffset: firstOffset }))
      this.#replay.add(0, batch)
  }
}

export function offsetKeyText({ group, topic, partition }: OffsetKey): string {
  return `${topic}-${partition}/${group}`
}
