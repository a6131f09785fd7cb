import { freeBuffer } from '../../base/platform/free-buffer.ts'
import {
  CompressionFailedError,
  CorruptObjectError,
  DecompressedTooLargeError,
} from '../../base/errors.ts'
import { decompress } from '../../records/compression.ts'
import { LOG_SUFFIX } from '../../storage/index.ts'
import type { Cached } from '../objects/byte-cache.ts'
import { bufferOf, type Bytes, EMPTY_CONTENT } from '../objects/bytes.ts'
import { decrypt, ENCRYPTION_OVERHEAD_BYTES } from './encryption.ts'
import { type Manifest, type ObjectRange, readSegmentManifest } from './manifest.ts'
import { INDEXES_SUFFIX, MANIFEST_SUFFIX } from './object-names.ts'
import {
  type IndexKind,
  readOrFillZeros,
  RemoteSegment,
  type SegmentFacts,
  truncatedError,
} from './remote-segment.ts'

/** The maximum size of a manifest. That of the largest segment in chunks of 1 KiB has 4 MiB. */
const MAX_MANIFEST_BYTES = 16 * 1024 * 1024

interface Decoded extends Cached {
  readonly bytes: Buffer
}

/**
 * A remote segment that Aiven's tiered storage plug-in has uploaded. Its `.log` is divided into
 * chunks without regard to batches, and each chunk may be compressed and then encrypted. Its
 * indexes follow each other in one object, and each is encrypted as a unit. The manifest gives
 * their positions.
 */
export class AivenSegment extends RemoteSegment {
  protected readonly lastSuffix = MANIFEST_SUFFIX
  protected readonly suffixes = [LOG_SUFFIX, INDEXES_SUFFIX, MANIFEST_SUFFIX]
  /** The decoded chunks, keyed by number, and the decoded indexes, keyed by kind. */
  readonly #decoded = new Map<number | IndexKind, Decoded>()
  #manifest: Manifest | undefined
  #dataKey: Buffer | undefined

