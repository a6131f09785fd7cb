import { StorageIoError } from '../../base/errors.ts'
import type {
  MetadataChange,
  MetadataImage,
  MetadataStore,
} from '../../internal-topics/metadata/image.ts'
import { performance } from '../../base/platform/timers.ts'
import { type DisplacedSegments, isOutOfSpace, type Log } from '../../storage/index.ts'
import { runToCompletion, type Steps } from '../../base/concurrency/steps.ts'
import { Semaphore } from '../../base/concurrency/semaphore.ts'
import { checkLimits } from './limits.ts'

/** A quota or the number of files can change without the free space. */
const SAME_SPACE_MS = 60_000

/** A store that a failed write can leave unusable. */
export interface FallibleStore extends Omit<MetadataStore, 'change'> {
  readonly isOpen: boolean
  readonly log: Log
  /** After a failure. */
  readonly displaced: DisplacedSegments | undefined
  /** {@link apply} in steps. No other change may begin before they end. */
  applyInSteps(changes: readonly MetadataChange[]): Steps<void>
  /** Cuts off a change that has failed and is still in the log, where the next opening would take it for valid. */
  cutRefused(): void
  abandon(): void
}

export interface StoreOpening {
  /** @param isFirst nothing has changed since the start read the directory */
  readonly open: (isFirst: boolean) => Steps<FallibleStore>
  /** Whether the log's directory exists: without it, opening the log again would begin another cluster. */
  readonly isThere: () => boolean
}

/**
 * An opening reads the whole log before it writes. So one that has found the disk full is not repeated while the disk has the same
 * space: it fails at once, as it did before.
 * @param freeBytes undefined if that is unknown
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
 * A metadata log that is opened again after it failed: with the next change, or by {@link retry}. On a full disk it cannot
 * even be opened, because a start writes to it; then the metadata that was read is served, and changes fail until there is
 * space.
 */
export class ReopeningMetadataStore implements MetadataStore {
  readonly #open: StoreOpening['open']
  readonly #isThere: () => boolean
  readonly #changing = new Semaphore()
  #store: FallibleStore | undefined
  #displaced: DisplacedSegments | undefined
  #image: MetadataImage
  #isClosed = false

  private constructor(
    { open, isThere }: StoreOpening,
    store: FallibleStore | undefined,
    image: MetadataImage,
  ) {
    this.#open = open
    this.#isThere = isThere
    this.#store = store
    this.#image = image
  }

  /**
   * @param opening how to open the log
   * @param found what was read of it; undefined if the directory has none yet
   * @throws what `open` throws, unless the disk refused it and there is metadata to serve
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

  /** Of a store that is open, and is not opened again if it fails. */
  static of(store: FallibleStore): ReopeningMetadataStore {
    const open = (): never => {
      throw new StorageIoError('the metadata log has failed')
    }
    return new ReopeningMetadataStore({ open, isThere: () => true }, store, store.image)
  }

  /** Changes can be made; false until it is opened again. */
  get isOpen(): boolean {
    return this.#store?.isOpen === true
  }

  /** To look at; undefined while it is not open. {@link withLog} may change it. */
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

  /** Whether a change waits for the disk, during which {@link apply} fails. */
  get isChanging(): boolean {
    return this.#changing.isFull
  }

  apply(changes: readonly MetadataChange[]): MetadataImage {
    if (this.isChanging)
      throw new StorageIoError('another change of the metadata waits for the disk')
    checkLimits(this.image, changes)
    return runToCompletion(this.#reopen()).apply(changes)
  }

  change(decide: () => readonly MetadataChange[], isUrgent = false): Steps<boolean> {
    return this.#changing.hold(this.#change(decide), isUrgent)
  }

  *#change(decide: () => readonly MetadataChange[]): Steps<boolean> {
    const changes = decide()
    if (changes.length === 0) return false
    checkLimits(this.image, changes)
    const store = yield* this.#reopen()
    yield* store.applyInSteps(changes)
    return true
  }

  /** Does `work` between two changes, if the log is open. It appends nothing, and the steps must be done to their end. */
  withLog(work: (log: Log) => Steps<void>): Steps<void> {
    return this.#changing.hold(this.#withLog(work), true)
  }

  *#withLog(work: (log: Log) => Steps<void>): Steps<void> {
    const { log } = this
    if (log !== undefined && !this.#isClosed) yield* work(log)
  }

  /** Opens the log again if it has failed and the disk allows it. The steps must be done to their end. */
  *retry(): Steps<void> {
    if (this.#changing.isFull) return
    try {
      yield* this.#changing.hold(this.#reopen())
    } catch (error) {
      if (!(error instanceof StorageIoError)) throw error
    }
  }

  /** Opens the log again if it failed. @throws StorageIoError if it fails again */
  *#reopen(): Steps<FallibleStore> {
    if (this.#isClosed) throw new StorageIoError('the metadata log is closed')
    if (this.#store?.isOpen === true) return this.#store
    if (!this.#isThere())
      throw new StorageIoError('the directory of the metadata log is gone or was replaced')
    if (this.#store !== undefined) {
      this.#displaced ??= this.#store.displaced
      yield* this.#displaced?.ensureBack() ?? []
      this.#store.cutRefused()
      this.#image = this.#store.image
      this.#store.abandon()
      this.#store = this.#displaced = undefined
    }
    this.#store = yield* this.#open(false)
    return this.#store
  }

  /** Refuses the changes that wait, and later ones. Resolves when none is under way. */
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
