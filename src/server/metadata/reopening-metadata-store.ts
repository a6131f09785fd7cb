import { StorageIoError } from '../../base/errors.ts'
import type {
  MetadataChange,
  MetadataImage,
  MetadataStore,
} from '../../kafka/internal-topics/metadata/image.ts'
import { performance } from '../../base/platform/timers.ts'
import { type DisplacedSegments, isOutOfSpace, type Log } from '../../storage/index.ts'
import { runToCompletion, type Steps } from '../../base/concurrency/steps.ts'
import { Semaphore } from '../../base/concurrency/semaphore.ts'
import { checkMetadataLimits } from './limits.ts'

/**
 * How long a full disk is assumed to stay full while its free space is unchanged. The time is
 * limited because a quota or the number of files can change without the free space.
 */
const SAME_SPACE_MS = 60_000

/** A store that a failed write can leave unusable. */
export interface FallibleStore extends Omit<MetadataStore, 'change'> {
  readonly isOpen: boolean
  readonly log: Log
  /**
   * After a failure, the segments that were moved out of the log's directory and must be back
   * before it is reopened. Undefined if there are none.
   */
  readonly displaced: DisplacedSegments | undefined
  /** Does the work of {@link apply} as a generator. No other change may begin before it ends. */
  applyInSteps(changes: readonly MetadataChange[]): Steps<void>
  /**
   * Cuts off a failed change that is still in the log, where the next opening would take it for
   * valid.
   */
  cutFailedBatch(): void
  abandon(): void
}

export interface StoreOpening {
  /**
   * Opens the store.
   * @param isFirst whether nothing has changed since the broker's start read the directory
   */
  readonly open: (isFirst: boolean) => Steps<FallibleStore>
  /**
   * Whether the log's directory still exists. If it does not, reopening the log would begin a new
   * cluster.
   */
  readonly dirExists: () => boolean
}

/**
 * Wraps `open` so that, after it has found the disk full, it fails immediately with the same error
 * while the free space is unchanged. This saves work, because an opening reads the whole log before
 * it writes.
 * @param freeBytes returns the free space of the disk, or undefined if that is unknown
 */
export function unlessStillFull(
  open: StoreOpening['open'],
  freeBytes: () => number | undefined,
  now = (): number => performance.now(),
): StoreOpening['open'] {
  let full: { error: unknown; bytes: number | undefined; untilMs: number } | undefined
  return function* (isFirst) {
    if (full?.bytes !== undefined && now() < full.untilMs && freeBytes() === full.bytes)
      throw full.error
    full = undefined
    try {
      return yield* open(isFirst)
    } catch (error) {
      if (isOutOfSpace(error)) full = { error, bytes: freeBytes(), untilMs: now() + SAME_SPACE_MS }
      throw error
    }
  }
}

/**
 * A metadata store that reopens its log after a failure, at the next change or in {@link retry}. On
 * a full disk the log cannot even be opened, because opening writes to it. The store then serves
 * the metadata that was read, and changes fail until there is space.
 */
export class ReopeningMetadataStore implements MetadataStore {
  readonly #open: StoreOpening['open']
  readonly #dirExists: () => boolean
  /** The lock that lets one change, reopening or `withLog` run at a time. */
  readonly #changing = new Semaphore()
  #store: FallibleStore | undefined
  #displaced: DisplacedSegments | undefined
  /** The image that is served while there is no `#store`. */
  #image: MetadataImage
  #isClosed = false

  private constructor(
    { open, dirExists }: StoreOpening,
    store: FallibleStore | undefined,
    image: MetadataImage,
  ) {
    this.#open = open
    this.#dirExists = dirExists
    this.#store = store
    this.#image = image
  }

  /**
   * Opens the store for the first time.
   * @param found the metadata that was read from the log; undefined if the directory has none yet
   * @throws the error of `opening.open`, unless it is an I/O error and `found` can be served
   * instead
   */
  static open(opening: StoreOpening, found: MetadataImage | undefined): ReopeningMetadataStore {
    try {
      const store = runToCompletion(opening.open(true))
      return new ReopeningMetadataStore(opening, store, store.image)
    } catch (error) {
      if (found === undefined || !(error instanceof StorageIoError)) throw error
      return new ReopeningMetadataStore(opening, undefined, found)
    }
  }

