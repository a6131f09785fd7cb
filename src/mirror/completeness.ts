/**
 * Decides whether a mirror is complete, and records what it lacks in its state file
 * (mirror/state-file.ts). A copy can be behind the cluster, have a gap where retention deleted records
 * before they were fetched, or lack tombstones that the cluster's cleaner removed before they were
 * fetched.
 */
import { isRepartitionTopic } from '../kafka/internal-topics/internal-topics.ts'
import {
  type MirroredTopicState,
  type MirrorState,
  tombstonesText,
  UNKNOWN_STATE,
} from '../kafka/internal-topics/placement/mirror-state.ts'
import { namesText } from '../kafka/internal-topics/placement/notes.ts'
import { listsPolicy } from '../kafka/internal-topics/placement/destination-configs.ts'
import { MirrorStateFile, type MirrorStateFileOptions, compactedAwayLoss } from './state-file.ts'
import type { DelayedDeletions } from './delayed-deletions.ts'
import type { MirroredTopic, MirrorDir } from './mirror-dir.ts'
import type { MirrorCopy } from './mirror-copy.ts'

/** Kafka's default of `delete.retention.ms`. */
const DELETE_RETENTION_MS = 86_400_000

/**
 * The status of a topic's records in the mirror: `complete` or `behind` while it is copied,
 * `deleted` in the cluster, `refused` by the cluster's ACLs, `left-out` by the user's selection, or
 * `held` while a restore keeps the mirror from copying it.
 */
type RecordsStatus = MirroredTopicState['records']

/** The progress of a run of the mirror, from which `Completeness.record` derives the state. */
export interface MirrorProgress {
  readonly copies: readonly MirrorCopy[]
  readonly isBehind: (copy: MirrorCopy) => boolean
  /**
   * The time at which the topics and groups that the mirror has stored were listed in the cluster.
   * Undefined while the listing fails.
   */
  readonly listedMs: number | undefined
  /**
   * The groups whose offsets could not be read. Undefined until this run has asked for the groups.
   */
  readonly unreadGroups: MirrorState['unreadGroups'] | undefined
}

interface CompletenessOptions extends MirrorStateFileOptions {
  readonly deletions: DelayedDeletions
  readonly now: () => number
}

/** Tracks the completeness of each topic during one run of the mirror. */
export class Completeness {
  readonly #mirrorDir: MirrorDir
  readonly #options: CompletenessOptions
  readonly #stateFile: MirrorStateFile
  /**
   * How often this run has found that each topic may lack tombstones. A comparison of keys is void
   * if the count changes while it runs.
   */
  readonly #tombstoneRiskCounts = new Map<string, number>()

  constructor(mirrorDir: MirrorDir, mirrored: readonly string[], options: CompletenessOptions) {
    this.#mirrorDir = mirrorDir
    this.#options = options
    this.#stateFile = new MirrorStateFile(mirrorDir.logDir, options)
    this.#stateFile.setTopics(mirrored)
  }

  recordsOf(topic: string): RecordsStatus {
    return this.#stateFile.topicState(topic).records
  }

  wasComplete(topic: string): boolean {
    return this.#stateFile.topicState(topic).lastCompleteTimestamp !== null
  }

  topicsWithStatus(records: RecordsStatus): string[] {
    const { topics } = this.#stateFile.state
    return topics.filter((each) => each.records === records).map(({ topic }) => topic)
  }

  /**
   * Returns notes on topics and configs that the cluster withholds from this run, which do not make
   * the run fail.
   */
  notes(): string[] {
    const { topics } = this.#stateFile.state
    if (topics.length === 0)
      return [
        'no topics are copied: the cluster has none that is chosen, or its ACLs hide them from the user',
      ]
    const unread = topics
      .filter(
        ({ records, configs }) => ['complete', 'behind'].includes(records) && configs !== 'read',
      )
      .map(({ topic }) => topic)
    if (unread.length === 0) return []
    return [
      `the cluster does not describe the configs of ${namesText(unread)}, so they are not copied; unless the cluster is failing, the user needs the ACL DESCRIBE_CONFIGS`,
    ]
  }

  /**
   * Records topics whose copying begins. Call it before their partition directories are created:
   * after a crash, an empty copy without a state would be taken for one that an early release has
   * made.
   */
  begin(names: readonly string[]): void {
    if (names.length === 0) return
    const startTimestamp = this.#options.now()
    for (const name of names) {
      this.#stateFile.reset(name)
      this.#stateFile.change(name, { records: 'behind', startTimestamp, mayLackTombstones: false })
    }
    this.#stateFile.save({ isComplete: false })
  }

