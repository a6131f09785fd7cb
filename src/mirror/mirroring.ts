/**
 * The main loop of the `mirror` command. A `ReplicaFetcher` copies the records in the background,
 * while this loop refreshes the topics and the groups' offsets, stores the progress, and reports
 * lasting problems.
 */
import { type Catalog, readCatalog } from '../kafka/client/catalog.ts'
import type { Cluster } from '../kafka/client/cluster.ts'
import { HIGH_WATERMARK, listOffsets } from '../kafka/client/list-offsets.ts'
import { clusterError, isClusterError } from '../kafka/client/refusal.ts'
import {
  isRetriableFetchError,
  ReplicaFetcher,
} from '../kafka/client/replica-fetcher/replica-fetcher.ts'
import { Condition } from '../base/concurrency/condition.ts'
import type { KafkatsError } from '../base/errors.ts'
import { SCHEMAS_PARTITION } from '../kafka/internal-topics/internal-topics.ts'
import { groupNotes, tombstonesText } from '../kafka/internal-topics/placement/mirror-state.ts'
import { namesText } from '../kafka/internal-topics/placement/notes.ts'
import type { RegistryReader } from '../kafka/internal-topics/schemas/state.ts'
import { BrokerConfig } from '../server/config/broker-config.ts'
import { BackgroundWork } from '../server/scheduling/background-work.ts'
import { GroupOffsetCopier } from './group-offset-copier.ts'
import { KeyComparisons } from './key-comparisons.ts'
import { DelayedDeletions } from './delayed-deletions.ts'
import type { MirrorDir } from './mirror-dir.ts'
import { FollowedTopics } from './followed-topics.ts'
import type { MirrorLoss } from './losses.ts'
import type { MirrorCopy } from './mirror-copy.ts'
import { SchemaCopier } from './schema-copier.ts'
import type { MirrorTopicSelection, MirrorTopicChoice } from './topic-selection.ts'

export interface MirrorOptions extends MirrorTopicChoice {
  /** Whether Kafka's internal topics are copied too. */
  readonly internal?: boolean | undefined
  /** How long to keep what the cluster has deleted, up to Infinity. It is required unless the last run had a duration, or with `internal`. */
  readonly keepMs?: number | undefined
  /** The clock for `keepMs` and for the times that the mirror records. */
  readonly now?: (() => number) | undefined
  /**
   * Whether the run ends once it has reached the high watermarks that the partitions had at its
   * start.
   */
  readonly once?: boolean | undefined
  readonly bytesPerSecond?: number | undefined
  /** The schema registry to back up, if any. */
  readonly registry?: RegistryReader | undefined
  /** Stops the mirror cleanly. */
  readonly signal?: AbortSignal | undefined
  /** Receives notes for the operator, one sentence each. */
  readonly onNote?: ((text: string) => void) | undefined
  /**
   * Receives the notes on what the mirror has removed because the cluster did, which is no sign of
   * a problem. Defaults to `onNote`.
   */
  readonly onRemoval?: ((text: string) => void) | undefined
  /** Called with the total number of bytes copied so far. */
  readonly onProgress?: ((bytes: number) => void) | undefined
  /** How often topics, settings, groups and schemas are read again. */
  readonly refreshMs?: number | undefined
  /**
   * How long a partition may keep failing before a run with `once` gives it up. Defaults to the
   * client's timeout for retries.
   */
  readonly giveUpMs?: number | undefined
  /**
   * Returns the offsets that an existing mirror has lost. The caller supplies it, because the code
   * that finds losses belongs to the toolkit, which the mirror may not import.
   */
  readonly findLosses?: (() => readonly MirrorLoss[]) | undefined
}

interface RunOptions extends MirrorOptions {
  readonly keepMs: number
  /** The offsets that the mirror had lost before this run. */
  readonly losses: readonly MirrorLoss[]
  /** Opens further connections to the cluster. */
  readonly connect: () => Promise<Cluster>
}

const REFRESH_MS = 30_000
/** How long a failure must last before it is reported. A change of leader takes less time. */
const REPORT_MS = 10_000
const FIRST_RETRY_MS = 250
const LAST_RETRY_MS = 5000