  /** Wraps a store that is already open, and that is not reopened if it fails. */
  static of(store: FallibleStore): ReopeningMetadataStore {
    const open = (): never => {
      throw new StorageIoError('the metadata log has failed')
    }
    return new ReopeningMetadataStore({ open, dirExists: () => true }, store, store.image)
  }

  /** Whether the log is open. It is false from a failure until the log is reopened. */
  get isOpen(): boolean {
    return this.#store?.isOpen === true
  }

  /**
   * The log, for inspection only, or undefined while it is not open. Use {@link withLog} to change
   * it.
   */
  get log(): Log | undefined {
    return this.isOpen ? this.#store?.log : undefined
  }

  get image(): MetadataImage {
    return this.#store?.image ?? this.#image
  }

  get lastOffset(): bigint {
    return this.#store?.lastOffset ?? -1n
  }

  get voterDirectoryId(): string | undefined {
    return this.#store?.voterDirectoryId
  }

  get leaderEpoch(): number {
    return this.#store?.leaderEpoch ?? 0
  }

  get brokerEpoch(): bigint {
    return this.#store?.brokerEpoch ?? -1n
  }

  /** Whether a change is waiting for the disk. {@link apply} fails during that time. */
  get isChanging(): boolean {
    return this.#changing.isFull
  }

  apply(changes: readonly MetadataChange[]): MetadataImage {
    if (this.isChanging)
      throw new StorageIoError('another change of the metadata waits for the disk')
    checkMetadataLimits(this.image, changes)
    return runToCompletion(this.#reopen()).apply(changes)
  }

  change(decide: () => readonly MetadataChange[], isUrgent = false): Steps<boolean> {
    return this.#changing.hold(this.#change(decide), isUrgent)
  }

  *#change(decide: () => readonly MetadataChange[]): Steps<boolean> {
    const changes = decide()
    if (changes.length === 0) return false
    checkMetadataLimits(this.image, changes)
    const store = yield* this.#reopen()
    yield* store.applyInSteps(changes)
    return true
  }

  /**
   * Runs `work` on the log between two changes, if the log is open. `work` must not append, and the
   * caller must run the generator to completion.
   */
  withLog(work: (log: Log) => Steps<void>): Steps<void> {
    return this.#changing.hold(this.#withLog(work), true)
  }

  *#withLog(work: (log: Log) => Steps<void>): Steps<void> {
    const { log } = this
    if (log !== undefined && !this.#isClosed) yield* work(log)
  }

  /**
   * Reopens the log if it has failed and the disk allows it. The caller must run the generator to
   * completion.
   */
  *retry(): Steps<void> {
    if (this.#changing.isFull) return
    try {
      yield* this.#changing.hold(this.#reopen())
    } catch (error) {
      if (!(error instanceof StorageIoError)) throw error
    }
  }

  /**
   * Returns the store, after reopening it if it has failed.
   * @throws StorageIoError if it fails again
   */
  *#reopen(): Steps<FallibleStore> {
    if (this.#isClosed) throw new StorageIoError('the metadata log is closed')
    if (this.#store?.isOpen === true) return this.#store
    if (!this.#dirExists())
      throw new StorageIoError('the directory of the metadata log is gone or was replaced')
    // Clean up after the failed store. Its moved segments must be back before its failed batch can
    // be cut off, and the batch must be gone before the log is read again.
    if (this.#store !== undefined) {
      this.#displaced ??= this.#store.displaced
      yield* this.#displaced?.ensureRestored() ?? []
      this.#store.cutFailedBatch()
      this.#image = this.#store.image
      this.#store.abandon()
      this.#store = this.#displaced = undefined
    }
    this.#store = yield* this.#open(false)
    return this.#store
  }

  /** Refuses all waiting and future changes, and resolves when no change is in progress. */
  async endChanges(): Promise<void> {
    this.#isClosed = true
    await this.#changing.acquire(true)
    this.#changing.release()
  }

  close(): void {
    this.#isClosed = true
    this.#store?.close()
  }
}