  get manifest(): Manifest {
    return (this.#manifest ??= this.#readManifest())
  }

  prefetch(): void {
    if (this.#manifest === undefined) this.open(MANIFEST_SUFFIX).prefetch(0, MAX_MANIFEST_BYTES)
  }

  facts(): SegmentFacts {
    const { lastOffset, maxTimestamp, epochs, sizeInBytes, indexes } = this.manifest
    return {
      lastOffset,
      maxTimestamp,
      epochs,
      sizeInBytes,
      hasTxnIndex: indexes.transaction.size > 0,
    }
  }

  override uploadedMs(): number {
    return this.manifest.uploadedMs
  }

  override checkObjects(): void {
    super.checkObjects()
    for (const suffix of [LOG_SUFFIX, INDEXES_SUFFIX]) {
      if (this.open(suffix).size !== this.#sizeOf(suffix)) throw this.#wrongSize(suffix)
    }
  }

  log(): Bytes {
    const { sizeInBytes, chunkBytes } = this.manifest
    return {
      size: sizeInBytes,
      copy: (target, position) => {
        for (let done = 0; done < target.length;) {
          const at = position + done
          const part = target.subarray(done, done + chunkBytes - (at % chunkBytes))
          readOrFillZeros(this.context, part, () => this.#copyFromChunk(part, at))
          done += part.length
        }
      },
    }
  }

  index(kind: IndexKind): Bytes {
    const { indexes, encryption } = this.manifest
    const piece = indexes[kind]
    if (piece.size === 0) return EMPTY_CONTENT
    const read = (): Buffer => {
      this.open(INDEXES_SUFFIX).prefetch(...this.#neighbourhoodOf(kind))
      return this.#readDecrypted(INDEXES_SUFFIX, piece, `its ${kind} index`)
    }
    return {
      size: Math.max(0, piece.size - (encryption === undefined ? 0 : ENCRYPTION_OVERHEAD_BYTES)),
      copy: (target, position) => {
        readOrFillZeros(this.context, target, () =>
          this.#cached(kind, read).copy(target, 0, position),
        )
      },
    }
  }

  nameOfIndex(): string {
    return this.nameOf(INDEXES_SUFFIX)
  }

  /**
   * Returns the range of the indexes object to request for an index. The large offset and time
   * indexes come first in the object, and are requested singly. The three small files after them
   * are requested together.
   */
  #neighbourhoodOf(kind: IndexKind): [position: number, length: number] {
    const { indexes } = this.manifest
    if (kind === 'offset' || kind === 'timestamp')
      return [indexes[kind].position, indexes[kind].size]
    const start = indexes.timestamp.position + indexes.timestamp.size
    return [start, this.#sizeOf(INDEXES_SUFFIX) - start]
  }

  #readManifest(): Manifest {
    const file = this.nameOf(MANIFEST_SUFFIX)
    const object = this.open(MANIFEST_SUFFIX)
    if (object.size > MAX_MANIFEST_BYTES) {
      throw new CorruptObjectError(`the manifest ${file} is damaged: it has ${object.size} bytes`, {
        file,
      })
    }
    const manifest = readSegmentManifest(bufferOf(object), file)
    const { startOffset, lastOffset } = manifest
    if (startOffset === this.baseOffset && lastOffset >= startOffset) return manifest
    const offsets = `offsets ${startOffset} to ${lastOffset}`
    throw new CorruptObjectError(`the manifest ${file} does not fit its name: it has ${offsets}`, {
      file,
    })
  }

  #copyFromChunk(target: Uint8Array, position: number): void {
    const { chunkBytes, isCompressed, encryption } = this.manifest
    if (isCompressed || encryption !== undefined) {
      const chunk = Math.floor(position / chunkBytes)
      this.#cached(chunk, () => this.#readChunk(chunk)).copy(target, 0, position % chunkBytes)
      return
    }
    const object = this.open(LOG_SUFFIX)
    if (position + target.length > object.size) throw this.#wrongSize(LOG_SUFFIX)
    object.copy(target, position)
  }

  #readChunk(chunk: number): Buffer {
    const { chunkBytes, chunkPositions, sizeInBytes, isCompressed } = this.manifest
    const [position = 0, end = 0] = chunkPositions.slice(chunk, chunk + 2)
    const expected = Math.min(chunkBytes, sizeInBytes - chunk * chunkBytes)
    const what = `chunk ${chunk}`
    const stored = this.#readDecrypted(LOG_SUFFIX, { position, size: end - position }, what)
    const bytes = isCompressed ? decompressed(stored, expected) : stored
    if (bytes !== stored) freeBuffer(stored)
    if (bytes?.length === expected) return bytes
    throw this.#damaged(
      LOG_SUFFIX,
      position,
      `${what} does not decompress to its ${expected} bytes`,
    )
  }

  /** Reads a chunk or an index, and decrypts it. */
  #readDecrypted(suffix: string, { position, size }: ObjectRange, what: string): Buffer {
    const { encryption } = this.manifest
    const object = this.open(suffix)
    if (position + size > object.size) throw this.#wrongSize(suffix)
    if (encryption === undefined) return bufferOf(object, position, size)
    this.#dataKey ??= this.context.keys.dataKeyOf(encryption, this.name)
    const stored = bufferOf(object, position, size)
    const plain = decrypt(stored, this.#dataKey, encryption.aad)
    freeBuffer(stored)
    if (plain !== undefined) return plain
    throw this.#damaged(suffix, position, `${what} has a wrong authentication tag`)
  }

  #cached(key: number | IndexKind, decode: () => Buffer): Buffer {
    let entry = this.#decoded.get(key)
    if (entry === undefined) {
      const bytes = decode()
      const evict = (): void => {
        this.#decoded.delete(key)
        freeBuffer(bytes)
      }
      this.#decoded.set(key, (entry = { bytes, size: bytes.length, evict }))
    }
    this.context.cache.use(entry)
    return entry.bytes
  }

  /** Returns the size that an object should have according to the manifest. */
  #sizeOf(suffix: string): number {
    const { chunkPositions, indexes } = this.manifest
    if (suffix === LOG_SUFFIX) return chunkPositions.at(-1) ?? 0
    return Math.max(...Object.values(indexes).map(({ position, size }) => position + size))
  }

  #wrongSize(suffix: string): CorruptObjectError {
    return truncatedError(this.nameOf(suffix), this.open(suffix).size, this.#sizeOf(suffix))
  }

  #damaged(suffix: string, position: number, what: string): CorruptObjectError {
    const file = this.nameOf(suffix)
    return new CorruptObjectError(`the object ${file} is damaged: ${what}`, { file, position })
  }
}

/**
 * Decompresses a zstd frame. Returns undefined if the frame is broken, or has more than `maxBytes`.
 */
function decompressed(frame: Buffer, maxBytes: number): Buffer | undefined {
  try {
    return decompress('zstd', frame, { maxBytes })
  } catch (error) {
    if (error instanceof CompressionFailedError || error instanceof DecompressedTooLargeError)
      return undefined
    throw error
  }
}
