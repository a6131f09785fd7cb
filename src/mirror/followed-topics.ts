/**
 * Keeps the set of partitions that a mirror fetches in step with the cluster's topics and with the
 * leases of restores. A lease is a file by which a restore keeps the mirror from changing the
 * topics that it reads (mirror/leases.ts). A refill is a topic that a finished restore has written
 * back to the cluster, and a restore is in place if it writes to the very topic that the mirror
 * copies.
 */
import { join } from 'node:path'
import { type Catalog, type CatalogTopic, readSettings } from '../kafka/client/catalog.ts'
import type { Cluster } from '../kafka/client/cluster.ts'
import { nameOfPartition } from '../kafka/client/partition-id.ts'
import { refusal } from '../kafka/client/refusal.ts'
import type { ReplicaFetcher } from '../kafka/client/replica-fetcher/replica-fetcher.ts'
import { type KafkatsError, PartitionLockedError } from '../base/errors.ts'
import {
  isKafkaInternalTopic,
  OFFSETS_TOPIC,
  SCHEMAS_TOPIC,
} from '../kafka/internal-topics/internal-topics.ts'
import { namesText } from '../kafka/internal-topics/placement/notes.ts'
import { restoreCommand } from '../kafka/internal-topics/placement/mirror-retired-records.ts'
import type { StrayDir } from '../server/topics/partition-dirs.ts'
import { parsePartitionDir } from '../storage/index.ts'
import type { GroupOffsetCopier } from './group-offset-copier.ts'
import { Completeness } from './completeness.ts'
import type { DelayedDeletions } from './delayed-deletions.ts'
import type { MirroredTopic, MirrorDir } from './mirror-dir.ts'
import { MirrorLeases } from './leases.ts'
import { MirrorCopy } from './mirror-copy.ts'
import { Removals } from './removals.ts'
import { EarlierCopies } from './earlier-copies.ts'
import type { SelectedTopics, MirrorTopicSelection } from './topic-selection.ts'
import type { MirrorLoss } from './losses.ts'

interface FollowedTopicsOptions {
  readonly cluster: Cluster
  readonly mirrorDir: MirrorDir
  readonly selection: MirrorTopicSelection
  readonly fetcher: ReplicaFetcher
  readonly commits: GroupOffsetCopier | undefined
  readonly deletions: DelayedDeletions
  /** The offsets that the mirror had lost before this run. */
  readonly losses: readonly MirrorLoss[]
  readonly now: () => number
  readonly onNote: (text: string) => void
  /**
   * Receives the notes on records and offsets that the mirror has removed because the cluster did.
   */
  readonly onRemoval: (text: string) => void
  readonly once: boolean
  /** Called when a copy first reaches the high watermark. */
  readonly onCaughtUp: () => void
}

/**
 * Decides which topics of a mirror are copied, moved away as earlier copies, or left as they are,
 * and updates the fetcher accordingly.
 */
export class FollowedTopics {
  readonly completeness: Completeness
  readonly #options: FollowedTopicsOptions
  readonly #mirrorDir: MirrorDir
  readonly #copies = new Map<string, MirrorCopy>()
  readonly #earlierCopies: EarlierCopies
  readonly #leases: MirrorLeases
  /**
   * The previous log end offset of each partition that has lost the end of its log, by partition
   * name.
   */
  readonly #lostEnds: Map<string, bigint>
  #removals = new Removals()
  #hasNewLogStart = false

