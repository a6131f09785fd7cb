/**
 * Identifies and mounts standalone files. A standalone file is a stream, such as standard input, or
 * a file that lacks Kafka's name, such as `a.log.bak` or a gzipped segment. To mount it is to
 * present it in a virtual partition directory under the name that Kafka would give it
 * (sources/mount/standalone-mount.ts), so that no reader needs rules for other names.
 */
import { basename, dirname, join, resolve } from 'node:path'
import { CorruptObjectError, type KafkatsError, StorageIoError } from '../../base/errors.ts'
import { bestEffort, ifIntact } from '../../base/machine-failure.ts'
import { parseSnapshotName } from '../../kafka/internal-topics/metadata/snapshot-files.ts'
import {
  kraftSnapshotFileName,
  offsetInFileName,
  type OpenFile,
  snapshotFileName,
} from '../../storage/index.ts'
import type { ArchiveFile, RunWalk } from '../objects/archive.ts'
import { bufferOf } from '../objects/bytes.ts'
import { type Mounted, ReadOnlyFile } from '../objects/read-only-mount.ts'
import {
  areOfOneSegment,
  type BaseOffset,
  findBaseOffset,
  offsetInName,
  type SegmentParts,
} from './base-offset.ts'
import {
  ENTRY_BYTES,
  findFixedName,
  findSuffix,
  foreignFileError,
  SEGMENT_SUFFIXES,
  type SegmentSuffix,
  splitKafkaFileName,
  type Suffix,
  walkFromAnyOffset,
} from '../locate/files/file-kind.ts'
import { type StandaloneContent, StandaloneContents } from './standalone-contents.ts'
import { StandaloneDirectories, type StandaloneFile } from './standalone-mount.ts'
import type { StandalonePath } from './standalone-paths.ts'
import type { StoreMounts } from './store-mounts.ts'
import { isArchive } from '../objects/archive-magic.ts'
import { JoinedDirectories } from './joined-mount.ts'
import { followPath } from '../locate/resolve-path.ts'
import { findFirstOffset } from '../locate/skipped/log-likeness.ts'

/**
 * The cache size for an archive that is a standalone file. It has room for the read-ahead of only
 * one reader, because reading a stream has already taken memory.
 */
const ARCHIVE_CACHE_BYTES = 32 * 1024 * 1024

export interface StandaloneOptions {
  readonly runWalk: RunWalk
  readonly signal: AbortSignal | undefined
  /**
   * Receives the damage at which a stream or a gzipped file ends early. The bytes before it can
   * still be read.
   */
  readonly onDamage: (error: CorruptObjectError) => void
  readonly onNote: (text: string) => void
}

interface NamedContent extends StandaloneContent {
  readonly name: string
  readonly mtimeMs: number
}

/**
 * Decides from its contents what a standalone file is. No other code makes this decision. An
 * archive is mounted like any other archive, and one of Kafka's files appears under Kafka's name.
 * The owner must close this object.
 */
