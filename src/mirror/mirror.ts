import { type Catalog, type ClusterTopic, readCatalog, readSettings } from '../client/catalog.ts'
import { Cluster, type ClusterOptions } from '../client/cluster.ts'
import { type GroupCommits, readGroupCommits } from '../client/group-offsets.ts'
import { isOfCluster, refusal } from '../client/refusal.ts'
import { byTopicAndNumber } from '../internal-topics/internal-topics.ts'
import { InvalidArgumentError, type KafkatsError } from '../errors.ts'
import { BackgroundWork } from '../server/scheduling/background-work.ts'
import { BrokerConfig } from '../server/config/broker-config.ts'
import { TopicPatterns } from '../server/groups/consumer/topic-patterns.ts'
import { Condition } from '../concurrency/condition.ts'
import { ReplicaFetcher, isPassing } from '../client/replica-fetcher/replica-fetcher.ts'
import { restoreCommand } from '../internal-topics/placement/mirror-directory.ts'
import { namesText } from '../internal-topics/placement/notes.ts'
import { Deletions } from './deletions.ts'
import { MirrorFolder, originOf } from './folder.ts'
import { MirroredOffsets, offsetKeyText } from './groups.ts'
import { MirrorCopy } from './partition.ts'
import { Removals } from './removals.ts'
import { moveReplacedTopic } from './replaced.ts'

export interface MirrorOptions {
  /** Names or regular expressions; all topics by default. */
  readonly topics?: readonly string[] | undefined
  /** Also Kafka's own topics. */
  readonly internal?: boolean | undefined
  /** How long to keep what the cluster has deleted, up to Infinity; by default as in the last run, and at first 0. */
  readonly keepMs?: number | undefined
  /** The clock of `keepMs`. */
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

export interface MirroredPartition {
  readonly partition: string
  readonly topicId: string
  readonly logStartOffset: bigint
  readonly logEndOffset: bigint
}

export interface MirrorResult {
  readonly root: string
  readonly clusterId: string
  readonly partitions: readonly MirroredPartition[]
  /** How many groups have offsets in the mirror; undefined if the cluster's own topic is copied. */
  readonly groups: number | undefined
  /** What this run copied. */
  readonly bytes: number
  /** How long the mirror keeps what the cluster deletes; -1 is forever. */
  readonly keepMs: number
}

const REFRESH_MS = 30_000
/** Leaders change in less time. */
const REPORT_MS = 10_000
const FIRST_RETRY_MS = 250
const LAST_RETRY_MS = 5000

/**
 * Copies partitions of a cluster into a log directory, byte for byte, with the rights of a consumer, and then what is
 * appended, until it is stopped. A later call continues where the directory ends.
 * @throws BrokerUnreachableError, BrokerRefusedError, InvalidArgumentError, StorageIoError; what was copied stays
 */
export async function mirror(
  target: ClusterOptions,
  root: string,
  options: MirrorOptions = {},
): Promise<MirrorResult> {
  const stored = originOf(root)
  // A mirror that began with Kafka's own topics always has them.
  const internal = options.internal === true || stored?.internal === true
  const keepMs = options.keepMs ?? stored?.keepMs ?? 0
  if (internal && keepMs > 0) {
    throw new InvalidArgumentError(
      'a mirror cannot have both --keep and --internal, because an exact copy of __consumer_offsets deletes the offsets that the cluster deletes',
      { hint: 'use a directory for each; committed offsets are copied without --internal too' },
    )
  }
  const cluster = await Cluster.connect(target)
  const selection = new Selection(options.topics, internal)
  try {
    const catalog = await cluster.retrying(() => readCatalog(cluster))
    await selection.check(catalog, cluster)
    const folder = MirrorFolder.open(root, { clusterId: catalog.clusterId, internal, keepMs })
    const mirroring = new Mirroring(cluster, folder, selection, { ...options, keepMs })
    const failures: unknown[] = []
    try {
      await mirroring.run(catalog)
    } catch (error) {
      failures.push(error)
    }
    const { partitions, groups, bytes } = mirroring
    try {
      folder.close()
    } catch (error) {
      failures.push(error)
    }
    if (failures.length > 0) throw failures[0]
    return {
      root,
      clusterId: catalog.clusterId,
      partitions,
      groups,
      bytes,
      keepMs: keepMs === Infinity ? -1 : keepMs,
    }
  } finally {
    selection.close()
    await cluster.close()
  }
}

/** Which topics are mirrored. */
class Selection {
  readonly #wanted: readonly string[]
  /** Also Kafka's own. */
  readonly internal: boolean
  readonly #patterns = new TopicPatterns()

