/**
 * Makes the stores behind a command's paths readable as directories. A store is an S3 bucket or an
 * archive (sources/objects/store.ts), and each is mounted as one more read-only layer of the file
 * system.
 */
import { basename, dirname, join, parse, relative, resolve, sep } from 'node:path'
import {
  type CorruptObjectError,
  InvalidArgumentError,
  type KafkatsError,
} from '../../base/errors.ts'
import { SCHEMAS_PARTITION } from '../../kafka/internal-topics/internal-topics.ts'
import {
  type FileSystem,
  isLogDir,
  isLivePartitionDir,
  LOG_SUFFIX,
  parseFileName,
  parsePartitionDir,
} from '../../storage/index.ts'
import type { ArchiveStore } from '../objects/archive-store.ts'
import { type ArchiveFile, openArchive, type RunWalk } from '../objects/archive.ts'
import { CachedStore, type Location } from '../objects/cached-store.ts'
import { DirectoryStore } from '../objects/directory-store.ts'
import type { S3Options } from '../objects/s3-messages.ts'
import { S3Store } from '../objects/s3-store.ts'
import { StoreMount } from '../objects/store-mount.ts'
import { splitKey, type ObjectStore } from '../objects/store.ts'
import { archiveCandidates, isInStore, parseS3Url } from './store-paths.ts'
import { bufferOf } from '../objects/bytes.ts'
import { HEAD_BYTES } from '../objects/spool.ts'
import { findTerminalNote } from '../scan/terminal-copy.ts'

export interface StoreOptions extends S3Options {
  /**
   * All paths that will be mounted. They are needed in advance so that a gzipped archive is
   * decompressed only once.
   */
  readonly paths: readonly string[]
  readonly runWalk: RunWalk
  readonly onDamage: ((error: CorruptObjectError) => void) | undefined
  readonly onNote: (text: string) => void
}

/**
 * Mounts the S3 buckets and archives that paths name. An archive is mounted at its own path. A
 * bucket is mounted at the path to which `path.resolve` turns its URL, which is below the working
 * directory, so that every way of joining paths leads into it.
 */
export class StoreMounts {
  /** The disk with all stores that have been mounted so far. */
  fs: FileSystem
  /**
   * The absolute paths of the partition directories and files that archives contain only as
   * symbolic links.
   */
  readonly links: string[] = []
  readonly #options: StoreOptions
  /** The mounts, newest first, because an archive may lie inside an earlier mount. */
  readonly #mounts: StoreMount[] = []
  readonly #archives = new Map<string, ArchiveStore>()
  readonly #buckets: string[] = []
  /** The stores that give access to the disk itself, keyed by the root of their file system. */
  readonly #disks = new Map<string, CachedStore>()

  constructor(disk: FileSystem, options: StoreOptions) {
    this.fs = disk
    this.#options = options
  }

  /**
   * Mounts the bucket and the archives that a path lies in, if there are any.
   * @returns the path to use in place of the given one
   */
  async mount(named: string): Promise<string> {
    const url = parseS3Url(named)
    const path = url === undefined ? named : `s3://${url.bucket}/${url.key}`.replace(/\/+$/, '')
    if (url !== undefined) await this.#mountBucket(url.bucket, named)
    for (const archive of url !== undefined || isInStore(path) ? archiveCandidates(path) : []) {
      await this.#mountArchive(resolve(archive), archive)
    }
    const mount = this.#mountAt(resolve(path))
    mount?.addNamed(mount.keyOf(resolve(path)) ?? '')
    return path
  }

  /**
   * Completes a path into an archive that has a single log directory. The archive alone then stands
   * for that directory, and a partition needs only its name after the archive's. Any other path is
   * returned unchanged.
   */
  withInnerPath(path: string): string {
    const absolute = resolve(path)
    const root = this.#mountAt(absolute)?.root ?? ''
    const archive = this.#archives.get(root)
    if (archive === undefined || (absolute !== root && this.fs.exists(absolute))) return path
    const [only, ...others] = this.#logDirectoriesIn(root, archive)
    if (only === undefined || others.length > 0) return path
    const inner = join(only, relative(root, absolute))
    const named =
      archiveCandidates(path).find((each) => resolve(each) === root) ??
      (absolute === root ? path : root)
    return this.fs.exists(join(root, inner)) && inner !== '.' ? `${named}/${inner}` : path
  }

  /** Returns the store and the key for any absolute path, including one on the disk. */
  locate(path: string): Location {
    const mount = this.#mountAt(path)
    if (mount !== undefined) return { store: mount.store, key: mount.keyOf(path) ?? '' }
    const { root } = parse(path)
    const store = this.#disks.get(root) ?? new CachedStore(new DirectoryStore(root))
    this.#disks.set(root, store)
    return { store, key: relative(root, path).replaceAll(sep, '/') }
  }

  /** Whether a path is in a bucket or an archive. */
  has(path: string): boolean {
    return this.#mountAt(resolve(path)) !== undefined
  }

  /**
   * Returns the absolute path of the archive that a path is or lies in, or undefined if there is
   * none.
   */
  archiveOf(path: string): string | undefined {
    const root = this.#mountAt(resolve(path))?.root ?? ''
    return this.#archives.has(root) ? root : undefined
  }

  isOverNetwork(path: string): boolean {
    return this.#mountAt(resolve(path))?.store.source.isOverNetwork === true
  }

  get isEmpty(): boolean {
    return this.#mounts.length === 0
  }