  constructor(options: FollowedTopicsOptions) {
    const { mirrorDir } = options
    this.#options = options
    this.#mirrorDir = mirrorDir
    const ends = options.losses.filter(({ where }) => where === 'end')
    this.#lostEnds = new Map(ends.map((each) => [nameOfPartition(each), each.to]))
    this.#leases = new MirrorLeases(mirrorDir.logDir, options.onNote)
    this.completeness = new Completeness(mirrorDir, this.#mirroredNames, options)
    this.#earlierCopies = new EarlierCopies({ ...options, completeness: this.completeness })
  }

  get copies(): readonly MirrorCopy[] {
    return [...this.#copies.values()]
  }

  /** The names of the cluster's topics in the mirror. */
  get #mirroredNames(): readonly string[] {
    return [...this.#mirrorDir.image.topics.keys()].filter((name) => !this.#isWrittenByMirror(name))
  }

  /** Whether the mirror writes this topic itself, and so does not copy the cluster's. */
  #isWrittenByMirror(topic: string): boolean {
    if (topic === SCHEMAS_TOPIC) return this.#mirrorDir.hasRegistryBackup
    return topic === OFFSETS_TOPIC && !this.#options.selection.internal
  }

  /**
   * Starts and stops copying partitions so that they match the selected topics of a catalog.
   * @throws BrokerRefusedError, BrokerUnreachableError
   */
  async update(
    catalog: Catalog,
    { isFirst, mayRepeat }: { readonly isFirst: boolean; readonly mayRepeat: () => boolean },
  ): Promise<void> {
    const { cluster } = this.#options
    const topicIds = new Map(this.#mirroredNames.map((name) => [name, this.#idOf(name)]))
    // `listed` has the selected topics of the catalog, and `unlisted` says why selected topics of
    // the mirror are not in it.
    const { listed: selected, unlisted } = await this.#options.selection.select(
      cluster,
      catalog,
      topicIds,
    )
    const listed = selected.filter(({ name }) => !this.#isWrittenByMirror(name))
    const settings = await readSettings(
      cluster,
      listed.map(({ name }) => name),
      mayRepeat,
    )
    const isDeleted = await this.#earlierCopies.findDeleted(cluster, listed, this.#leases.refills)

    // A restore takes its lease before it changes the cluster, so the leases are read after the
    // cluster has answered.
    this.applyLeases()
    const { failures } = this.#mirrorDir
    const openable = listed.filter(({ name }) => !failures.has(name))
    // A refill stays in its lease until its topic is listed and can be opened. A mirror that keeps
    // deleted records first moves its earlier copy away, so that it has no record twice.
    this.#leases.release((refill) => {
      const topic = openable.find(({ name }) => name === refill.targetName)
      if (topic?.topicId === refill.topicId && this.#options.deletions.areKept)
        this.#earlierCopies.retireRefilled(refill, isDeleted)
      return topic !== undefined
    })
    const free = openable.filter((topic) => !this.#mustWait(topic))
    this.#follow(free.map((topic) => ({ ...topic, settings: settings.get(topic.name) })))
    this.#leaveOthers({ listed, unlisted }, isFirst)
  }

  /**
   * Runs before each fetch response is applied, so that the mirror never acts on one without
   * knowing the current leases.
   */
  async beforeResponse(): Promise<void> {
    if (this.#hasNewLogStart) {
      // A restore reads log start offsets from the checkpoint, which therefore must not change long
      // after the restore has taken its lease.
      this.#hasNewLogStart = false
      await this.#mirrorDir.logs.checkpoint()
    }
    this.applyLeases()
  }

  /**
   * Rereads the leases, suspends the compaction of leased topics, and stops copying the topics that
   * are restored in place.
   */
  applyLeases(): void {
    this.#leases.read()
    this.#mirrorDir.suspendCompaction((topicId) => this.#leases.pathOf(topicId) !== undefined)
    for (const { name, topic, topicId } of this.#copies.values()) {
      if (!this.#leases.isInPlace(topicId)) continue
      this.#drop(name)
      this.completeness.leave(topic, 'held')
    }
  }

  /**
   * Whether a topic must not be copied until a restore has finished. Copying would either append
   * the restored records to the copy that they came from, or move that copy away.
   */
  #mustWait({ name, topicId }: CatalogTopic): boolean {
    const ownId = this.#mirrorDir.image.topics.get(name)?.topicId
    if (ownId === undefined) return false
    return (
      this.#leases.isInPlace(ownId) || (ownId !== topicId && this.#leasePathOf(name) !== undefined)
    )
  }

  #leasePathOf(topic: string): string | undefined {
    return this.#leases.pathOf(this.#idOf(topic))
  }

  #idOf(topic: string): string {
    return this.#mirrorDir.image.topics.get(topic)?.topicId ?? ''
  }

  #follow(topics: readonly MirroredTopic[]): void {
    const mirrorDir = this.#mirrorDir
    const added = new Set(
      topics.filter(({ name, topicId }) => mirrorDir.image.topics.get(name)?.topicId !== topicId),
    )
    if (this.#options.deletions.areKept) {
      // The committed offsets were read before this catalog, so for the topics that it lacks they
      // are the final ones.
      this.writeCommits()
      this.#earlierCopies.retireReplaced(topics)
    } else {
      const replaced = new Set(mirrorDir.replacedBy(topics).map(({ name }) => name))
      if (replaced.size > 0) this.#options.commits?.forget(({ topic }) => replaced.has(topic))
    }
    this.completeness.begin([...added].map(({ name }) => name))
    this.#noteStrays(mirrorDir.update(topics))
    const others = new Set(this.#copies.keys())
    for (const topic of topics) {
      this.completeness.follow(topic)
      if (mirrorDir.failures.has(topic.name)) continue
      for (const [partition, { leader, leaderEpoch }] of topic.partitions.entries()) {
        const copy = this.#copyOf(topic, partition)
        others.delete(copy.name)
        // A broker may answer with stale metadata.
        if (leaderEpoch < copy.leaderEpoch) continue
        copy.leader = leader
        copy.leaderEpoch = leaderEpoch
      }
    }
    for (const name of others) this.#drop(name)
  }