  /** @param wanted names or regular expressions */
  constructor(wanted: readonly string[] = ['.*'], internal: boolean) {
    this.#wanted = wanted
    this.internal = internal
  }

  /**
   * Checks that there is a topic for each name and expression.
   * @throws InvalidArgumentError for an invalid expression, BrokerRefusedError for a topic that the cluster does not have
   */
  async check(catalog: Catalog, cluster: Cluster): Promise<void> {
    for (const wanted of this.#wanted) {
      const fault = await this.#patterns.check(wanted)
      if (fault !== undefined) {
        throw new InvalidArgumentError(`"${wanted}" is not a regular expression: ${fault}`)
      }
      if (catalog.topics.get(wanted)?.isInternal === true && !this.internal) {
        throw new InvalidArgumentError(
          `${wanted} is an internal topic, which is copied only with --internal`,
        )
      }
      const found = await this.#namesOf(wanted, catalog)
      if (found.length > 0 || wanted === '.*') continue
      // The catalog leaves out what the user may not see. Asked by its name, the cluster says so.
      if (/^[\w.-]+$/.test(wanted)) await cluster.leadersOf(wanted)
      throw refusal('UNKNOWN_TOPIC_OR_PARTITION', `${cluster.bootstrap} has no topic ${wanted}`)
    }
  }

  async of(catalog: Catalog): Promise<readonly ClusterTopic[]> {
    const names = new Set<string>()
    for (const wanted of this.#wanted) {
      for (const name of await this.#namesOf(wanted, catalog)) names.add(name)
    }
    return [...catalog.topics.values()].filter(({ name, isInternal }) =>
      isInternal ? this.internal : names.has(name),
    )
  }

  /** A topic of exactly this name goes before those that the expression matches. */
  async #namesOf(wanted: string, { topics }: Catalog): Promise<readonly string[]> {
    if (topics.has(wanted)) return [wanted]
    const ordinary = [...topics.values()].filter(({ isInternal }) => !isInternal)
    const [answer] = await this.#patterns.match(
      [wanted],
      ordinary.map(({ name }) => name),
    )
    return answer !== undefined && 'topics' in answer ? answer.topics : []
  }

  close(): void {
    this.#patterns.close()
  }
}