  /**
   * Records the status of the configs and the replication factor of a topic that is being copied.
   * Call it after `MirrorDir.update` has applied the topic.
   */
  follow({ name, settings, replicationFactor }: MirroredTopic): void {
    const before = this.#stateFile.topicState(name)
    const hadConfigs =
      ['read', 'outdated'].includes(before.configs) ||
      (this.#mirrorDir.image.topicConfigs.get(name)?.size ?? 0) > 0
    // If the cluster withholds the configs, those of an earlier run remain as `outdated`.
    const otherwise = hadConfigs ? 'outdated' : 'unread'
    this.#stateFile.change(name, {
      configs: settings === undefined ? otherwise : 'read',
      replicationFactor,
    })
    // Null means that the risk is unknown. A topic without compaction has none.
    if (before.mayLackTombstones === null && !this.#mayBeCompacted(name))
      this.#stateFile.change(name, { mayLackTombstones: false })
  }

  /** Records why a topic of the mirror is not copied. */
  leave(topic: string, records: Exclude<RecordsStatus, 'complete'>): void {
    const before = this.#stateFile.topicState(topic)
    // A deleted topic stays `deleted` even if the cluster refuses to describe it, because its ACLs
    // are often deleted too.
    if (before.records === 'deleted' && records !== 'held') return
    const hasGap = before.records === 'behind' && (records === 'deleted' || records === 'held')
    this.#stateFile.change(topic, {
      records,
      ...(hasGap && { lastGapTimestamp: this.#options.now() }),
    })
    // What the copy of a deleted topic lacks can never be fetched. That is a loss for a mirror that
    // is meant to keep what the cluster deletes (`--keep`).
    if (records !== 'deleted' || !this.#options.deletions.areKept) return
    const hint = `"kafkats restore" takes the copy as it is with --skip-damaged, and leaves it out with --exclude-topic ${topic}`
    if (before.startTimestamp !== null && before.lastCompleteTimestamp === null) {
      const message = `the cluster has deleted the topic ${topic} before the mirror had reached its end`
      this.#stateFile.addLoss({ topic, message, hint })
    } else if (before.uncheckedPartitions !== undefined) {
      const message = `${tombstonesText(topic)}, and the cluster has deleted the topic before the keys were compared`
      this.#stateFile.addLoss({ topic, message, hint })
    }
  }

  /**
   * Returns the state for a separate log directory that holds only this topic, to which an earlier
   * copy is moved.
   */
  stateOfSingleTopic(topic: string): MirrorState {
    const own = this.#stateFile.topicState(topic)
    const { lastCompleteTimestamp } = own
    if (own.configs === 'unknown') return UNKNOWN_STATE
    return {
      isComplete: lastCompleteTimestamp !== null,
      lastCompleteTimestamp,
      unreadGroups: this.#stateFile.state.unreadGroups,
      topics: [own],
    }
  }

  /**
   * Records offsets that the cluster has deleted before they were copied. Both ends are included.
   * Tombstones among them need no check, because retention has also deleted all earlier keys.
   */
  addGap({ topic, name, isLeased }: MirrorCopy, firstOffset: bigint, lastOffset: bigint): void {
    if (isRepartitionTopic(topic)) return
    const { deletions, now, onNote } = this.#options
    const message = `the cluster deleted offsets ${firstOffset} to ${lastOffset} of ${name} before they were copied`
    if (deletions.areKept || isLeased) this.#stateFile.change(topic, { lastGapTimestamp: now() })
    if (deletions.areKept) {
      const hint = `run the mirror more often, or raise the retention of ${topic}`
      return this.#stateFile.addLoss({ topic, message, hint })
    }
    if (isLeased) this.#stateFile.save()
    onNote(message)
  }

  /**
   * Records that the cluster's cleaner has removed offsets before they were copied, and marks the
   * partition if a tombstone may have been among them. A tombstone stays for `delete.retention.ms`,
   * so none was missed if the copy was caught up, or empty, within that time.
   */
  addCompactedOffsets({ topic, partition, completeMs, emptyMs, lacksLostEnd }: MirrorCopy): void {
    const { configs, lastCompleteTimestamp, startTimestamp } = this.#stateFile.topicState(topic)
    const inThisRun = completeMs ?? emptyMs
    // The times in the state file do not apply to a copy that has lost the end of its log since.
    const recordedMs = lacksLostEnd ? null : (lastCompleteTimestamp ?? startTimestamp)
    const sinceMs = inThisRun ?? recordedMs ?? -Infinity
    // Without the topic's current configs, its `delete.retention.ms` is unknown, so a time from an
    // earlier run proves nothing.
    const limitMs =
      configs !== 'read' && inThisRun === undefined
        ? 0
        : Number(this.#config(topic, 'delete.retention.ms') ?? DELETE_RETENTION_MS)
    if (this.#options.now() - sinceMs < limitMs) return
    this.#tombstoneRiskCounts.set(topic, (this.#tombstoneRiskCounts.get(topic) ?? 0) + 1)
    this.#stateFile.markMayLackTombstones(topic, partition)
  }

  /**
   * Records a loss if the copy has lost the end of its log and the cluster has compacted that
   * range, so that it may not return all the lost records.
   */
  addCompactedLostEnd({ topic, name }: MirrorCopy): void {
    if (this.#options.deletions.areKept)
      this.#stateFile.addLoss(compactedAwayLoss(topic, `the end of ${name}`))
  }

  /** Whether the keys of a copy must be compared with the cluster's. */
  mayLackTombstones({ topic, partition }: MirrorCopy): boolean {
    const { mayLackTombstones, uncheckedPartitions } = this.#stateFile.topicState(topic)
    return mayLackTombstones !== false && (uncheckedPartitions?.includes(partition) ?? true)
  }

  /**
   * Notes the start of a comparison of a topic's keys.
   * @returns a function that records that the topic lacks no tombstones, and that does nothing if
   * more may have been missed during the comparison
   */
  beginComparison(topic: string): () => void {
    const riskCount = this.#tombstoneRiskCounts.get(topic)
    return () => {
      if (this.#tombstoneRiskCounts.get(topic) !== riskCount) return
      this.#stateFile.change(topic, {
        ...(this.#stateFile.topicState(topic).mayLackTombstones === true && { wasCompacted: true }),
        mayLackTombstones: false,
        uncheckedPartitions: undefined,
      })
    }
  }

  /**
   * Marks all partitions of a topic that has missed tombstones as unchecked, because a crash in
   * {@link renew} may leave any of them partly emptied.
   */
  markStale(topic: string): void {
    this.#stateFile.change(topic, { mayLackTombstones: true, uncheckedPartitions: undefined })
  }

  /**
   * Records that a topic is copied anew, and calls `empty` to clear its logs. After a crash in
   * `empty`, the topic counts as behind, and the next run compares the keys of the partitions that
   * are left.
   */
  renew(topic: string, empty: () => void): void {
    this.#stateFile.change(topic, {
      records: 'behind',
      startTimestamp: this.#options.now(),
      lastCompleteTimestamp: null,
    })
    this.#stateFile.save({ isComplete: false })
    empty()
    this.#stateFile.change(topic, {
      mayLackTombstones: false,
      uncheckedPartitions: undefined,
      wasCompacted: true,
      lastGapTimestamp: null,
      lostOffsets: undefined,
    })
    this.#stateFile.save()
  }