export class StandaloneFiles {
  readonly #mounted = new Map<string, Mounted>()
  readonly directories = new StandaloneDirectories(this.#mounted)
  readonly joined = new JoinedDirectories(this.#mounted)
  /**
   * The error for each file that cannot be used, keyed by its absolute path. It is stored and not
   * thrown, because some commands continue with their other paths.
   */
  readonly refusals = new Map<string, KafkatsError>()
  readonly #stores: StoreMounts
  readonly #options: StandaloneOptions
  readonly #contents: StandaloneContents
  /**
   * The mounted path for each display path. A stream can be read only once, however often it is
   * named.
   */
  readonly #paths = new Map<string, string>()
  readonly #identifiedPaths = new Set<string>()

  constructor(stores: StoreMounts, options: StandaloneOptions) {
    this.#stores = stores
    this.#options = options
    this.#contents = new StandaloneContents(options.runWalk, options.signal, options.onNote)
  }

  /**
   * Identifies and mounts a file, and returns the path to use in its place. For a file that cannot
   * be used, an entry is added to {@link refusals} and its own path is returned.
   */
  async mount(standalone: StandalonePath): Promise<string> {
    const { displayPath } = standalone
    try {
      const path = this.#paths.get(displayPath) ?? (await this.#mount(standalone))
      this.#paths.set(displayPath, path)
      if (path !== displayPath) this.#identifiedPaths.add(resolve(displayPath))
      return path
    } catch (error) {
      if (!(error instanceof StorageIoError)) throw error
      return this.#refuse(displayPath, error)
    }
  }

  /** Whether a file has been identified and mounted as one of Kafka's files. */
  has(path: string): boolean {
    return this.#identifiedPaths.has(resolve(path))
  }

  /**
   * Classifies a file in a directory from its first bytes: it is a `log`, is only `named` like one,
   * or is an `other` file.
   */
  likenessOf(path: string): 'log' | 'named' | 'other' {
    const { suffix } = splitKafkaFileName(basename(path))
    const file = (suffix ?? '.log') === '.log' ? this.#fileAt(path) : undefined
    if (file === undefined) return 'other'
    if (isNamedAsSegment(path)) return 'log'
    const peek = (length: number): Buffer => this.#contents.peek(this.#stores.fs, file, length)
    // A file that cannot be read is judged by its name, and mounting it then reports the failure.
    const hasBatch = bestEffort(() => findFirstOffset(peek)) !== undefined
    return hasBatch ? 'log' : suffix === undefined ? 'other' : 'named'
  }

  /**
   * Mounts a file that the user did not name, but that was found in a named directory. Throws if
   * the file may be a segment and cannot be read.
   * @returns the virtual path of the `.log` file, or undefined if the file is not a log
   */
  async mountFound(path: string): Promise<string | undefined> {
    const mounted = await this.mount({
      displayPath: path,
      file: this.#fileAt(path) ?? path,
      isFound: true,
    })
    if (this.directories.entryAt(mounted) !== undefined)
      return mounted.endsWith('.log') ? mounted : undefined
    const refusal = this.refusals.get(resolve(path))
    if (refusal !== undefined && (refusal instanceof StorageIoError || isNamedAsSegment(path)))
      throw refusal
    return undefined
  }

  /**
   * Returns the files of a segment, given the path of its `.log` file. That file must already be
   * mounted, or have Kafka's name.
   */
  filesOf(log: string): readonly StandaloneFile[] {
    const ordinary = (suffix: SegmentSuffix): StandaloneFile[] => {
      const name = splitKafkaFileName(basename(log)).stem + suffix
      return this.storedFile(join(dirname(log), name), name)
    }
    return this.directories.entryAt(log)?.files ?? SEGMENT_SUFFIXES.flatMap(ordinary)
  }

  /**
   * Returns a file with its stored bytes under the name `kafkaName`, or an empty list if it is
   * absent. Throws StorageIoError.
   */
  storedFile(path: string, kafkaName: string): StandaloneFile[] {
    const { fs } = this.#stores
    const { mtimeMs } = fs.stat(path) ?? {}
    if (mtimeMs === undefined) return []
    return [{ kafkaName, name: basename(path), mtimeMs, bytes: this.#contents.bytesAt(fs, path) }]
  }

  /** Reads a side file, such as a producer snapshot, and decompresses it if it is gzipped. */
  async sideFile(path: string, kafkaName: string): Promise<StandaloneFile> {
    const file = this.#fileAt(path)
    const { bytes, mtimeMs = 0 } =
      (file === undefined ? undefined : await this.#readBeside(file)) ?? {}
    return { kafkaName, name: basename(path), bytes, mtimeMs }
  }

  /** Replaces the virtual paths in a text by the files' real paths. */
  toDisplayText(text: string): string {
    return this.directories.toDisplayText(this.joined.toDisplayText(text))
  }

  close(): void {
    this.#contents.close()
  }

  /**
   * Returns the absolute path of the regular file that a path is or links to, or undefined if it is
   * no such file.
   */
  #fileAt(path: string): string | undefined {
    const { fs } = this.#stores
    const found = ifIntact(() => followPath(fs, path))
    return found?.isFile === true ? found.absolute : undefined
  }

  #refuse(displayPath: string, error: KafkatsError): string {
    this.refusals.set(resolve(displayPath), error)
    return displayPath
  }

  async #mount(standalone: StandalonePath): Promise<string> {
    const { displayPath } = standalone
    const content = await this.#read(standalone)
    const { name, bytes, head, mtimeMs } = content
    if (isArchive(head)) {
      const archive: ArchiveFile = {
        name: displayPath,
        bytes,
        read: (position, length) => () => bufferOf(bytes, position, length),
        isOverNetwork: this.#stores.isOverNetwork(displayPath),
      }
      await this.#stores.mountArchiveFile(displayPath, archive, ARCHIVE_CACHE_BYTES)
      return displayPath
    }
    const file = new ReadOnlyFile(displayPath, bytes)
    const fixedName = findFixedName(name, head)
    const suffix = fixedName === undefined ? findSuffix(name, file, head) : undefined
    if ((fixedName ?? suffix) === undefined)
      return this.#refuse(displayPath, content.damage ?? foreignFileError(displayPath, head))
    const mayBeCut = standalone.file === undefined && suffix !== undefined
    const damage = content.damage ?? (mayBeCut ? findCut(file, suffix) : undefined)
    if (damage !== undefined) this.#options.onDamage(damage)
    const alone = (kafkaName: string, hasOffset: boolean): string =>
      this.directories.add({ displayPath, hasOffset, files: [{ kafkaName, name, bytes, mtimeMs }] })
    if (suffix === undefined) return alone(fixedName ?? name, false)
    if (suffix === '.snapshot') {
      const offset = offsetInName(name)
      return alone(snapshotFileName(offset ?? 0n), offset !== undefined)
    }
    if (suffix === '.checkpoint') {
      const end = parseSnapshotName(name)
      return alone(kraftSnapshotFileName(end?.offset ?? 0n, end?.epoch ?? 0), end !== undefined)
    }
    return this.#mountSegment(standalone, suffix, content)
  }

  async #read(standalone: StandalonePath): Promise<NamedContent> {
    const { fs } = this.#stores
    const { displayPath, file } = standalone
    const { mtimeMs = Date.now() } = (file === undefined ? undefined : fs.stat(file)) ?? {}
    return { ...(await this.#contents.read(fs, standalone)), name: basename(displayPath), mtimeMs }
  }

  /**
   * Mounts one file of a segment together with the segment's other files that lie beside it, under
   * the base offset that they imply.
   */
  async #mountSegment(
    { displayPath, file, isFound = false }: StandalonePath,
    suffix: SegmentSuffix,
    own: NamedContent,
  ): Promise<string> {
    const found = new Map([[suffix, own]])
    const others = SEGMENT_SUFFIXES.filter((each) => each !== suffix)
    for (const each of file === undefined ? [] : others) {
      const path =
        this.#namesake(displayPath, each) ??
        (each === '.log' ? this.#logOfIndex(displayPath, suffix, own.head) : undefined)
      const content = path === undefined ? undefined : await this.#readBeside(path)
      if (content !== undefined) found.set(each, content)
    }
    const partsOf = (log: NamedContent | undefined): SegmentParts => ({
      log: log && new ReadOnlyFile(log.name, log.bytes),
      offsetIndex: found.get('.index')?.head,
      timeIndex: found.get('.timeindex')?.head,
    })
    const named = offsetInName(own.name)
    let log = found.get('.log')
    // The base offset comes from the name of the named file or, if that has no number, from the
    // name of its `.log`.
    const numbered = named === undefined ? (log ?? own) : own
    let base = findBaseOffset(numbered.name, partsOf(log))
    // A `.log` file that matches neither the name of the index nor its entries belongs to another
    // segment.
    if (
      log !== own &&
      named !== undefined &&
      named !== base?.offset &&
      !areOfOneSegment(partsOf(log))
    ) {
      found.delete('.log')
      log = undefined
      base = { offset: named, from: 'name' }
    }
    if (!isFound && (base?.from !== 'name' || numbered !== own)) {
      const note = guessText(suffix, own, log, base)
      if (note !== undefined) this.#options.onNote(`${displayPath} ${note}`)
    }
    const fileOf = (each: SegmentSuffix): StandaloneFile => {
      const {
        name = splitKafkaFileName(own.name).stem + each,
        bytes,
        mtimeMs = 0,
      } = found.get(each) ?? {}
      return { kafkaName: offsetInFileName(base?.offset ?? 0n) + each, name, bytes, mtimeMs }
    }
    const files = [fileOf(suffix), ...others.map(fileOf)] as const
    return this.directories.add({ displayPath, files, hasOffset: base !== undefined })
  }

  /**
   * Reads a file that the user did not name. If it cannot be read, a note is emitted and undefined
   * is returned.
   */
  async #readBeside(path: string): Promise<NamedContent | undefined> {
    try {
      return await this.#read({ displayPath: path, file: path })
    } catch (error) {
      if (!(error instanceof StorageIoError)) throw error
      this.#options.onNote(error.message)
      return undefined
    }
  }

  /**
   * Finds the file with another suffix that was renamed in the same way, such as `a.index.bak` for
   * `a.log.bak`. Either may be gzipped.
   */
  #namesake(path: string, suffix: SegmentSuffix): string | undefined {
    const { stem, rest } = splitKafkaFileName(basename(path).replace(/\.gz$/, ''))
    const plain = join(dirname(path), stem + suffix + rest)
    const both = path.endsWith('.gz') ? [`${plain}.gz`, plain] : [plain, `${plain}.gz`]
    return both.find(
      (each) => basename(each) !== basename(path) && this.#stores.fs.stat(each)?.isFile === true,
    )
  }

  /**
   * Finds the `.log` file beside an index: the one with the same offset in its name or, if the
   * index has no offset in its name, the one that matches its entries. Returns undefined unless
   * there is exactly one.
   */
  #logOfIndex(path: string, suffix: SegmentSuffix, head: Buffer): string | undefined {
    const { fs } = this.#stores
    const offset = offsetInName(basename(path))
    const fits = (log: string): boolean =>
      offset === undefined
        ? areOfOneSegment({
            log: new ReadOnlyFile(log, this.#contents.bytesAt(fs, log)),
            offsetIndex: suffix === '.index' ? head : undefined,
            timeIndex: suffix === '.timeindex' ? head : undefined,
          })
        : offsetInName(basename(log)) === offset
    const logs = (bestEffort(() => fs.list(dirname(path))) ?? [])
      .filter((name) => name.endsWith('.log'))
      .map((name) => join(dirname(path), name))
      .filter((log) => bestEffort(() => fs.stat(log)?.isFile === true && fits(log)))
    return logs.length === 1 ? logs[0] : undefined
  }
}

function isNamedAsSegment(path: string): boolean {
  return /^\d{20}\.log(?:\.(?:gz|zst|xz|bz2|lz4))?$/.test(basename(path))
}

/**
 * Words what was assumed about a file whose name has no base offset. The text follows the file's
 * path in a note.
 */
function guessText(
  suffix: SegmentSuffix,
  own: NamedContent,
  log: NamedContent | undefined,
  base: BaseOffset | undefined,
): string | undefined {
  if (own.bytes.size === 0) return own.damage === undefined ? 'is empty' : undefined
  if (base !== undefined) {
    const ofLog = base.from === 'index' ? 'its index' : 'its first batch'
    return `gets its base offset ${base.offset} from ${log === own ? ofLog : log?.name}`
  }
  if (suffix !== '.index' && suffix !== '.timeindex') return undefined
  return `is ${suffix === '.index' ? 'an offset' : 'a time'} index whose base offset is not known, so its offsets are relative; with its log beside it they would be absolute`
}

/**
 * Returns an error if a stream appears to have been cut off. A stream has no known length, so only
 * an incomplete last batch or index entry shows that.
 */
function findCut(file: OpenFile, suffix: Suffix): CorruptObjectError | undefined {
  if (file.size() % (ENTRY_BYTES[suffix] ?? 1) !== 0) {
    return new CorruptObjectError(
      `the stream ${file.path} was cut inside an index entry, after ${file.size()} bytes`,
      { file: file.path, hint: 'send it again' },
    )
  }
  if (suffix !== '.log' && suffix !== '.checkpoint') return undefined
  using walk = walkFromAnyOffset(file, 'headers')
  while (walk.position < walk.end) walk.advance()
  const { fault } = walk
  if (fault?.kind !== 'unreadable' || !fault.isTail || fault.problem.kind !== 'incomplete')
    return undefined
  return new CorruptObjectError(
    `the stream ${file.path} was cut inside a batch, after ${walk.end} bytes`,
    {
      file: file.path,
      hint: 'send it again; if it ends there again, the segment itself has a torn tail',
    },
  )
}
