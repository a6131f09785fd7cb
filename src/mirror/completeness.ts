import { isRepartitionTopic } from '../internal-topics/internal-topics.ts'
import {
  type MirroredTopicState,
  type MirrorState,
  tombstonesText,
  UNKNOWN_STATE,
} from '../internal-topics/placement/mirror-state.ts'
import { namesText } from '../internal-topics/placement/notes.ts'
import { Account, type AccountOptions, compactedAwayLoss } from './account.ts'
import type { Deletions } from './deletions.ts'
import type { MirroredTopic, MirrorFolder } from './folder.ts'
import type { MirrorCopy } from './partition.ts'

/** Kafka's default of `delete.retention.ms`. */
const DELETE_RETENTION_MS = 86_400_000

type Records = MirroredTopicState['records']

/** How far a run has come. */
export interface Progress {
  readonly copies: readonly MirrorCopy[]
  readonly isBehind: (copy: MirrorCopy) => boolean
  /** When the topics and groups that the mirror has stored were listed; undefined while that fails. */
  readonly listedMs: number | undefined
  /** Undefined until this run has asked for the groups. */
  readonly unreadGroups: MirrorState['unreadGroups'] | undefined
}

interface CompletenessOptions extends AccountOptions {
  readonly deletions: Deletions
  readonly now: () => number
}

/** Judges what a mirror lacks, and keeps that in its account. */
export class Completeness {
  readonly #folder: MirrorFolder
  readonly #options: CompletenessOptions
  readonly #account: Account
  /** How often this run has found that a topic may lack tombstones. */
  readonly #doubts = new Map<string, number>()

  constructor(folder: MirrorFolder, mirrored: readonly string[], options: CompletenessOptions) {
    this.#folder = folder
    this.#options = options
    this.#account = new Account(folder.root, options)
    this.#account.list(mirrored)
  }

  recordsOf(topic: string): Records {
    return this.#account.of(topic).records
  }

  wasComplete(topic: string): boolean {
    return this.#account.of(topic).lastCompleteTimestamp !== null
  }

  topicsThatAre(records: Records): string[] {
    const { topics } = this.#account.state
    return topics.filter((each) => each.records === records).map(({ topic }) => topic)
  }