  /**
   * Writes the state file. The logs are synced first, so that the file never claims more than
   * survives a power loss.
   */
  record({
    copies,
    isBehind,
    listedMs,
    unreadGroups = this.#stateFile.state.unreadGroups,
  }: MirrorProgress): void {
    this.#mirrorDir.flush()
    let completeMs = listedMs ?? -Infinity
    const byTopic = Map.groupBy(copies, (copy) => copy.topic)
    for (const [topic, own] of byTopic) {
      const ms = own.reduce((min, copy) => Math.min(min, copy.completeMs ?? -Infinity), Infinity)
      completeMs = Math.min(completeMs, ms)
      this.#stateFile.change(topic, {
        records: own.some(isBehind) ? 'behind' : 'complete',
        ...(ms > -Infinity && { lastCompleteTimestamp: ms }),
      })
    }
    const has = (records: RecordsStatus): boolean => this.topicsWithStatus(records).length > 0
    // A topic that is behind and has no copy in this run is not being fetched at all.
    const isFailing = this.topicsWithStatus('behind').some((topic) => !byTopic.has(topic))
    // The mirror had everything that the cluster had at `completeMs`, even if it is behind again by
    // now.
    const wasComplete = completeMs > -Infinity && !has('refused') && !has('held') && !isFailing
    const isUnchecked = copies.some((copy) => this.mayLackTombstones(copy))
    this.#stateFile.save({
      isComplete: wasComplete && !has('behind') && !isUnchecked,
      ...(wasComplete && !isUnchecked && { lastCompleteTimestamp: completeMs }),
      unreadGroups,
    })
  }

  #mayBeCompacted(topic: string): boolean {
    return (
      this.#stateFile.topicState(topic).configs !== 'read' ||
      listsPolicy(this.#config(topic, 'cleanup.policy'), 'compact')
    )
  }

  #config(topic: string, name: string): string | undefined {
    return this.#mirrorDir.image.topicConfigs.get(topic)?.get(name)
  }
}
