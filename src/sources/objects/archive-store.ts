import { getHeapStatistics } from 'node:v8'
import { MAX_INT32 } from '../../base/bytes/limits.ts'
import { StoreError } from '../../base/errors.ts'
import { parseFileName } from '../../storage/index.ts'
import {
  EMPTY_LISTING,
  type Listing,
  type PendingResult,
  splitKey,
  type ObjectStore,
  type StoredObject,
} from './store.ts'

/**
 * The maximum number of entries in an archive. A broker with 20,000 partitions of 20 segments has
 * fewer files.
 */
const MAX_ENTRIES = 2_000_000
const MAX_PATH_LENGTH = 4096
/** The approximate heap size of one entry, without its name. */
const ENTRY_HEAP_BYTES = 480
/**
 * The share of Node's heap limit that the list of entries may take. The rest is for the young
 * generation and for reading.
 */
const HEAP_SHARE = 0.7

/** Reads a range of one file of an archive. */
export type ReadEntry = (position: number, length: number) => PendingResult<Buffer>

interface Entry extends StoredObject {
  readonly read: ReadEntry
}

interface Directory {
  readonly objects: Map<string, Entry>
  readonly directories: Set<string>
}

/**
 * An archive as a {@link ObjectStore}. sources/objects/tar.ts and sources/objects/zip.ts add its entries.
 * Their names are only keys in this store, and are never used as paths on the disk.
 */
export class ArchiveStore implements ObjectStore {
  readonly isOverNetwork: boolean
  /** The keys of the symbolic links, which are not followed and not listed. */
  readonly links: string[] = []
  readonly #name: string
  readonly #directories = new Map<string, Directory>()
  readonly #closers: (() => void)[] = []
  #entryCount = 0
  #roomBytes = HEAP_SHARE * getHeapStatistics().heap_size_limit

  constructor(name: string, isOverNetwork: boolean) {
    this.#name = name
    this.isOverNetwork = isOverNetwork
  }

  nameOf(key: string): string {
    return key === '' ? this.#name : `${this.#name}/${key}`
  }

  /** The keys of all directories. */
  get directories(): readonly string[] {
    return [...this.#directories.keys()]
  }

  /**
   * Adds a file, which replaces an earlier one with the same name. Throws StoreError if it has one
   * of Kafka's names and is larger than such a file can be.
   */
  addFile(path: string, facts: Pick<StoredObject, 'size' | 'mtimeMs'>, read: ReadEntry): void {
    const key = this.#reserveKey(path)
    if (key === undefined || key === '') return
    const { dir, name } = splitKey(key)
    const { size, mtimeMs } = facts
    if (size > MAX_INT32 && parseFileName(name) !== undefined) {
      const file = this.nameOf(key)
      const message = `${file} would have ${size} bytes, and Kafka's files have at most ${MAX_INT32}`
      throw new StoreError(message, { file })
    }
    this.#count()
    this.#directory(dir).objects.set(name, { key, size, mtimeMs, read })
  }

  /** Adds a hard link, which is a second name for an earlier file of the archive. */
  addHardLink(path: string, target: string): void {
    const { dir, name } = splitKey(keyOfEntry(target) ?? '')
    const entry = this.#directories.get(dir)?.objects.get(name)
    if (entry !== undefined) this.addFile(path, entry, entry.read)
  }

  addSymbolicLink(path: string): void {
    this.#count()
    this.links.push(this.#reserveKey(path) ?? '')
  }

  addDirectory(path: string): void {
    this.#directory(this.#reserveKey(path) ?? '')
  }

  /**
   * Accounts for heap memory that the list of entries keeps. Throws StoreError before Node would
   * abort for lack of memory.
   */
  reserve(heapBytes: number): void {
    if ((this.#roomBytes -= heapBytes) >= 0) return
    throw new StoreError(`the list of the files in ${this.#name} does not fit into memory`, {
      file: this.#name,
      hint: 'unpack the part that you need, or raise --max-old-space-size in NODE_OPTIONS',
    })
  }

  list(dir: string): PendingResult<Listing> {
    return () => this.#directories.get(dir) ?? EMPTY_LISTING
  }

  read(object: StoredObject, position: number, length: number): PendingResult<Buffer> {
    return (object as Entry).read(position, length)
  }

  onClose(close: () => void): void {
    this.#closers.push(close)
  }

  close(): void {
    for (const close of this.#closers.splice(0)) close()
  }

  #directory(key: string): Directory {
    let directory = this.#directories.get(key)
    if (directory === undefined) {
      this.#count()
      this.reserve(heapBytesOf(key))
      this.#directories.set(key, (directory = { objects: new Map(), directories: new Set() }))
      const { dir, name } = splitKey(key)
      if (key !== '') this.#directory(dir).directories.add(name)
    }
    return directory
  }

  #reserveKey(path: string): string | undefined {
    const key = keyOfEntry(path)
    // The size counts twice, because the path stays in memory beside the key.
    if (key !== undefined) this.reserve(2 * heapBytesOf(path))
    return key
  }

  #count(): void {
    this.reserve(ENTRY_HEAP_BYTES)
    if (++this.#entryCount <= MAX_ENTRIES) return
    throw new StoreError(`${this.#name} has more than ${MAX_ENTRIES} entries`, {
      file: this.#name,
      hint: 'unpack the part that you need',
    })
  }
}

/** A character outside Latin-1 doubles the size of a string. */
function heapBytesOf(text: string): number {
  return (/[\u0100-\uffff]/.test(text) ? 2 : 1) * text.length
}

/**
 * Converts the name of an archive's entry to a key, or returns undefined if the name is too long.
 * Backslashes, which tools on Windows write, count as separators. A `..`, as in an archive of
 * `../data`, is dropped as unzip drops it.
 */
export function keyOfEntry(path: string): string | undefined {
  if (path.length > MAX_PATH_LENGTH) return undefined
  return path
    .split(/[/\\]/)
    .filter((part) => !['', '.', '..'].includes(part))
    .join('/')
}
