/**
 * Builds the file system through which a command reads paths that are not ordinary directories on
 * the disk. It stacks three kinds of mounts, which present foreign data as read-only directories
 * and files (storage/files/mounts.ts):
 *
 * - Stores are S3 buckets and archives (sources/mount/store-mounts.ts).
 * - Tiered storage appears as partition directories with the remote segments
 *   (sources/tiered/tiered-mount.ts).
 * - Standalone files are streams and renamed files (sources/mount/standalone-files.ts).
 */
import { basename, dirname, join, resolve, sep } from 'node:path'
import {
  CorruptObjectError,
  InvalidArgumentError,
  KafkatsError,
  NotAPartitionError,
} from '../../base/errors.ts'
import {
  diskFileSystem,
  type FileSystem,
  isDirectory,
  isLivePartitionDir,
  type LogOrigin,
  MountedFileSystem,
  parsePartitionDir,
} from '../../storage/index.ts'
import type { RunWalk } from '../objects/archive.ts'
import { ByteCache } from '../objects/byte-cache.ts'
import type { S3Options } from '../objects/s3-messages.ts'
import { Bucket } from '../tiered/bucket.ts'
import { RemoteKeys } from '../tiered/encryption.ts'
import { PartitionView } from '../tiered/partition-view.ts'
import type { RemoteContext } from '../tiered/remote-segment.ts'
import { TieredMount, type TieredParent } from '../tiered/tiered-mount.ts'
import type { SourceMounts } from '../locate/source-mounts.ts'
import { resolvePaths } from '../locate/cluster/cluster-grouping.ts'
import type { ResolvedPath } from '../locate/resolve-path.ts'
import { StandaloneBuckets } from './standalone-buckets.ts'
import { TieredPartitions } from './tiered-partitions.ts'
import { StoreMounts } from './store-mounts.ts'
import { type ErrorContext, finishHint, type HintContext } from '../hints.ts'
import { StandaloneFiles } from './standalone-files.ts'
import { findStandalonePath, isKnownName, STDIN_PATH } from './standalone-paths.ts'
import { mountRenamedDirectory } from './renamed-directories.ts'
import type { TopicSelection } from '../locate/topic-selection.ts'
import { omissionOf, type Omissions } from '../omission.ts'

/**
 * The cache size for decoded chunks and indexes of remote segments. It is enough for the current
 * positions of a few readers.
 */
const DECODED_CACHE_BYTES = 32 * 1024 * 1024

export interface MountOptions extends S3Options {
  /**
   * The value of `--remote`: the bucket of tiered storage whose segments are joined to the
   * partitions in the paths.
   */
  readonly remote?: string | undefined
  /** The paths of the private keys for encrypted segments, keyed by key id. */
  readonly keyFiles: ReadonlyMap<string, string>
  /** The only topics that will be read, or undefined for all. */
  readonly topics?: TopicSelection | undefined
  /**
   * Whether only a few records will be read, through a `PartitionSource`. The remote segments then
   * need not all be examined in advance.
   */
  readonly readsLittle: boolean
  /**
   * Whether reading continues after a damaged object, which becomes an omission
   * (sources/omission.ts). Otherwise the damage is thrown.
   */
  readonly skipsDamage?: boolean | undefined
  readonly omissions: Omissions
  readonly onNote: (text: string) => void
  readonly runWalk: RunWalk
  /** Aborts the wait for a stream. */
  readonly signal?: AbortSignal | undefined
  /** Returns whether a path must be identified only by its name, and never by its contents. */
  readonly byNameOnly?: ((path: string) => boolean) | undefined
}

/**
 * The paths of a reading command, with the buckets, archives, streams, renamed files and tiered
 * storage behind them. The owner must close it.
 */
export class MountedPaths implements SourceMounts {
  /** The paths to use in place of those that the user named. */
  readonly paths: string[] = []
  /** The damaged objects that reading has met, keyed by the error's message. */
  readonly damage = new Map<string, CorruptObjectError>()
  /** The log directories that were named as a whole and joined to {@link remote}. */
  readonly joinedLogDirs: TieredPartitions[] = []
  remote: Bucket | undefined
  readonly #options: MountOptions
  readonly #context: RemoteContext
  readonly #stores: StoreMounts
  readonly #standalone: StandaloneFiles
  readonly #parents = new Map<string, TieredParent>()
  readonly #notes = new Set<string>()
  /**
   * The path that the user named for each path that replaces it and stands for only a part of it.
   */
  readonly #containers = new Map<string, string>()
  #tiered: TieredMount | undefined

