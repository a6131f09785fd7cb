import { type Catalog, type ClusterTopic, readCatalog, readSettings } from '../client/catalog.ts'
import type { Cluster } from '../client/cluster.ts'
import { clusterError, isOfCluster, refusal } from '../client/refusal.ts'
import { isPassing, ReplicaFetcher } from '../client/replica-fetcher/replica-fetcher.ts'
import { groupBy } from '../collections/group-by.ts'
import { Condition } from '../concurrency/condition.ts'
import { type KafkatsError, PartitionLockedError } from '../errors.ts'
import { OFFSETS_TOPIC } from '../internal-topics/internal-topics.ts'
import { groupNotes } from '../internal-topics/placement/mirror-state.ts'
import { namesText } from '../internal-topics/placement/notes.ts'
import { BrokerConfig } from '../server/config/broker-config.ts'
import { BackgroundWork } from '../server/scheduling/background-work.ts'
import { CommitCopy } from './commits.ts'
import { Completeness } from './completeness.ts'
import { Deletions } from './deletions.ts'
import type { MirroredTopic, MirrorFolder } from './folder.ts'
import { Holds } from './holds.ts'
import { MirrorCopy } from './partition.ts'
import { Removals } from './removals.ts'
import { EarlierCopies } from './replaced.ts'
import type { SelectedTopics, Selection } from './selection.ts'

export interface MirrorOptions {
  /** Names or regular expressions; all topics by default. */
  readonly topics?: readonly string[] | undefined
  /** Also Kafka's own topics. */
  readonly internal?: boolean | undefined
  /** How long to keep what the cluster has deleted, up to Infinity; by default as in the last run, and at first 0. */
  readonly keepMs?: number | undefined
  /** The clock of `keepMs`, and of the times that the mirror records. */
  readonly now?: (() => number) | undefined
  /** End at the high watermarks of the start. */
  readonly once?: boolean | undefined
  readonly bytesPerSecond?: number | undefined
  /** Ends the mirroring in order. */
  readonly signal?: AbortSignal | undefined
  /** What an operator should know, one sentence each. */
  readonly onNote?: ((text: string) => void) | undefined
  /** Called with all bytes copied so far. */
  readonly onProgress?: ((bytes: number) => void) | undefined
  /** How often topics, settings and groups are read again. */
  readonly refreshMs?: number | undefined
  /** With `once`: how long a partition may fail; by default as long as the client repeats requests. */
  readonly giveUpMs?: number | undefined
}

const REFRESH_MS = 30_000
/** Leaders change in less time. */
const REPORT_MS = 10_000
const FIRST_RETRY_MS = 250
const LAST_RETRY_MS = 5000

/** One run of a mirror. It reads the cluster's topics and groups from time to time, and tells the fetcher what to copy. */
export class Mirroring {
  readonly #cluster: Cluster
  readonly #folder: MirrorFolder
  readonly #selection: Selection
  readonly #options: MirrorOptions
  readonly #following: ReplicaFetcher
  readonly #copies = new Map<string, MirrorCopy>()
  readonly #changed = new Condition()
  /** Undefined if the cluster's own topic of offsets is copied. */
  readonly #commits: CommitCopy | undefined
  readonly #now: () => number
  readonly #deletions: Deletions
  readonly #completeness: Completeness
  readonly #earlier: EarlierCopies
  readonly #holds: Holds
  #removals = new Removals()
  /** When the last refresh began that has read the groups. */
  #listedMs: number | undefined
  #refreshFailure: { readonly error: KafkatsError; readonly sinceMs: number } | undefined
  #isStale = false
  #hasNewLogStart = false
  /** The sentences on lasting problems that were noted and still hold. */
  #reported: ReadonlySet<string> = new Set()
  bytes = 0