/** One run of a mirror. */
export class Mirroring {
  readonly #cluster: Cluster
  readonly #mirrorDir: MirrorDir
  readonly #options: RunOptions
  readonly #fetcher: ReplicaFetcher
  readonly #changed = new Condition()
  /**
   * The copier of the groups' offsets. Undefined if the cluster's `__consumer_offsets` is copied as
   * a topic.
   */
  readonly #commits: GroupOffsetCopier | undefined
  readonly #schemas: SchemaCopier | undefined
  readonly #now: () => number
  readonly #deletions: DelayedDeletions
  readonly #topics: FollowedTopics
  readonly #comparisons: KeyComparisons
  /**
   * The start time of the last refresh that has read the groups. Undefined before the first one.
   */
  #listedMs: number | undefined
  #refreshFailure: { readonly error: KafkatsError; readonly sinceMs: number } | undefined
  /** Whether the next refresh is due after a short delay, and not after `refreshMs`. */
  #needsEarlyRefresh = false
  /** The notes on lasting problems that have been reported and still apply. */
  #reported: ReadonlySet<string> = new Set()
  bytes = 0

  constructor(
    cluster: Cluster,
    mirrorDir: MirrorDir,
    selection: MirrorTopicSelection,
    options: RunOptions,
  ) {
    const {
      once = false,
      giveUpMs = cluster.settings.retryTimeoutMs,
      now = Date.now,
      bytesPerSecond,
      onProgress,
      losses,
      connect,
      onRemoval = (text) => this.#note(text),
    } = options
    this.#cluster = cluster
    this.#mirrorDir = mirrorDir
    this.#options = options
    this.#now = now
    this.#deletions = new DelayedDeletions(mirrorDir.logDir, options.keepMs, now)
    if (!selection.internal)
      this.#commits = new GroupOffsetCopier(mirrorDir.offsetsLog(), this.#deletions)
    const hasGrown = (endOffset: bigint) => this.#hasSchemasGrown(endOffset)
    this.#schemas = options.registry && new SchemaCopier(mirrorDir, options.registry, hasGrown)
    if (this.#schemas === undefined) mirrorDir.removeEmptyRegistryBackup()
    if (this.#schemas === undefined && mirrorDir.hasRegistryBackup)
      this.#note('without --schema-registry, the schemas in the mirror stay as they are')
    this.#fetcher = new ReplicaFetcher({
      cluster,
      once,
      giveUpMs,
      bytesPerSecond,
      onBytes: (bytes) => {
        this.bytes += bytes
        onProgress?.(this.bytes)
      },
      onStale: () => this.#refreshSoon(),
      onResponse: () => this.#topics.beforeResponse(),
    })
    this.#topics = new FollowedTopics({
      cluster,
      mirrorDir,
      selection,
      now,
      once,
      losses,
      onRemoval,
      fetcher: this.#fetcher,
      commits: this.#commits,
      deletions: this.#deletions,
      onNote: (text) => this.#note(text),
      onCaughtUp: () => {
        if (!once) this.#refreshSoon()
      },
    })
    this.#comparisons = new KeyComparisons({
      topics: this.#topics,
      connect,
      once,
      bytesPerSecond,
      onEnd: () => this.#refreshSoon(),
    })
  }

  get groups(): number | undefined {
    return this.#commits?.stored.groupCount
  }

  get schemas(): number | undefined {
    return this.#schemas?.versionCount
  }

  get copies(): readonly MirrorCopy[] {
    return this.#topics.copies
  }

  async run(catalog: Catalog): Promise<void> {
    const { signal, once = false, refreshMs = REFRESH_MS } = this.#options
    const onAbort = (): void => this.#changed.notifyAll()
    signal?.addEventListener('abort', onAbort)
    const background = BackgroundWork.start({
      logs: this.#mirrorDir.logs,
      // A run with `once` does not compact, so that the copy ends up as what the cluster has.
      config: new BrokerConfig({ 'log.cleaner.enable': String(!once) }),
      readOnly: false,
      reopenFailed: () => undefined,
      onFailure: (task, error) => this.#note(`${task}: ${String(error)}`),
    })
    // A short run with `once` reads the registry only at its end.
    this.#schemas?.start(once ? refreshMs : 0, refreshMs)
    try {
      this.#topics.applyLeases()
      await this.#begin(catalog)
      await this.#keepFresh()
    } finally {
      signal?.removeEventListener('abort', onAbort)
      await this.#comparisons.stop()
      await background.stop()
      await this.#fetcher
        .stop()
        .finally(() => this.#schemas?.stop())
        .finally(() => this.#topics.noteRemovals())
    }
    this.#record()
    this.#topics.noteRemovals()
    this.#mirrorDir.logs.deleteOldSegments()
    if (this.#isAborted) this.#noteStop()
    else this.#ensureComplete()
    // An interrupted run with `once` ends with the status of its signal.
    if (this.#schemas?.failure && !(once && this.#isAborted)) throw this.#schemas.failure
  }

  async #hasSchemasGrown(endOffset: bigint): Promise<boolean> {
    const copy = this.copies.find(({ name }) => name === SCHEMAS_PARTITION)
    if (copy === undefined) return false
    // The fetcher closes the run's own connections when it stops.
    const cluster = await this.#options.connect()
    const offsets = await listOffsets(cluster, [copy], [HIGH_WATERMARK]).finally(() =>
      cluster.close(),
    )
    const at = offsets.get(copy.name)
    if (at instanceof Error) throw at
    return at !== undefined && at(HIGH_WATERMARK).offset > endOffset
  }

  get #isAborted(): boolean {
    return this.#options.signal?.aborted === true
  }

  /**
   * Makes the first refresh. It retries transient errors, because a broker may fail even though the
   * cluster has just returned its catalog.
   */
  async #begin(catalog: Catalog): Promise<void> {
    const { giveUpMs = this.#cluster.settings.retryTimeoutMs } = this.#options
    const giveUpAt = Date.now() + giveUpMs
    let firstCatalog: Catalog | undefined = catalog
    while (!this.#isAborted) {
      try {
        await this.#refresh(firstCatalog)
        return this.#report(REPORT_MS)
      } catch (error) {
        if (!isClusterError(error)) throw error
        this.#record()
        if (!isRetriableFetchError(error) || Date.now() >= giveUpAt) throw error
      }
      firstCatalog = undefined
      await this.#changed.wait(FIRST_RETRY_MS)
    }
  }

  /** Reads the catalog again from time to time, and soon when a partition fails. */
  async #keepFresh(): Promise<void> {
    const { refreshMs = REFRESH_MS } = this.#options
    let refreshedAt = Date.now()
    let retryMs = FIRST_RETRY_MS
    while (!this.#isAborted && this.#hasMoreWork()) {
      // After a failure or a change, the next refresh is due after a delay that doubles up to
      // `LAST_RETRY_MS`.
      const left =
        refreshedAt + Math.min(this.#needsEarlyRefresh ? retryMs : Infinity, refreshMs) - Date.now()
      if (left > 0) {
        await this.#changed.wait(left)
        continue
      }
      retryMs = this.#needsEarlyRefresh ? Math.min(retryMs * 2, LAST_RETRY_MS) : FIRST_RETRY_MS
      this.#needsEarlyRefresh = false
      try {
        await this.#refresh()
        this.#refreshFailure = undefined
      } catch (error) {
        // A failure that continues keeps its first `sinceMs`.
        this.#refreshFailure = {
          sinceMs: Date.now(),
          ...this.#refreshFailure,
          error: clusterError(error),
        }
        this.#needsEarlyRefresh = true
        this.#record()
      }
      this.#report(REPORT_MS)
      if (this.#options.once !== true) this.#topics.noteRemovals()
      refreshedAt = Date.now()
    }
  }

  /**
   * Starts the comparisons of keys that are due, and returns whether there is more to do. With
   * `once`, keys are compared only after all records are copied, so that retention deletes none
   * meanwhile.
   */
  #hasMoreWork(): boolean {
    const { isOver, isStopped } = this.#fetcher
    // The fetcher is stopped when it will fetch no more. With `once`, it is over when it has
    // nothing left to copy, and a comparison may still give it a topic to copy anew.
    if (isStopped) return false
    if (isOver || this.#options.once !== true) this.#comparisons.begin()
    return !isOver || this.#comparisons.isRunning
  }

  #refreshSoon(): void {
    this.#needsEarlyRefresh = true
    this.#changed.notifyAll()
  }

  async #refresh(givenCatalog?: Catalog): Promise<void> {
    const { once = false } = this.#options
    const cluster = this.#cluster
    const isFirst = this.#listedMs === undefined
    const startMs = this.#now()
    // A mirror that keeps running asks again in its next refresh.
    const mayRepeat = (): boolean => once && !this.#isAborted
    const catalog = givenCatalog ?? (await readCatalog(cluster))
    await this.#topics.update(catalog, { isFirst, mayRepeat })
    this.#record()
    // Readers of the directory rely on its checkpoint files.
    await this.#mirrorDir.logs.checkpoint()

    // The first refresh starts the fetcher only after the groups' offsets are read, so that the
    // copies reach those offsets. A run with `once` reads them only that one time.
    if (!isFirst) this.#fetcher.refresh()
    if (!isFirst && once) return
    await this.#commits?.read(cluster, mayRepeat)
    this.#listedMs = startMs
    if (!once && this.#commits?.failure !== undefined) this.#needsEarlyRefresh = true
    if (isFirst) this.#fetcher.refresh()
  }

  /**
   * Stores the committed offsets that the copies have reached, the deletions seen, and the progress
   * of the run.
   */
  #record(): void {
    const { once = false } = this.#options
    const failing = this.#fetcher.failing(REPORT_MS)
    const hasSchemas = this.#schemas?.isCurrent ?? true
    this.#topics.writeCommits()
    this.#deletions.save()
    this.#topics.completeness.record({
      copies: this.copies,
      isBehind: ({ name, completeMs, isAtEnd }) =>
        completeMs === undefined || (!once && (!isAtEnd || failing.has(name))),
      listedMs: this.#commits?.failure === undefined && hasSchemas ? this.#listedMs : undefined,
      unreadGroups: this.#commits === undefined ? [] : this.#commits.unreadGroups,
    })
  }

  /**
   * Notes each problem once for as long as it lasts. A partition's failure may be transient, so it
   * is noted only after `forMs`.
   */
  #report(forMs: number, throwsSchemaFailure = false): void {
    const { error, sinceMs = Infinity } = this.#refreshFailure ?? {}
    const { unreadGroups = [] } = this.#commits ?? {}
    // Partitions are grouped by message, because an unresponsive broker makes many of them fail
    // alike.
    const failing = Map.groupBy([...this.#fetcher.failing(forMs)], ([, { message }]) => message)
    const texts = new Set([
      ...Array.from(failing, ([message, own]) => {
        const others = own.length === 1 ? 'is' : `and ${own.length - 1} more are`
        return `${own[0]?.[0]} ${others} not copied: ${message}`
      }),
      ...(Date.now() - sinceMs >= REPORT_MS
        ? [`new topics, configs and committed offsets are not copied: ${error?.message}`]
        : []),
      ...Array.from(
        this.#comparisons.failures,
        ([topic, { message }]) => `${tombstonesText(topic)}: ${message}`,
      ),
      ...this.#topics.completeness.notes(),
      ...groupNotes(unreadGroups),
      ...this.#topics.leaseNotes(),
      ...(this.#schemas?.failure === undefined || throwsSchemaFailure
        ? []
        : [`the schemas are not up to date: ${this.#schemas.failure.message}`]),
      // With `once`, the first of these errors is thrown at the end of the run, so it needs no
      // note.
      ...this.#topics
        .uncopiedTopicErrors()
        .slice(Number(this.#options.once === true))
        .map(({ message }) => message),
    ])
    for (const text of texts) if (!this.#reported.has(text)) this.#note(text)
    this.#reported = texts
  }

  #noteStop(): void {
    const behind = this.#topics.completeness.topicsWithStatus('behind')
    if (behind.length === 0 && this.#listedMs !== undefined) return
    const what = behind.length === 0 ? 'its topics' : namesText(behind)
    this.#note(
      `the mirror was stopped before it reached the end of ${what}, so it is incomplete; the same command continues`,
    )
  }

  #ensureComplete(): void {
    const [first = this.#commits?.failure] = [
      ...this.#topics.uncopiedTopicErrors(),
      ...this.#fetcher.failing(0).values(),
      ...this.#comparisons.failures.values(),
    ]
    this.#report(0, first === undefined)
    if (first !== undefined) throw first
  }

  #note(text: string): void {
    this.#options.onNote?.(text)
  }
}