class Mirroring {
  readonly #cluster: Cluster
  readonly #folder: MirrorFolder
  readonly #selection: Selection
  readonly #options: MirrorOptions
  readonly #following: ReplicaFetcher
  readonly #changed = new Condition()
  readonly #offsets: MirroredOffsets | undefined
  readonly #now: () => number
  readonly #deletions: Deletions
  #removals = new Removals()
  /** What the groups have committed when that was read last. */
  #commits: GroupCommits | undefined
  #isStale = false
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
      bytesPerSecond,
      onProgress,
    } = options
    this.#cluster = cluster
    this.#folder = folder
    this.#selection = selection
    this.#options = options
    this.#now = options.now ?? Date.now
    this.#deletions = new Deletions(folder.root, options.keepMs ?? 0, this.#now)
    if (!selection.internal) this.#offsets = new MirroredOffsets(folder.offsetsLog())
    this.#following = new ReplicaFetcher({
      cluster,
      once,
      giveUpMs,
      bytesPerSecond,
      onBytes: (bytes) => {
        this.bytes += bytes
        onProgress?.(this.bytes)
      },
      onStale: () => {
        this.#isStale = true
        this.#changed.notifyAll()
      },
    })
  }

  get groups(): number | undefined {
    return this.#offsets?.groupCount
  }

  get partitions(): readonly MirroredPartition[] {
    return [...this.#following.copies]
      .sort(byTopicAndNumber)
      .map(({ name: partition, topicId, log: { logStartOffset, logEndOffset } }) => {
        return { partition, topicId, logStartOffset, logEndOffset }
      })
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
      await this.#begin(catalog)
      await this.#keepFresh()
    } finally {
      signal?.removeEventListener('abort', onAbort)
      await background.stop()
      await this.#following.stop().finally(() => this.#noteRemovals())
    }
    this.#writeCommits()
    this.#noteRemovals()
    this.#deletions.save()
    this.#folder.logs.deleteOldSegments()
    if (once && signal?.aborted !== true) this.#ensureComplete()
  }

  get #isOver(): boolean {
    return this.#options.signal?.aborted === true || this.#following.isOver
  }

  /** The cluster answered with its catalog, but a broker that is asked for more may fail meanwhile. */
  async #begin(catalog: Catalog): Promise<void> {
    const { signal, giveUpMs = this.#cluster.settings.retryTimeoutMs } = this.#options
    const giveUpAt = Date.now() + giveUpMs
    let known: Catalog | undefined = catalog
    while (signal?.aborted !== true) {
      try {
        return await this.#refresh(known ?? (await readCatalog(this.#cluster)))
      } catch (error) {
        if (!isOfCluster(error) || !isPassing(error) || Date.now() >= giveUpAt) throw error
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
    while (!this.#isOver) {
      const left = refreshedAt + (this.#isStale ? retryMs : refreshMs) - Date.now()
      if (left > 0) {
        await this.#changed.wait(left)
        continue
      }
      retryMs = this.#isStale ? Math.min(retryMs * 2, LAST_RETRY_MS) : FIRST_RETRY_MS
      this.#isStale = false
      try {
        await this.#refresh(await readCatalog(this.#cluster))
      } catch (error) {
        if (!isOfCluster(error)) throw error
        this.#isStale = true
      }
      this.#report(REPORT_MS)
      if (this.#options.once !== true) this.#noteRemovals()
      this.#deletions.save()
      refreshedAt = Date.now()
    }
  }

  async #refresh(catalog: Catalog): Promise<void> {
    const { once = false } = this.#options
    const isFirst = this.#commits === undefined
    const selected = await this.#selection.of(catalog)
    const settings = await readSettings(
      this.#cluster,
      selected.map(({ name }) => name),
    )
    const topics = selected.map((topic) => ({ ...topic, settings: settings.get(topic.name) }))
    const unknown = topics.filter((topic) => topic.settings === undefined).map(({ name }) => name)
    if (isFirst && unknown.length > 0) {
      this.#note(
        `the cluster does not describe the configs of ${namesText(unknown)}, so they are not copied; that needs the ACL DESCRIBE_CONFIGS`,
      )
    }
    if (this.#deletions.areKept) this.#keepReplaced(selected)
    for (const { name, aside, why } of this.#folder.update(topics)) {
      this.#note(`${name} was renamed to ${aside}: ${why}`)
    }
    this.#place(selected)
    // Before the records: what a group has committed must not lie after the end of the copy.
    if (isFirst) this.#commits = await readGroupCommits(this.#cluster)
    this.#following.refresh()
    if (isFirst || once) return
    this.#writeCommits()
    this.#commits = await readGroupCommits(this.#cluster, { mayRepeat: () => false })
  }

  /** Makes way for the topics that have taken the names of mirrored ones. */
  #keepReplaced(topics: readonly ClusterTopic[]): void {
    const folder = this.#folder
    // The commits were read before this catalog, so they are the last ones of the topics that it lacks.
    this.#writeCommits()
    for (const topic of folder.replacedBy(topics)) {
      const { name } = topic
      const commits = this.#offsets?.commits.filter((each) => each.topic === name) ?? []
      const dir = moveReplacedTopic(folder, topic, { commits, nowMs: this.#now() })
      this.#commits &&= {
        ...this.#commits,
        commits: this.#commits.commits.filter((each) => each.topic !== name),
      }
      this.#note(
        `${name} was deleted and created again; ${restoreCommand(dir, name)} restores the earlier topic`,
      )
    }
    this.#offsets?.removeTopics((name) => !folder.image.topics.has(name))
  }

  #place(topics: readonly ClusterTopic[]): void {
    const copies = new Map(this.#following.copies.map((copy) => [copy.name, copy]))
    for (const { name: topic, topicId, isInternal, partitions } of topics) {
      for (const [partition, { leader, leaderEpoch }] of partitions.entries()) {
        const name = `${topic}-${partition}`
        let copy = copies.get(name)
        copies.delete(name)
        if (copy?.topicId !== topicId) {
          copy = new MirrorCopy({
            topic,
            partition,
            topicId,
            log: this.#folder.log(topic, partition),
            deletions: this.#deletions,
            onNote: (text) => this.#note(text),
            onRemoved: (offsetCount) => this.#removals.addRecords(name, offsetCount),
          })
          this.#following.add(copy, isInternal)
        }
        // A broker may answer with what it knew before.
        if (leaderEpoch < copy.leaderEpoch) continue
        copy.leader = leader
        copy.leaderEpoch = leaderEpoch
      }
    }
    for (const name of copies.keys()) this.#following.remove(name)
    for (const topic of new Set(Array.from(copies.values(), (copy) => copy.topic))) {
      this.#note(`the cluster has no topic ${topic} any more; its copy stays as it is`)
    }
  }

  #writeCommits(): void {
    if (this.#commits === undefined || this.#offsets === undefined) return
    const copies = new Map(this.#following.copies.map((copy) => [copy.name, copy]))
    const topics = new Set(Array.from(copies.values(), ({ topic }) => topic))
    const { commits } = this.#commits
    // An offset beyond the end of the copy would be out of range for a consumer.
    this.#offsets.commit(
      commits.filter(({ topic, partition, offset }) => {
        const copy = copies.get(`${topic}-${partition}`)
        return copy !== undefined && offset <= copy.log.logEndOffset
      }),
    )
    const due = this.#offsets
      .missingFrom(this.#commits)
      .filter(({ topic }) => topics.has(topic))
      .filter((each) => this.#deletions.see(offsetKeyText(each), each.offset) === each.offset)
    this.#offsets.remove(due)
    for (const { group } of due) this.#removals.addGroup(group)
    for (const each of [...commits, ...due]) this.#deletions.forget(offsetKeyText(each))
  }

  #noteRemovals(): void {
    for (const text of this.#removals.notes(this.#deletions.areKept)) this.#note(text)
    this.#removals = new Removals()
  }

  /** Notes partitions that have failed for some time, once each. */
  #report(forMs: number): readonly KafkatsError[] {
    const failing = this.#following.failing(forMs)
    /** A broker that does not answer is one problem of many partitions. */
    const names = new Map<KafkatsError, string[]>()
    for (const [name, error] of failing) {
      if (this.#reported.has(name)) continue
      names.set(error, [...(names.get(error) ?? []), name])
    }
    for (const [error, [first = '', ...more]] of names) {
      const others = more.length === 0 ? 'is' : `and ${more.length} more are`
      this.#note(`${first} ${others} not copied: ${error.message}`)
    }
    this.#reported = new Set(failing.keys())
    return [...failing.values()]
  }

  #ensureComplete(): void {
    const [first] = this.#report(0)
    if (first !== undefined) throw first
  }

  #note(text: string): void {
    this.#options.onNote?.(text)
  }
}