  private constructor(paths: readonly string[], options: MountOptions) {
    const { s3Endpoint, noSignRequest, runWalk, remote, signal } = options
    const onNote = (text: string): void => {
      if (!this.#notes.has(text)) options.onNote(text)
      this.#notes.add(text)
    }
    const omit = (error: CorruptObjectError): void => {
      if (!this.damage.has(error.message)) options.omissions.add(omissionOf(error))
      this.damage.set(error.message, error)
    }
    const onDamage = options.skipsDamage === true ? omit : undefined
    const keys = new RemoteKeys(options.keyFiles)
    const all = remote === undefined ? paths : [...paths, remote]
    this.#options = options
    this.#context = { keys, cache: new ByteCache(DECODED_CACHE_BYTES), onDamage, onNote }
    this.#stores = new StoreMounts(diskFileSystem, {
      paths: all.map((path) => (path === '-' ? STDIN_PATH : path)),
      s3Endpoint,
      noSignRequest,
      runWalk,
      onDamage,
      onNote,
    })
    // A stream that ends early is always an omission and never thrown, so that its records are
    // still delivered.
    this.#standalone = new StandaloneFiles(this.#stores, {
      runWalk,
      signal,
      onNote,
      onDamage: omit,
    })
  }

  /**
   * Mounts everything that the paths lead into. Returns undefined if they all turn out to be
   * ordinary paths on the disk.
   */
  static async open(
    paths: readonly string[],
    options: MountOptions,
  ): Promise<MountedPaths | undefined> {
    const mounted = new MountedPaths(paths, options)
    try {
      await mounted.#mount(paths)
    } catch (error) {
      const displayError = mounted.toDisplayError(error)
      mounted.close()
      throw displayError
    }
    const { directories, refusals } = mounted.#standalone
    const isOnDisk = mounted.#stores.isEmpty && mounted.#parents.size + refusals.size === 0
    return isOnDisk && directories.isEmpty ? undefined : mounted
  }

  /** Returns the disk with all mounts on top of it. */
  fileSystem(): FileSystem {
    const files = this.#standalone.directories.over(this.#tiered ?? this.#stores.fs)
    return new MountedFileSystem(files, this)
  }

  /**
   * The views of the tiered partitions that have been accessed, keyed by the absolute paths of
   * their directories.
   */
  get views(): ReadonlyMap<string, PartitionView> {
    return this.#tiered?.views ?? new Map()
  }

  /**
   * The symbolic links in archives that take the place of a partition directory or a file below the
   * paths. They are spelled from those paths.
   */
  get links(): readonly string[] {
    return this.paths.flatMap((path) => {
      const prefix = resolve(path) + sep
      return this.#stores.links
        .filter((link) => link.startsWith(prefix))
        .map((link) => join(path, link.slice(prefix.length)))
    })
  }

  originOf(path: string): LogOrigin {
    const tiered = this.#tiered
    return {
      isOverNetwork: this.#stores.isOverNetwork(path),
      archive: this.#stores.archiveOf(path),
      displayPath: this.toDisplayText(path),
      standaloneFile: this.#standalone.directories.entryAt(path),
      isJoined: this.#standalone.joined.has(path),
      keyFiles: [...this.#options.keyFiles.values()],
      get remotePart() {
        const directory = tiered?.directoryAt(resolve(path))
        return directory instanceof PartitionView ? directory.remotePart : undefined
      },
      get remoteFile() {
        return tiered?.fileAt(resolve(path))
      },
    }
  }

  /**
   * Returns the name of the remote object from which a file in a partition directory comes, or
   * undefined for any other path.
   */
  objectOf(path: string): string | undefined {
    return this.#tiered?.fileAt(resolve(path))?.object
  }

  toDisplayText(text: string): string {
    return this.#stores.withUrls(text)
  }

  /**
   * Like {@link toDisplayText}, but also gives standalone files their real names again. The result
   * is only for people, because those paths cannot be opened in place of the virtual ones.
   */
  asNamed(text: string): string {
    return this.toDisplayText(this.#standalone.toDisplayText(text))
  }

  refusalOf(path: string): KafkatsError | undefined {
    return this.#standalone.refusals.get(resolve(path))
  }

  joinLogs(dir: string, logs: readonly string[]): string {
    return this.#standalone.joined.add(
      dir,
      logs.flatMap((log) => this.#standalone.filesOf(log)),
    )
  }

  containerOf(path: string): string | undefined {
    return this.#containers.get(path)
  }

  isMounted(path: string): boolean {
    const { remote } = this.#options
    return (
      this.#standalone.has(path) ||
      (remote !== undefined && join(resolve(path), sep).startsWith(join(resolve(remote), sep)))
    )
  }

  withoutFailure<T>(look: () => T): T {
    return this.#stores.withoutFailure(look)
  }

  get s3Flags(): readonly string[] {
    const { s3Endpoint, noSignRequest } = this.#options
    return [
      ...(s3Endpoint === undefined ? [] : ['--s3-endpoint', s3Endpoint]),
      ...(noSignRequest === true ? ['--no-sign-request'] : []),
    ]
  }

  /** Whether a path stands for a stream or for renamed files. */
  isRenamed(path: string): boolean {
    const { standaloneFile, isJoined } = this.originOf(path)
    return standaloneFile !== undefined || isJoined
  }

  /** Returns the facts about a file's location that are needed to word a hint for it. */
  hintContextOf(file: string | undefined): HintContext {
    if (file !== undefined && this.#standalone.joined.has(file)) {
      const dir = this.#standalone.joined.has(dirname(file)) ? dirname(file) : file
      return { displayDir: () => this.asNamed(dir), isJoined: true }
    }
    const standalone = file === undefined ? undefined : this.#standalone.directories.entryAt(file)
    if (standalone === undefined)
      return { isInStore: () => file !== undefined && this.#stores.has(file) }
    const {
      displayPath,
      hasOffset,
      files: [{ kafkaName }],
    } = standalone
    return {
      displayDir: () => displayPath,
      kafkaName: hasOffset ? kafkaName : kafkaName.replace(/^\d+/, 'OFFSET'),
    }
  }

  /**
   * Rewrites an error in place for the user: it then names the remote object and not the virtual
   * file, and buckets by their URLs.
   */
  toDisplayError<E>(error: E, context?: ErrorContext): E {
    if (!(error instanceof Error)) return error
    const { file } = error as { file?: string }
    const object = file === undefined ? undefined : this.objectOf(file)
    const display = (text: string): string =>
      this.asNamed(file && object ? text.replaceAll(file, object) : text)
    Object.assign(error, { message: display(error.message), file: file && display(file) })
    if (!(error instanceof KafkatsError)) return error
    finishHint(error, { ...context, ...this.hintContextOf(file) })
    return Object.assign(error, { hint: error.hint && display(error.hint) })
  }

  /**
   * Closes all mounts, and adds an omission for a failed read that nothing has reported.
   * @param hasFailed whether the caller already has an error, which that omission would probably
   * repeat
   */
  close(hasFailed = true): void {
    // A reader continues without a side file that it cannot read. In a bucket or an archive that
    // file may be intact, so the failure must not go unreported.
    const { failure } = this.#stores
    const { omissions } = this.#options
    const isKnown = failure instanceof CorruptObjectError && this.damage.size > 0
    if (failure !== undefined && !isKnown && !hasFailed && omissions.isEmpty)
      omissions.add(
        omissionOf(failure, failure instanceof CorruptObjectError ? 'damaged' : 'unreadable'),
      )
    this.#stores.close()
    this.#standalone.close()
  }

  /**
   * Mounts the stores and standalone files of all paths. Without `--remote`, a path may then be a
   * bucket of tiered storage or a directory of renamed segments. With it, the bucket is joined to
   * the partitions.
   */
  async #mount(named: readonly string[]): Promise<void> {
    const { remote } = this.#options
    const paths: string[] = []
    for (const path of named) paths.push(await this.#mountOne(path))
    if (remote === undefined) {
      const { topics, readsLittle: mayGuess } = this.#options
      const alone = new StandaloneBuckets(this.#stores, this.#parents, {
        context: this.#context,
        topics,
        mayGuess,
      })
      for (const [at, path] of paths.entries()) {
        const mountedPath = this.#isStandalone(path) ? path : alone.mount(path)
        const isByName = this.#parents.size > 0 || this.#options.byNameOnly?.(named[at] ?? path)
        this.paths.push(
          isByName === true ? mountedPath : await this.#mountRenamedDirectory(mountedPath),
        )
      }
    } else {
      this.remote = this.#bucketAt(await this.#stores.mount(remote))
      this.#join(
        paths.filter((path) => !this.#isStandalone(path)),
        this.remote,
      )
      this.paths.push(...paths)
    }
    if (this.#parents.size > 0) this.#tiered = new TieredMount(this.#stores.fs, this.#parents)
  }

  async #mountOne(typed: string): Promise<string> {
    const stores = this.#stores
    const path = this.#withInnerPath(await stores.mount(typed))
    if (this.#options.byNameOnly?.(typed) === true) return path
    if (stores.has(path)) {
      const isStandalone = !isKnownName(basename(path)) && stores.fs.stat(path)?.isFile === true
      return isStandalone
        ? this.#withInnerPath(await this.#standalone.mount({ displayPath: path, file: path }))
        : path
    }
    const standalone = findStandalonePath(path)
    if (standalone === undefined) return path
    const mounted = await this.#standalone.mount(standalone)
    const named = standalone.displayPath + standalone.rest
    // The file was an archive, and the path may continue into it.
    if (stores.has(named)) return this.#mountOne(named)
    return standalone.rest === '' ? mounted : path
  }

  #withInnerPath(path: string): string {
    const inner = this.#stores.withInnerPath(path)
    if (inner !== path && this.#stores.fs.exists(resolve(path))) this.#containers.set(inner, path)
    return inner
  }

  async #mountRenamedDirectory(path: string): Promise<string> {
    const mounted = await mountRenamedDirectory(path, {
      standalone: this.#standalone,
      fileSystem: () => this.fileSystem(),
      isInArchive: this.#stores.archiveOf(path) !== undefined,
      onNote: (text) => this.#context.onNote(this.asNamed(text)),
    })
    if (mounted !== undefined) this.#containers.set(mounted, this.containerOf(path) ?? path)
    return mounted ?? path
  }

  #isStandalone(path: string): boolean {
    return (this.#standalone.directories.entryAt(path) ?? this.refusalOf(path)) !== undefined
  }

  /**
   * Opens the bucket for `--remote`. A location that is not a directory is a key prefix, which the
   * tiered storage plug-in joins to a topic's name without a separator.
   */
  #bucketAt(path: string): Bucket {
    const absolute = resolve(path)
    const isDir = isDirectory(this.#stores.fs, absolute)
    const location = this.#stores.locate(isDir ? absolute : dirname(absolute))
    const bucket = new Bucket(location, this.#context, isDir ? '' : basename(absolute))
    if (!bucket.isEmpty) return bucket
    bucket.refuseTables(path)
    throw new NotAPartitionError(
      isDir ? `${path} holds no objects of tiered storage` : `${path}: no such directory or prefix`,
      {
        file: path,
        hint: "--remote takes the bucket or directory that Aiven's plug-in or Kafka's LocalTieredStorage uploads to",
      },
    )
  }

  /**
   * Registers the bucket's segments for the partitions in `paths`. For each log directory, the
   * wanted partitions are a set of names, or `all` if it was named as a whole.
   */
  #join(paths: readonly string[], bucket: Bucket): void {
    const { fs } = this.#stores
    const { topics, readsLittle: mayGuess } = this.#options
    const wanted = new Map<string, Set<string> | 'all'>()
    // A file of a remote segment does not exist on the disk, so its directory is resolved instead.
    const isRemoteFile = (path: string): boolean =>
      !fs.exists(resolve(path)) && /^\d+(\.|$)/.test(basename(path))
    const local = paths.map((path) => (isRemoteFile(path) ? dirname(path) : path))
    for (const found of resolvePaths(local, fs).map((each) => this.#joinable(each))) {
      const logDir = found.isLogDir ? found.dir : dirname(found.dir)
      const names = wanted.get(logDir) ?? new Set<string>()
      wanted.set(logDir, found.isLogDir || names === 'all' ? 'all' : names.add(basename(found.dir)))
    }
    for (const [logDir, names] of wanted) {
      const joined = new TieredPartitions(fs, logDir, { bucket, context: this.#context, mayGuess })
      const isWanted = (name: string): boolean =>
        (names === 'all' || names.has(name)) &&
        (topics?.has(parsePartitionDir(name)?.topic ?? '') ?? true)
      this.#parents.set(logDir, {
        open: (name) => (isWanted(name) ? joined.open(name) : undefined),
      })
      if (names === 'all') this.joinedLogDirs.push(joined)
    }
  }

  /** Returns the log directory or partition directory to which `--remote` is joined for a path. */
  #joinable(found: ResolvedPath): { readonly dir: string; readonly isLogDir: boolean } {
    if (found.kind === 'data-root') return { dir: found.dir, isLogDir: true }
    const { dir, displayPath, name } = found.kind === 'file' ? found.partition : found
    if (isLivePartitionDir(name)) return { dir, isLogDir: false }
    throw new InvalidArgumentError(
      `${displayPath} is not named topic-partition, so its objects cannot be found`,
      { file: displayPath },
    )
  }
}
