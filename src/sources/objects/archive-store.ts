import { getHeapStatistics } from 'node:v8'
import { MAX_INT32 } from '../../base/bytes/limits.ts'
import { StoreError } from '../../base/errors.ts'
import { parseFileName } from '../../storage/index.ts'
import {
  EMPTY_LISTING,
  type Listing,
  type Pending,
  splitKey,
  type Store,
  type StoredObject,
} from './store.ts'

/** A broker with 20,000 partitions of 20 segments has fewer files. */
const MAX_ENTRIES = 2_000_000
const MAX_PATH_LENGTH = 4096
/** About what an entry takes of the heap, without its name. */
const ENTRY_HEAP_BYTES = 480
/** The rest of Node's limit is for the young generation and for reading. */
const HEAP_SHARE = 0.7

/** Reads a range of one file of an archive. */
export type ReadEntry = (position: number, length: number) => Pending<Buffer>

interface Entry extends StoredObject {
  readonly read: ReadEntry
}

interface Directory {
  readonly objects: Map<string, Entry>
  readonly directories: Set<string>
}

/** The files of an archive, which `tar.ts` and `zip.ts` add. Their names are only keys of this store, and never paths on the disk. */
export class ArchiveStore implements Store {
  readonly isOverNetwork: boolean
  /** The symbolic links, which are left out. */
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

  /** A later file replaces an earlier one of its name. Throws StoreError for one that is larger than Kafka's files can be. */
  addFile(path: string, facts: Pick<StoredObject, 'size' | 'mtimeMs'>, read: ReadEntry): void {
    const key = this.#keptKey(path)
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

  /** A hard link is a second name of a file that the archive has had before. */
  addHardLink(path: string, target: string): void {
    const { dir, name } = splitKey(keyOfEntry(target) ?? '')
    const entry = this.#directories.get(dir)?.objects.get(name)
    if (entry !== undefined) this.addFile(path, entry, entry.read)
  }

  addSymbolicLink(path: string): void {
    this.#count()
    this.links.push(this.#keptKey(path) ?? '')
  }

  addDirectory(path: string): void {
    this.#directory(this.#keptKey(path) ?? '')
  }

  /** Counts memory that the listing keeps. Throws StoreError before Node would abort for lack of it. */
  reserve(heapBytes: number): void {
    if ((this.#roomBytes -= heapBytes) >= 0) return
    throw new StoreError(`the list of the files in ${this.#name} does not fit into memory`, {
      file: this.#name,
      hint: 'unpack the part that you need, or raise --max-old-space-size in NODE_OPTIONS',
    })
  }

  list(dir: string): Pending<Listing> {
    return () => this.#directories.get(dir) ?? EMPTY_LISTING
  }

  read(object: StoredObject, position: number, length: number): Pending<Buffer> {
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

  #keptKey(path: string): string | undefined {
    const key = keyOfEntry(path)
    // The path is kept beside the key.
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
 * The key for the name of an entry; undefined for a name that is too long. Tools on Windows write backslashes. An archive of
 * `../data` has `..` in its names, which is dropped as by unzip.
 */
export function keyOfEntry(path: string): string | undefined {
  if (path.length > MAX_PATH_LENGTH) return undefined
  return path
    .split(/[/\\]/)
    .filter((part) => !['', '.', '..'].includes(part))
    .join('/')
}
