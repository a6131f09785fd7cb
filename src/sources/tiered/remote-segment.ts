import { CorruptObjectError } from '../../base/errors.ts'
import { type EpochEntry, LOG_SUFFIX } from '../../storage/index.ts'
import type { ByteCache } from '../objects/byte-cache.ts'
import type { Bytes } from '../objects/bytes.ts'
import type { CachedStore, Location } from '../objects/cached-store.ts'
import type { ObjectReader } from '../objects/object-reader.ts'
import { keyIn, type StoredObject } from '../objects/store.ts'
import type { RemoteKeys } from './encryption.ts'
import type { ObjectName } from './object-names.ts'

/** The files that are uploaded with a segment. Kafka: RemoteStorageManager.IndexType */
export type IndexKind = 'offset' | 'timestamp' | 'transaction' | 'producerSnapshot' | 'leaderEpoch'

/** What is needed to place a segment in the log. Kafka: RemoteLogSegmentMetadata */
export interface SegmentFacts {
  /** Included. */
  readonly lastOffset: bigint
  readonly maxTimestamp: bigint
  /** The leader epochs of its records, in rising order; none if they are not known. */
  readonly epochs: readonly EpochEntry[]
  /** As Kafka wrote it. */
  readonly sizeInBytes: number
  /** False only if it surely has no aborted transactions. */
  readonly hasTxnIndex: boolean
}

/** What the segments of all buckets of a command share. */
export interface RemoteContext {
  readonly keys: RemoteKeys
  /** For chunks and indexes that were decoded. */
  readonly cache: ByteCache
  /** Takes damaged parts of objects, which then read as zeros. Without it they are thrown. */
  readonly onDamage: ((error: CorruptObjectError) => void) | undefined
  readonly onNote: (text: string) => void
}

/** The objects of one segment in a bucket. Nothing is requested before it is needed. All methods throw CorruptObjectError. */
export abstract class RemoteSegment {
  readonly baseOffset: bigint
  readonly id: string | undefined
  /** By suffix. */
  readonly objects = new Map<string, StoredObject>()
  protected readonly store: CachedStore
  protected readonly context: RemoteContext
  readonly #stem: string

  constructor(dir: Location, name: ObjectName, context: RemoteContext) {
    this.baseOffset = name.baseOffset
    this.id = name.segmentId
    this.store = dir.store
    this.context = context
    this.#stem = keyIn(dir.key, name.stem)
  }

  /** The suffix of the object that is uploaded last. */
  protected abstract get lastSuffix(): string
  /** The suffixes of the objects that every segment has. */
  protected abstract get suffixes(): readonly string[]

  /** Requests what {@link facts} needs, and does not wait. */
  abstract prefetch(): void
  abstract facts(): SegmentFacts
  /** The `.log` file as Kafka wrote it. */
  abstract log(): Bytes
  /** A file as Kafka wrote it; an empty one if the segment has none. */
  abstract index(kind: IndexKind): Bytes
  /** The name of the object that holds a file. */
  abstract nameOfIndex(kind: IndexKind): string

  /** The name of its `.log` object. */
  get name(): string {
    return this.nameOf(LOG_SUFFIX)
  }

  /** Whether its upload has finished. */
  get isComplete(): boolean {
    return this.objects.has(this.lastSuffix)
  }

  /** When the store last saw the object that is uploaded last. A copy of a bucket has new times. */
  get modifiedMs(): number {
    return this.objects.get(this.lastSuffix)?.mtimeMs ?? 0
  }

  /** The bytes of all its objects. */
  get storedBytes(): number {
    return [...this.objects.values()].reduce((sum, { size }) => sum + size, 0)
  }

  uploadedMs(): number {
    return this.modifiedMs
  }

  /** Throws if an object is missing, or has another size than it should. No records are read. */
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

/** Runs `read`. If that meets damage and the context takes it, `target` gets zeros, which the readers of logs pass as damage. */
export function orZeros(context: RemoteContext, target: Uint8Array, read: () => void): void {
  try {
    read()
  } catch (error) {
    if (!(error instanceof CorruptObjectError) || context.onDamage === undefined) throw error
    context.onDamage(error)
    target.fill(0)
  }
}

/** The result of `read`, or the damage that it has met. */
export function orDamage<T>(read: () => T): T | CorruptObjectError {
  try {
    return read()
  } catch (error) {
    if (error instanceof CorruptObjectError) return error
    throw error
  }
}
