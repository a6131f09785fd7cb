import { CorruptObjectError } from '../../base/errors.ts'
import { type EpochEntry, LOG_SUFFIX } from '../../storage/index.ts'
import type { ByteCache } from '../objects/byte-cache.ts'
import type { Bytes } from '../objects/bytes.ts'
import type { CachedStore, Location } from '../objects/cached-store.ts'
import type { ObjectReader } from '../objects/object-reader.ts'
import { joinKey, type StoredObject } from '../objects/store.ts'
import type { RemoteKeys } from './encryption.ts'
import type { ObjectName } from './object-names.ts'

/**
 * The kinds of files that are uploaded beside a segment's `.log`. Kafka:
 * RemoteStorageManager.IndexType
 */
export type IndexKind = 'offset' | 'timestamp' | 'transaction' | 'producerSnapshot' | 'leaderEpoch'

/** The facts that are needed to place a segment in the log. Kafka: RemoteLogSegmentMetadata */
export interface SegmentFacts {
  /** The last offset of the segment, which is included. */
  readonly lastOffset: bigint
  readonly maxTimestamp: bigint
  /** The leader epochs of the segment's records in ascending order. Empty if they are not known. */
  readonly epochs: readonly EpochEntry[]
  /** The size of the segment as Kafka wrote it, before any compression or encryption. */
  readonly sizeInBytes: number
  /**
   * Whether the segment may have a transaction index. It is false only if the segment certainly has
   * no aborted transactions.
   */
  readonly hasTxnIndex: boolean
}

/** The state that the remote segments of all buckets of a command share. */
export interface RemoteContext {
  readonly keys: RemoteKeys
  /** The cache for decoded chunks and indexes. */
  readonly cache: ByteCache
  /**
   * Receives the error for each damaged part of an object, which then reads as zeros. If undefined,
   * the error is thrown.
   */
  readonly onDamage: ((error: CorruptObjectError) => void) | undefined
  readonly onNote: (text: string) => void
}

/**
 * One segment in tiered storage, which consists of several objects. Each subclass reads the layout
 * of one uploader. Nothing is requested before it is needed. All methods may throw
 * CorruptObjectError.
 */
export abstract class RemoteSegment {
  readonly baseOffset: bigint
  readonly id: string | undefined
  /** The segment's objects, keyed by their suffix. */
  readonly objects = new Map<string, StoredObject>()
  protected readonly store: CachedStore
  protected readonly context: RemoteContext
  readonly #stem: string

  constructor(dir: Location, name: ObjectName, context: RemoteContext) {
    this.baseOffset = name.baseOffset
    this.id = name.segmentId
    this.store = dir.store
    this.context = context
    this.#stem = joinKey(dir.key, name.stem)
  }

  /** The suffix of the object that is uploaded last. */
  protected abstract get lastSuffix(): string
  /** The suffixes of the objects that every segment has. */
  protected abstract get suffixes(): readonly string[]

  /** Starts the requests that {@link facts} needs, and does not wait for them. */
  abstract prefetch(): void
  abstract facts(): SegmentFacts
  /** Returns the `.log` file as Kafka wrote it. */
  abstract log(): Bytes
  /**
   * Returns an index or another side file as Kafka wrote it. The result is empty if the segment has
   * no such file.
   */
  abstract index(kind: IndexKind): Bytes
  /** Returns the name of the object that contains a side file. */
  abstract nameOfIndex(kind: IndexKind): string

  /** The name of the segment's `.log` object. */
  get name(): string {
    return this.nameOf(LOG_SUFFIX)
  }

  /** Whether the segment's upload has finished. */
  get isComplete(): boolean {
    return this.objects.has(this.lastSuffix)
  }

  /**
   * The modification time of the object that is uploaded last. In a copy of a bucket, it is the
   * time of the copy.
   */
  get modifiedMs(): number {
    return this.objects.get(this.lastSuffix)?.mtimeMs ?? 0
  }

  /** The total size of the segment's objects in bytes. */
  get storedBytes(): number {
    return [...this.objects.values()].reduce((sum, { size }) => sum + size, 0)
  }

  uploadedMs(): number {
    return this.modifiedMs
  }

  /** Throws if an object is missing or has the wrong size. No records are read. */
  checkObjects(): void {
    for (const suffix of this.suffixes) this.open(suffix)
  }

  protected nameOf(suffix: string): string {
    return this.store.nameOf(this.#stem + suffix)
  }

  protected open(suffix: string): ObjectReader {
    const object = this.objects.get(suffix)
    if (object !== undefined) return this.store.open(object)
    const file = this.nameOf(suffix)
    throw new CorruptObjectError(`the object ${file} is missing`, { file })
  }
}

export function truncatedError(file: string, size: number, expected: number): CorruptObjectError {
  const what = size < expected ? 'is truncated' : 'is too long'
  return new CorruptObjectError(
    `the object ${file} ${what}: it has ${size} bytes instead of ${expected}`,
    { file },
  )
}

/**
 * Runs `read`, which fills `target`. If it meets damage and the context has `onDamage`, the damage
 * is reported there and `target` is filled with zeros, which log readers skip as a damaged range.
 */
export function readOrFillZeros(
  context: RemoteContext,
  target: Uint8Array,
  read: () => void,
): void {
  try {
    read()
  } catch (error) {
    if (!(error instanceof CorruptObjectError) || context.onDamage === undefined) throw error
    context.onDamage(error)
    target.fill(0)
  }
}

/** Returns the result of `read`, or the CorruptObjectError that it has thrown. */
export function resultOrDamage<T>(read: () => T): T | CorruptObjectError {
  try {
    return read()
  } catch (error) {
    if (error instanceof CorruptObjectError) return error
    throw error
  }
}