  /** What the cluster withholds from this run without failing it. */
  notes(): string[] {
    const { topics } = this.#account.state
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

  /** Stores new copies before the folder has them, so that after a crash no empty one passes for that of an early release. */
  begin(names: readonly string[]): void {
    if (names.length === 0) return
    const startTimestamp = this.#options.now()
    for (const name of names) {
      this.#account.reset(name)
      this.#account.change(name, { records: 'behind', startTimestamp, mayLackTombstones: false })
    }
    this.#account.save({ isComplete: false })
  }

  /** Records a topic that is copied, after the folder has taken it over. */
  follow({ name, settings, replicationFactor }: MirroredTopic): void {
    const before = this.#account.of(name)
    const hadConfigs =
      ['read', 'outdated'].includes(before.configs) ||
      (this.#folder.image.topicConfigs.get(name)?.size ?? 0) > 0
    const otherwise = hadConfigs ? 'outdated' : 'unread'
    this.#account.change(name, {
      configs: settings === undefined ? otherwise : 'read',
      replicationFactor,
    })
    if (before.mayLackTombstones === null && !this.#mayBeCompacted(name))
      this.#account.change(name, { mayLackTombstones: false })
  }

  /** Records why a topic of the mirror is not copied. */
  leave(topic: string, records: Exclude<Records, 'complete'>): void {
    const before = this.#account.of(topic)
    // The ACLs of a deleted topic are often deleted too.
    if (before.records === 'deleted' && records !== 'held') return
    const hasGap = before.records === 'behind' && (records === 'deleted' || records === 'held')
    this.#account.change(topic, {
      records,
      ...(hasGap && { lastGapTimestamp: this.#options.now() }),
    })
    if (records !== 'deleted' || !this.#options.deletions.areKept) return
    const hint = `"kafkats restore" takes the copy as it is with --skip-damaged, and leaves it out with --exclude-topic ${topic}`
    if (before.startTimestamp !== null && before.lastCompleteTimestamp === null) {
      const message = `the cluster has deleted the topic ${topic} before the mirror had reached its end`
      this.#account.addLoss({ topic, message, hint })
    } else if (before.uncheckedPartitions !== undefined) {
      const message = `${tombstonesText(topic)}, and the cluster has deleted the topic before the keys were compared`
      this.#account.addLoss({ topic, message, hint })
    }
  }

  /** The state of a log directory that has only this topic. */
  stateAside(topic: string): MirrorState {
    const own = this.#account.of(topic)
    const { lastCompleteTimestamp } = own
    if (own.configs === 'unknown') return UNKNOWN_STATE
    return {
      isComplete: lastCompleteTimestamp !== null,
      lastCompleteTimestamp,
      unreadGroups: this.#account.state.unreadGroups,
      topics: [own],
    }
  }

  /**
   * Judges offsets that the cluster has deleted before they were copied. Their tombstones need no check, because retention has
   * also taken all earlier keys.
   */
  addGap({ topic, name, isHeld }: MirrorCopy, firstOffset: bigint, lastOffset: bigint): void {
    if (isRepartitionTopic(topic)) return
    const { deletions, now, onNote } = this.#options
    const message = `the cluster deleted offsets ${firstOffset} to ${lastOffset} of ${name} before they were copied`
    if (deletions.areKept || isHeld) this.#account.change(topic, { lastGapTimestamp: now() })
    if (deletions.areKept) {
      const hint = `run the mirror more often, or raise the retention of ${topic}`
      return this.#account.addLoss({ topic, message, hint })
    }
    if (isHeld) this.#account.save()
    onNote(message)
  }

  /**
   * Judges offsets that the cluster's cleaner has removed before they were copied. A tombstone stays for
   * `delete.retention.ms`, so none was among them if the copy was at the end, or empty, within that time.
   */
  addCleaned({ topic, partition, completeMs, emptyMs, lacksLostEnd }: MirrorCopy): void {
    const { configs, lastCompleteTimestamp, startTimestamp } = this.#account.of(topic)
    const inThisRun = completeMs ?? emptyMs
    // The recorded times do not hold for a copy that has lost its end since.
    const recordedMs = lacksLostEnd ? null : (lastCompleteTimestamp ?? startTimestamp)
    const sinceMs = inThisRun ?? recordedMs ?? -Infinity
    const limitMs =
      configs !== 'read' && inThisRun === undefined
        ? 0
        : Number(this.#config(topic, 'delete.retention.ms') ?? DELETE_RETENTION_MS)
    if (this.#options.now() - sinceMs < limitMs) return
    this.#doubts.set(topic, (this.#doubts.get(topic) ?? 0) + 1)
    this.#account.doubtTombstones(topic, partition)
  }

  /** Records that the cluster has fewer records than the end that the copy has lost may have had. */
  addCleanedEnd({ topic, name }: MirrorCopy): void {
    if (this.#options.deletions.areKept)
      this.#account.addLoss(compactedAwayLoss(topic, `the end of ${name}`))
  }

  /** Whether the keys of a copy must be compared with the cluster's. */
  mayLackTombstones({ topic, partition }: MirrorCopy): boolean {
    const { mayLackTombstones, uncheckedPartitions } = this.#account.of(topic)
    return mayLackTombstones !== false && (uncheckedPartitions?.includes(partition) ?? true)
  }

  /** @returns the function that records a topic as whole, unless more tombstones may have been missed during the comparison */
  beginComparison(topic: string): () => void {
    const doubts = this.#doubts.get(topic)
    return () => {
      if (this.#doubts.get(topic) !== doubts) return
      this.#account.change(topic, {
        ...(this.#account.of(topic).mayLackTombstones === true && { wasCompacted: true }),
        mayLackTombstones: false,
        uncheckedPartitions: undefined,
      })
    }
  }

  /** Marks all partitions of a topic that has missed tombstones, because a crash in {@link renew} may cut any of them short. */
  markStale(topic: string): void {
    this.#account.change(topic, { mayLackTombstones: true, uncheckedPartitions: undefined })
  }

  /**
   * Records that a topic is copied anew. After a crash in `empty`, the topic is unfinished, and the next run compares the keys of
   * the partitions that are left.
   */
  renew(topic: string, empty: () => void): void {
    this.#account.change(topic, {
      records: 'behind',
      startTimestamp: this.#options.now(),
      lastCompleteTimestamp: null,
    })
    this.#account.save({ isComplete: false })
    empty()
    this.#account.change(topic, {
      mayLackTombstones: false,
      uncheckedPartitions: undefined,
      wasCompacted: true,
      lastGapTimestamp: null,
      lostOffsets: undefined,
    })
    this.#account.save()
  }

  /** Writes the account. The logs are synced first, so that it never claims more than a power loss leaves. */
  record({
    copies,
    isBehind,
    listedMs,
    unreadGroups = this.#account.state.unreadGroups,
  }: Progress): void {
    this.#folder.flush()
    let completeMs = listedMs ?? -Infinity
    const byTopic = Map.groupBy(copies, (copy) => copy.topic)
    for (const [topic, own] of byTopic) {
      const ms = own.reduce((min, copy) => Math.min(min, copy.completeMs ?? -Infinity), Infinity)
      completeMs = Math.min(completeMs, ms)
      this.#account.change(topic, {
        records: own.some(isBehind) ? 'behind' : 'complete',
        ...(ms > -Infinity && { lastCompleteTimestamp: ms }),
      })
    }
    const has = (records: Records): boolean => this.topicsThatAre(records).length > 0
    const isFailing = this.topicsThatAre('behind').some((topic) => !byTopic.has(topic))
    const wasComplete = completeMs > -Infinity && !has('refused') && !has('held') && !isFailing
    const isUnchecked = copies.some((copy) => this.mayLackTombstones(copy))
    this.#account.save({
      isComplete: wasComplete && !has('behind') && !isUnchecked,
      ...(wasComplete && !isUnchecked && { lastCompleteTimestamp: completeMs }),
      unreadGroups,
    })
  }

  #mayBeCompacted(topic: string): boolean {
    return (
      this.#account.of(topic).configs !== 'read' ||
      this.#config(topic, 'cleanup.policy')?.includes('compact') === true
    )
  }

  #config(topic: string, name: string): string | undefined {
    return this.#folder.image.topicConfigs.get(topic)?.get(name)
  }
}