  constructor(
    cluster: Cluster,
    folder: MirrorFolder,
    selection: Selection,
    options: MirrorOptions,
  ) {
    const {
      once = false,
      giveUpMs = cluster.settings.retryTimeoutMs,
      now = Date.now,
      bytesPerSecond,
      onProgress,
    } = options
    const onNote = (text: string): void => this.#note(text)
    this.#cluster = cluster
    this.#folder = folder
    this.#selection = selection
    this.#options = options
    this.#now = now
    this.#deletions = new Deletions(folder.root, options.keepMs ?? 0, now)
    this.#holds = new Holds(folder.root)
    if (!selection.internal) this.#commits = new CommitCopy(folder.offsetsLog(), this.#deletions)
    this.#completeness = new Completeness(folder, this.#mirrored, { now, onNote })
    this.#earlier = new EarlierCopies({
      folder,
      commits: this.#commits,
      completeness: this.#completeness,
      now,
      onNote,
    })
    this.#following = new ReplicaFetcher({
      cluster,
      once,
      giveUpMs,
      bytesPerSecond,
      onBytes: (bytes) => {
        this.bytes += bytes
        onProgress?.(this.bytes)
      },
      onStale: () => this.#refreshSoon(),
      onResponse: () => this.#beforeResponse(),
    })
  }

  get groups(): number | undefined {
    return this.#commits?.stored.groupCount
  }

  get copies(): readonly MirrorCopy[] {
    return [...this.#copies.values()]
  }

  async run(catalog: Catalog): Promise<void> {
    const { signal, once = false } = this.#options
    const onAbort = (): void => this.#changed.notifyAll()
    signal?.addEventListener('abort', onAbort)
    const background = BackgroundWork.start({
      logs: this.#folder.logs,
      // A copy that ends is to be what the cluster has now.
      config: new BrokerConfig({ 'log.cleaner.enable': String(!once) }),
      readOnly: false,
      reopenFailed: () => undefined,
      onFailure: (task, error) => this.#note(`${task}: ${String(error)}`),
    })
    try {
      this.#heedHolds()
      await this.#begin(catalog)
      await this.#keepFresh()
    } finally {
      signal?.removeEventListener('abort', onAbort)
      await background.stop()
      await this.#following.stop().finally(() => this.#noteRemovals())
    }
    this.#record()
    this.#noteRemovals()
    this.#folder.logs.deleteOldSegments()
    if (this.#isAborted) this.#noteStop()
    else this.#ensureComplete()
  }

  get #isAborted(): boolean {
    return this.#options.signal?.aborted === true
  }

  /** The names of the cluster's topics in the mirror. */
  get #mirrored(): readonly string[] {
    const names = [...this.#folder.image.topics.keys()]
    return this.#selection.internal ? names : names.filter((name) => name !== OFFSETS_TOPIC)
  }

  /** The cluster answered with its catalog, but a broker that is asked for more may fail meanwhile. */
  async #begin(catalog: Catalog): Promise<void> {
    const { giveUpMs = this.#cluster.settings.retryTimeoutMs } = this.#options
    const giveUpAt = Date.now() + giveUpMs
    let known: Catalog | undefined = catalog
    while (!this.#isAborted) {
      try {
        await this.#refresh(known)
        return this.#report(REPORT_MS)
      } catch (error) {
        if (!isOfCluster(error)) throw error
        this.#record()
        if (!isPassing(error) || Date.now() >= giveUpAt) throw error
      }
      known = undefined
      await this.#changed.wait(FIRST_RETRY_MS)
    }
  }

  /** Reads the catalog again from time to time, and soon when a partition fails. */
  async #keepFresh(): Promise<void> {
    const { refreshMs = REFRESH_MS } = this.#options
    let refreshedAt = Date.now()
    let retryMs = FIRST_RETRY_MS
    while (!this.#isAborted && !this.#following.isOver) {
      const left =
        refreshedAt + Math.min(this.#isStale ? retryMs : Infinity, refreshMs) - Date.now()
      if (left > 0) {
        await this.#changed.wait(left)
        continue
      }
      retryMs = this.#isStale ? Math.min(retryMs * 2, LAST_RETRY_MS) : FIRST_RETRY_MS
      this.#isStale = false
      try {
        await this.#refresh()
        this.#refreshFailure = undefined
      } catch (error) {
        this.#refreshFailure = {
          sinceMs: Date.now(),
          ...this.#refreshFailure,
          error: clusterError(error),
        }
        this.#isStale = true
        this.#record()
      }
      this.#report(REPORT_MS)
      if (this.#options.once !== true) this.#noteRemovals()
      refreshedAt = Date.now()
    }
  }

  #refreshSoon(): void {
    this.#isStale = true
    this.#changed.notifyAll()
  }

  async #refresh(known?: Catalog): Promise<void> {
    const { once = false } = this.#options
    const cluster = this.#cluster
    const isFirst = this.#listedMs === undefined
    const startMs = this.#now()
    // A mirror that keeps running asks again in its next refresh.
    const mayRepeat = (): boolean => once && !this.#isAborted
    const catalog = known ?? (await readCatalog(cluster))
    const { listed, unlisted } = await this.#selection.of(cluster, catalog, this.#mirrored)
    const settings = await readSettings(
      cluster,
      listed.map(({ name }) => name),
      mayRepeat,
    )
    const isDeleted = await this.#earlier.findDeleted(cluster, listed, this.#holds.refills)

    // A restore takes its hold before it changes the cluster, so the holds are read after the cluster has answered.
    this.#heedHolds()
    this.#holds.release((refill) => {
      const topic = listed.find(({ name }) => name === refill.targetName)
      if (topic?.topicId === refill.topicId && this.#deletions.areKept)
        this.#earlier.setAsideRefilled(refill, isDeleted)
      return topic !== undefined
    })
    const free = listed.filter((topic) => !this.#mustWait(topic))
    this.#follow(free.map((topic) => ({ ...topic, settings: settings.get(topic.name) })))
    this.#leaveOthers({ listed, unlisted })
    this.#record()
    // Readers of the directory go by its checkpoints.
    await this.#folder.logs.checkpoint()

    if (!isFirst) this.#following.refresh()
    if (!isFirst && once) return
    await this.#commits?.read(cluster, mayRepeat)
    this.#listedMs = startMs
    if (!once && this.#commits?.failure !== undefined) this.#isStale = true
    if (isFirst) this.#following.refresh()
  }

  async #beforeResponse(): Promise<void> {
    if (this.#hasNewLogStart) {
      // A restore reads log start offsets from the checkpoint, which must not change long after its hold.
      this.#hasNewLogStart = false
      await this.#folder.logs.checkpoint()
    }
    this.#heedHolds()
  }

  #heedHolds(): void {
    this.#holds.read()
    this.#folder.suspendCompaction((topicId) => this.#holds.pathOf(topicId) !== undefined)
    for (const { name, topic, topicId } of this.#copies.values()) {
      if (!this.#holds.isInPlace(topicId)) continue
      this.#drop(name)
      this.#completeness.leave(topic, 'held')
    }
  }

  /** Whether copying a topic would append to the source of a restore what that has sent, or would move that source. */
  #mustWait({ name, topicId }: ClusterTopic): boolean {
    const ownId = this.#folder.image.topics.get(name)?.topicId
    if (ownId === undefined) return false
    return this.#holds.isInPlace(ownId) || (ownId !== topicId && this.#holdOn(name) !== undefined)
  }

  #holdOn(topic: string): string | undefined {
    return this.#holds.pathOf(this.#folder.image.topics.get(topic)?.topicId ?? '')
  }

  #follow(topics: readonly MirroredTopic[]): void {
    const folder = this.#folder
    const added = new Set(
      topics.filter(({ name, topicId }) => folder.image.topics.get(name)?.topicId !== topicId),
    )
    if (this.#deletions.areKept) {
      // The commits were read before this catalog, so they are the last ones of the topics that it lacks.
      this.#writeCommits()
      this.#earlier.setAsideReplaced(topics)
    } else {
      const replaced = new Set(folder.replacedBy(topics).map(({ name }) => name))
      if (replaced.size > 0) this.#commits?.forget(({ topic }) => replaced.has(topic))
    }
    for (const { name, aside, why } of folder.update(topics)) {
      this.#note(`${name} was renamed to ${aside}: ${why}`)
    }
    const others = new Set(this.#copies.keys())
    for (const topic of topics) {
      this.#completeness.follow(topic, added.has(topic))
      for (const [partition, { leader, leaderEpoch }] of topic.partitions.entries()) {
        const copy = this.#copyOf(topic, partition)
        others.delete(copy.name)
        // A broker may answer with what it knew before.
        if (leaderEpoch < copy.leaderEpoch) continue
        copy.leader = leader
        copy.leaderEpoch = leaderEpoch
      }
    }
    for (const name of others) this.#drop(name)
  }

  #copyOf({ name: topic, topicId, isInternal }: ClusterTopic, partition: number): MirrorCopy {
    const name = `${topic}-${partition}`
    const known = this.#copies.get(name)
    if (known?.topicId === topicId) return known
    const copy: MirrorCopy = new MirrorCopy({
      topic,
      partition,
      topicId,
      log: this.#folder.log(topic, partition),
      deletions: this.#deletions,
      holds: this.#holds,
      now: this.#now,
      onNote: (text) => this.#note(text),
      onRemoved: (offsetCount) => {
        this.#removals.addRecords(name, offsetCount)
        this.#hasNewLogStart = true
      },
      wasComplete: () => this.#completeness.wasComplete(topic),
      onGap: () => this.#completeness.addGap(copy),
      onCleaned: () => this.#completeness.addCleaned(copy),
      onCaughtUp: () => {
        if (this.#options.once !== true) this.#refreshSoon()
      },
    })
    this.#copies.set(name, copy)
    this.#following.add(copy, isInternal)
    return copy
  }

  #drop(name: string): void {
    this.#copies.delete(name)
    this.#following.remove(name)
  }

  /** Records why each topic of the mirror that is not followed stays as it is. */
  #leaveOthers({ listed, unlisted }: SelectedTopics): void {
    const followed = new Set(this.copies.map(({ topic }) => topic))
    const chosen = new Set(listed.map(({ name }) => name))
    for (const topic of this.#mirrored.filter((name) => !followed.has(name))) {
      const why = chosen.has(topic) ? 'held' : (unlisted.get(topic) ?? 'left-out')
      const isNews =
        this.#completeness.recordsOf(topic) !== why ||
        (this.#listedMs === undefined && this.#selection.names(topic))
      if (why === 'deleted' && isNews)
        this.#note(`the cluster has no topic ${topic} any more; its copy stays as it is`)
      this.#completeness.leave(topic, why)
    }
  }

  #writeCommits(): void {
    for (const { group } of this.#commits?.write(this.#copies) ?? []) this.#removals.addGroup(group)
  }

  /** Stores the commits that the copies have reached, and how far the run has come. */
  #record(): void {
    const { once = false } = this.#options
    const failing = this.#following.failing(REPORT_MS)
    this.#writeCommits()
    this.#deletions.save()
    this.#completeness.record({
      copies: this.copies,
      isBehind: ({ name, completeMs, isAtEnd }) =>
        completeMs === undefined || (!once && (!isAtEnd || failing.has(name))),
      listedMs: this.#commits?.failure === undefined ? this.#listedMs : undefined,
      unreadGroups: this.#commits === undefined ? [] : this.#commits.unreadGroups,
    })
  }

  #noteRemovals(): void {
    for (const text of this.#removals.notes(this.#deletions.areKept)) this.#note(text)
    this.#removals = new Removals()
  }

  /** Notes each problem once while it lasts; one that may pass only after some time. */
  #report(forMs: number): void {
    const { error, sinceMs = Infinity } = this.#refreshFailure ?? {}
    const { unreadGroups = [] } = this.#commits ?? {}
    // A broker that does not answer is one problem of many partitions.
    const failing = groupBy([...this.#following.failing(forMs)], ([, { message }]) => message)
    const texts = new Set([
      ...Array.from(failing, ([message, own]) => {
        const others = own.length === 1 ? 'is' : `and ${own.length - 1} more are`
        return `${own[0]?.[0]} ${others} not copied: ${message}`
      }),
      ...(Date.now() - sinceMs >= REPORT_MS
        ? [`new topics, configs and committed offsets are not copied: ${error?.message}`]
        : []),
      ...this.#completeness.notes(),
      ...groupNotes(unreadGroups),
      ...this.#holds.notes(this.#folder.image.topics.values()),
      // With `once`, the first of them ends the run.
      ...this.#leftTopics()
        .slice(Number(this.#options.once === true))
        .map(({ message }) => message),
    ])
    for (const text of texts) if (!this.#reported.has(text)) this.#note(text)
    this.#reported = texts
  }

  /** Why chosen topics that may have new records are not copied. */
  #leftTopics(): KafkatsError[] {
    const refused = this.#completeness.topicsThatAre('refused')
    const held = this.#completeness.topicsThatAre('held')
    const errors: KafkatsError[] = []
    if (refused.length > 0) {
      errors.push(
        refusal('TOPIC_AUTHORIZATION_FAILED', `the mirror no longer copies ${namesText(refused)}`, {
          hint: 'allow the user to READ the topics, or choose others with --topic; for a topic that was deleted with its ACLs, allow DESCRIBE for one run',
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

  #noteStop(): void {
    const behind = this.#completeness.topicsThatAre('behind')
    if (behind.length === 0 && this.#listedMs !== undefined) return
    const what = behind.length === 0 ? 'its topics' : namesText(behind)
    this.#note(
      `the mirror was stopped before it reached the end of ${what}, so it is incomplete; the same command continues`,
    )
  }

  #ensureComplete(): void {
    this.#report(0)
    const [first = this.#commits?.failure] = [
      ...this.#leftTopics(),
      ...this.#following.failing(0).values(),
    ]
    if (first !== undefined) throw first
  }

  #note(text: string): void {
    this.#options.onNote?.(text)
  }
}