  /**
   * Moves the copy of a topic that has missed tombstones away, and copies the topic again from its
   * start.
   * @throws PartitionLockedError while a restore reads the copy
   */
  copyAnew(topic: string): void {
    this.applyLeases()
    const image = this.#mirrorDir.image.topics.get(topic)
    if (image === undefined || this.#leasePathOf(topic) !== undefined) {
      throw new PartitionLockedError(
        `the copy of ${topic} has missed tombstones, and is not copied anew until the restore has finished`,
      )
    }
    const copies = this.copies.filter((each) => each.topic === topic)
    this.#earlierCopies.retireStale(image)
    this.#hasNewLogStart = true
    for (const { name, topicId, partition, leader, leaderEpoch } of copies) {
      this.#drop(name)
      this.#lostEnds.delete(name)
      const copy = this.#copyOf(
        { name: topic, topicId, isInternal: isKafkaInternalTopic(topic) },
        partition,
      )
      Object.assign(copy, { leader, leaderEpoch })
    }
    this.#options.fetcher.refresh()
  }

  /**
   * Writes a note for each partition directory that was renamed as a stray. The last note of a
   * topic has the command that restores all of its directories.
   */
  #noteStrays(strays: readonly StrayDir[]): void {
    for (const [topic, own] of Map.groupBy(strays, ({ name }) => parsePartitionDir(name)?.topic)) {
      const dirs = own.map(({ retiredName }) => join(this.#mirrorDir.logDir, retiredName))
      const remedy = `; ${restoreCommand(dirs, topic ?? '')} restores the earlier records`
      for (const each of own) {
        const text = `${each.name} was renamed to ${each.retiredName}: ${each.reason}`
        this.#options.onNote(each === own.at(-1) ? text + remedy : text)
      }
    }
  }

  #copyOf(
    { name: topic, topicId, isInternal }: Pick<CatalogTopic, 'name' | 'topicId' | 'isInternal'>,
    partition: number,
  ): MirrorCopy {
    const name = `${topic}-${partition}`
    const known = this.#copies.get(name)
    if (known?.topicId === topicId) return known
    const copy: MirrorCopy = new MirrorCopy({
      topic,
      partition,
      topicId,
      log: this.#mirrorDir.log(topic, partition),
      deletions: this.#options.deletions,
      lostEndOffset: this.#lostEnds.get(name),
      restoredEndOffset: this.#earlierCopies.restoredEnds.get(name),
      leases: this.#leases,
      now: this.#options.now,
      onNote: this.#options.onNote,
      onRemoved: (offsetCount) => {
        this.#removals.addRecords(name, offsetCount)
        this.#hasNewLogStart = true
      },
      wasComplete: () => this.completeness.wasComplete(topic),
      onGap: (first, last) => this.completeness.addGap(copy, first, last),
      onCleaned: () => this.completeness.addCompactedOffsets(copy),
      onCleanedEnd: () => this.completeness.addCompactedLostEnd(copy),
      onCaughtUp: this.#options.onCaughtUp,
    })
    this.#copies.set(name, copy)
    this.#options.fetcher.add(copy, isInternal)
    return copy
  }

  #drop(name: string): void {
    this.#copies.delete(name)
    this.#options.fetcher.remove(name)
  }

  /** Records why each topic of the mirror that is not followed stays as it is. */
  #leaveOthers({ listed, unlisted }: SelectedTopics, isFirst: boolean): void {
    const followed = new Set(this.copies.map(({ topic }) => topic))
    const listedNames = new Set(listed.map(({ name }) => name))
    const { failures } = this.#mirrorDir
    for (const topic of this.#mirroredNames.filter((name) => !followed.has(name))) {
      // A listed topic is not followed either because its log cannot be opened, or because it waits
      // for a restore.
      const statusIfListed = failures.has(topic) ? 'behind' : 'held'
      const why = listedNames.has(topic) ? statusIfListed : (unlisted.get(topic) ?? 'left-out')
      const isChange =
        this.completeness.recordsOf(topic) !== why ||
        (isFirst && this.#options.selection.names(topic))
      if (why === 'deleted' && isChange)
        this.#options.onNote(`the cluster has no topic ${topic} any more; its copy stays as it is`)
      this.completeness.leave(topic, why)
    }
  }

  writeCommits(): void {
    for (const { group } of this.#options.commits?.write(this.#copies) ?? [])
      this.#removals.addGroup(group)
  }

  noteRemovals(): void {
    for (const text of this.#removals.notes(this.#options.deletions.areKept))
      this.#options.onRemoval(text)
    this.#removals = new Removals()
  }

  leaseNotes(): string[] {
    return this.#leases.notes(this.#mirrorDir.image.topics.values())
  }

  /**
   * Returns an error for each reason why selected topics, which may have new records, are not
   * copied.
   */
  uncopiedTopicErrors(): KafkatsError[] {
    const refused = this.completeness.topicsWithStatus('refused')
    const held = this.completeness.topicsWithStatus('held')
    const errors = [...this.#mirrorDir.failures]
      .filter(([topic]) => this.completeness.recordsOf(topic) !== 'left-out')
      .map(([, error]) => error)
    if (refused.length > 0) {
      errors.push(
        refusal('TOPIC_AUTHORIZATION_FAILED', `the mirror no longer copies ${namesText(refused)}`, {
          hint: 'allow the user to READ the topics, or leave them out with --exclude-topic',
        }),
      )
    }
    if (held.length > 0) {
      errors.push(
        new PartitionLockedError(
          `the mirror does not copy ${namesText(held)} until the restore has finished`,
        ),
      )
    }
    return errors
  }
}