  /** The error of the first read that has failed in any store, or undefined if none has. */
  get failure(): KafkatsError | undefined {
    return this.#stores().find(({ failure }) => failure !== undefined)?.failure
  }

  /** Runs `look` so that its failed reads have no effect on {@link failure}. */
  withoutFailure<T>(look: () => T): T {
    const sound = this.#stores().filter(({ failure }) => failure === undefined)
    try {
      return look()
    } finally {
      for (const store of sound) store.forgetFailure()
    }
  }

  /** Replaces the mounted paths of buckets in a text by their `s3://` URLs. */
  withUrls(text: string): string {
    return this.#buckets.reduce((result, bucket) => {
      const url = `s3://${bucket}`
      return result.replaceAll(resolve(url), url).replaceAll(`s3:/${bucket}`, url)
    }, text)
  }

  close(): void {
    for (const { store } of this.#mounts) store.source.close()
  }

  #stores(): readonly CachedStore[] {
    return [...this.#mounts.map(({ store }) => store), ...this.#disks.values()]
  }

  #mountAt(path: string): StoreMount | undefined {
    return this.#mounts.find((mount) => mount.keyOf(path) !== undefined)
  }

  #add(root: string, store: ObjectStore, cacheBytes?: number): void {
    const mount = new StoreMount(this.fs, root, new CachedStore(store, cacheBytes))
    this.#mounts.unshift(mount)
    this.fs = mount
  }

  async #mountBucket(bucket: string, named: string): Promise<void> {
    if (!/^\w[\w.-]*$/.test(bucket)) {
      throw new InvalidArgumentError(`${named} names no bucket`, {
        hint: 'write s3://BUCKET/PREFIX',
      })
    }
    if (this.#buckets.includes(bucket)) return
    this.#add(resolve(`s3://${bucket}`), await S3Store.open(bucket, this.#options))
    this.#buckets.push(bucket)
  }

  async #mountArchive(root: string, named: string): Promise<void> {
    const { store, key } = this.locate(root)
    const object = key === '' ? undefined : store.objectAt(key)
    if (object === undefined) return
    const { source } = store
    const bytes = store.open(object)
    if (!source.isOverNetwork) {
      const note = findTerminalNote(
        named,
        bufferOf(bytes, 0, Math.min(bytes.size, HEAD_BYTES)),
        'packed',
      )
      if (note !== undefined) this.#options.onNote(note)
    }
    await this.mountArchiveFile(named, {
      name: store.nameOf(key),
      bytes,
      read: (position, length) => source.read(object, position, length),
      isOverNetwork: source.isOverNetwork,
    })
  }

  /** Mounts an archive at a path, and hides whatever is at that path. */
  async mountArchiveFile(named: string, file: ArchiveFile, cacheBytes?: number): Promise<void> {
    const root = resolve(named)
    const { runWalk, onDamage, onNote } = this.#options
    const archive = await openArchive(file, {
      isNeeded: this.#neededOf(root),
      runWalk,
      onDamage,
    })
    this.#add(root, archive, cacheBytes)
    this.#archives.set(root, archive)
    const links = archive.links
      .map((link) => join(root, link))
      .filter((link) => isLivePartitionDir(basename(link)) || parseFileName(basename(link)))
    this.links.push(...links)
    if (links[0] !== undefined) {
      onNote(
        `symbolic links in ${named} are not followed, so ${basename(links[0])}${links.length > 1 ? ` and ${links.length - 1} more are` : ' is'} left out; "tar -h" stores what links lead to`,
      )
    }
  }

  /**
   * Returns a function that says whether an entry of the archive at `root` may be read. If every
   * path into the archive names a partition, the segments of other partitions are not needed.
   */
  #neededOf(root: string): (key: string) => boolean {
    // Each path into the archive gives the partition directory that it names, or undefined if it
    // names none and so needs all segments.
    const named = this.#options.paths
      .map((path) => relative(root, resolve(path)).split(sep))
      .filter(([first]) => first !== '..')
      .map((parts) => parts.slice(-2).findLast((part) => parsePartitionDir(part) !== undefined))
    return (key) => {
      const partition = splitKey(splitKey(key).dir).name
      const isSegment = key.endsWith(LOG_SUFFIX) && parseFileName(splitKey(key).name) !== undefined
      if (
        !isSegment ||
        named.length === 0 ||
        named.includes(undefined) ||
        key.split('/').some((part) => named.includes(part))
      )
        return true
      // Kafka's internal topics and the schemas of a registry are always needed, because they
      // describe the named partitions.
      return partition.startsWith('__') || partition === SCHEMAS_PARTITION
    }
  }

  /**
   * Returns the keys of the brokers' log directories in an archive. If it has none, the directories
   * that contain partition directories are returned.
   */
  #logDirectoriesIn(root: string, archive: ArchiveStore): readonly string[] {
    // Both kinds are recognized by their files, so directories without files are skipped. Examining
    // every level of a deep path would take quadratic time.
    const directories = archive.directories.filter((key) => archive.list(key)().objects.size > 0)
    const ofBrokers = directories.filter((key) => isLogDir(this.fs, join(root, key)))
    if (ofBrokers.length > 0) return ofBrokers
    const partitions = directories.filter((key) =>
      this.fs.list(join(root, key)).some((name) => parseFileName(name)?.kind === 'log'),
    )
    const [first = ''] = partitions
    if (partitions.length === 1 && !isLivePartitionDir(basename(first))) return partitions
    return [...new Set(partitions.map((key) => dirname(key)))]
  }
}
