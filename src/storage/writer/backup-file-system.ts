import { basename, dirname, join, resolve } from 'node:path'
import { closeAfter } from '../../base/close-after.ts'
import { StorageIoError } from '../../base/errors.ts'
import { LOG_START_OFFSET_CHECKPOINT_NAME } from '../checkpoints/offset-checkpoint.ts'
import {
  BACKUP_FOLDER_PREFIX,
  LOG_SUFFIX,
  OFFSET_INDEX_SUFFIX,
  PARTITION_LOCK_NAME,
  replacesAnother,
  TIME_INDEX_SUFFIX,
} from '../files/names.ts'
import { isOutOfSpace, osErrorCode } from '../files/io-errors.ts'
import type { FileSystem, OpenFile } from '../files/file-system.ts'
import { makeDurableDirectory, replaceFile } from '../files/file-operations.ts'
import { ForwardingFileSystem } from '../files/forwarding.ts'
import { ensureRoomToUnshare, truncatedPaths } from '../files/hard-links.ts'
import { limitPermissions } from '../files/permissions.ts'
import { copyWithHoles, isZero, usedSlots } from '../files/zeros.ts'
import type { FileChange } from '../files/overlay-file-system.ts'
import { backupsElsewhere, removeBackupPointer, writeBackupPointer } from './backup-pointers.ts'

/**
 * `manifest.json` in a backup directory: what was taken away, for putting it back by hand or by program.
 *
 * A file is put back by cutting it at the least `from` (creating it if it is gone) and writing its pieces there, or
 * zeros; one with `sizeBefore` null was new and is removed.
 */
export interface BackupManifest {
  readonly version: 1
  /** What was run, such as `recover`. */
  readonly command: string
  /** The partition directory. */
  readonly partition: string
  readonly time: string
  /**
   * The last segment as the command left it: if it differs, something was written since. Null if there was none, and absent
   * in the backups of the first release.
   */
  readonly after?: { readonly file: string; readonly size: number } | null
  /**
   * The sizes in which the command left the segments that it changed, by their names; null for one that it removed. If one
   * differs, a later command has changed it. Absent in the backups of the first two releases.
   */
  readonly sizesAfter?: Readonly<Record<string, number | null>>
  /** The unchanged segments that come right after a changed one. Absent in the backups of the first four releases. */
  readonly following?: readonly string[]
  /** Where the log began before the command. Absent in the backups of the first five releases, and in those of an opening. */
  readonly logStartOffset?: string | undefined
  /** The partition directory did not exist before. */
  readonly createdDirectory?: true | undefined
  readonly files: readonly BackupEntry[]
  readonly checkpoints?: CheckpointedOffsets | undefined
}

/**
 * What checkpoints of the log directory said of the partition, by their names: an offset, or null if there was no line. Only
 * those that the command changes.
 */
export type CheckpointedOffsets = Readonly<Record<string, string | null>>

export interface BackupEntry {
  /** Name in the partition directory. */
  readonly file: string
  readonly sizeBefore: number | null
  /** First byte that was taken away or overwritten. */
  readonly from: number
  readonly bytes: number
  /** Name in the backup directory; null if nothing had to be kept. */
  readonly kept: string | null
  /** All these bytes are zeros, so they are not kept. */
  readonly zeros?: true
  readonly why: string
}

export const BACKUP_MANIFEST_NAME = 'manifest.json'
/** This empty file is in a backup while the command or its undoing changes the partition, and stays if that is interrupted. */
export const BACKUP_UNFINISHED_NAME = 'unfinished'

const BACKUP_NAME = new RegExp(`^(${BACKUP_FOLDER_PREFIX}[\\dTZ+]+)(?:-(\\d+))?$`)
/** Smaller files are kept whole, so that they can be read by themselves. */
const KEPT_WHOLE_BYTES = 64 * 1024

export interface BackupOptions {
  /** The partition directory; what lies elsewhere is not kept. */
  readonly partitionDir: string
  /** The backup directory. It is created when there is something to keep. */
  readonly backupDir: string
  readonly command: string
  /** Milliseconds since 1970. */
  readonly now: bigint
  readonly createdDirectory?: true | undefined
  readonly checkpoints?: CheckpointedOffsets | undefined
  readonly logStartOffset?: bigint | undefined
}

/**
 * Keeps what a command takes away from a partition directory: bytes that are cut off or overwritten, files that are removed or
 * replaced. {@link keepAhead} keeps all of it before anything is changed, so that a full disk is noticed in time. {@link begin}
 * or else {@link finish} writes the manifest. The command then works through this file system, which notes whether it has
 * replaced a segment.
 *
 * A backup outside the partition directory gets a pointer there before it has any byte.
 *
 * The writer's lock and temporary files are not data, and are not kept.
 */
export class BackupFileSystem extends ForwardingFileSystem {
  readonly #options: BackupOptions
  readonly #dir: string
  #kept: BackupEntry[] = []
  readonly #created: BackupEntry[] = []
  /** Sizes that files will have, null for those that go. */
  readonly #sizesAfter = new Map<string, number | null>()
  #folderIsThere = false
  /** The partition's disk had no space for it. */
  #lacksPointer = false
  #hasBegun = false
  #hasReplacedLog = false

  constructor(below: FileSystem, options: BackupOptions) {
    super(below)
    this.#options = options
    this.#dir = resolve(options.partitionDir)
  }

  /**
   * Keeps all that these changes take away. They must be complete: nothing else is kept later.
   * If that fails, no files remain.
   */
  keepAhead(changes: readonly FileChange[], why: (name: string) => string): void {
    try {
      for (const change of changes) {
        const name = this.#nameOf(change.path)
        if (name === undefined) continue
        const { sizeBefore, sizeAfter } = change
        this.#sizesAfter.set(name, sizeAfter ?? null)
        if (sizeBefore === undefined) {
          this.#created.push(created(name, why(name)))
          continue
        }
        const whole =
          change.keptBytes < sizeBefore &&
          !name.endsWith(LOG_SUFFIX) &&
          sizeBefore <= KEPT_WHOLE_BYTES
        const from = sizeAfter === undefined || whole ? 0 : change.keptBytes
        const entry = { file: name, sizeBefore, from, bytes: sizeBefore - from, why: why(name) }
        this.#kept.push(this.#keep(change, entry))
      }
      // The backup may have taken the space that the changes need.
      ensureRoomToUnshare(this.below, truncatedPaths(changes))
    } catch (error) {
      this.discard()
      throw error
    }
  }

  /**
   * Writes the manifest after {@link keepAhead} and before the first change, so that an interrupted command can be undone.
   * If that fails, no files remain.
   */
  begin(): void {
    if (!this.#isNeeded()) return
    try {
      this.#makeFolder()
      markUnfinished(this.below, this.#options.backupDir)
      this.#writeManifest()
    } catch (error) {
      this.discard()
      throw error
    }
    this.#hasBegun = true
  }

  /** Whether {@link begin} has found that a backup is needed. */
  get hasBegun(): boolean {
    return this.#hasBegun
  }

  /** Whether a segment was removed or replaced through this file system. */
  get hasReplacedLog(): boolean {
    return this.#hasReplacedLog
  }

  /** Removes the backup directory again, for when nothing was changed after all. */
  discard(): void {
    const { backupDir } = this.#options
    if (this.#folderIsThere) {
      for (const name of this.below.list(backupDir)) this.below.remove(join(backupDir, name))
      this.below.removeDirectory(backupDir)
    }
    if (this.#isElsewhere) removeBackupPointer(this.below, this.#dir, backupDir)
    this.#folderIsThere = this.#lacksPointer = false
    this.#kept = []
  }

  /**
   * Ends it, with the manifest.
   * @returns the backup directory; undefined if nothing had to be kept
   */
  finish(): string | undefined {
    if (!this.#isNeeded()) {
      this.discard()
      return undefined
    }
    const { backupDir } = this.#options
    if (this.#hasBegun) {
      this.below.remove(join(backupDir, BACKUP_UNFINISHED_NAME))
      this.below.syncDirectory(backupDir)
    } else this.#writeManifest()
    if (this.#lacksPointer) writeBackupPointer(this.below, this.#dir, backupDir)
    return backupDir
  }

  get #isElsewhere(): boolean {
    return dirname(resolve(this.#options.backupDir)) !== this.#dir
  }

  /** A backup goes elsewhere because the disk is full, so the pointer may have to wait until a segment is removed. */
  #writePointerIfRoom(): void {
    try {
      writeBackupPointer(this.below, this.#dir, this.#options.backupDir)
      this.#lacksPointer = false
    } catch (error) {
      if (!isOutOfSpace(error)) throw error
      this.#lacksPointer = true
    }
  }

  #isNeeded(): boolean {
    const kept = this.#kept
    const { checkpoints } = this.#options
    const keepsBytes = kept.some(
      (entry) => entry.kept !== null || (entry.file.endsWith(LOG_SUFFIX) && entry.bytes > 0),
    )
    const addsBatches = [...kept, ...this.#created].some(
      ({ file, sizeBefore }) =>
        file.endsWith(LOG_SUFFIX) && (this.#sizesAfter.get(file) ?? 0) > (sizeBefore ?? 0),
    )
    return (
      keepsBytes || addsBatches || checkpoints?.[LOG_START_OFFSET_CHECKPOINT_NAME] !== undefined
    )
  }

  #writeManifest(): void {
    const kept = this.#kept
    const { backupDir, command, now, checkpoints, createdDirectory } = this.#options
    const manifest: BackupManifest = {
      version: 1,
      command,
      partition: this.#dir,
      time: isoTime(now),
      after: this.#newestLog(),
      sizesAfter: Object.fromEntries(
        [...kept, ...this.#created]
          .filter(({ file }) => file.endsWith(LOG_SUFFIX))
          .map(({ file }) => [file, this.#sizeAfter(file)]),
      ),
      logStartOffset: this.#options.logStartOffset?.toString(),
      createdDirectory,
      following: this.#followingLogs(),
      files: [...kept, ...this.#created].sort((a, b) => (a.file < b.file ? -1 : 1)),
      checkpoints,
    }
    this.#makeFolder()
    const text = `${JSON.stringify(manifest, null, 2)}\n`
    const path = join(backupDir, BACKUP_MANIFEST_NAME)
    replaceFile(this.below, path, Buffer.from(text))
    for (const { file } of kept) limitPermissions(path, { original: join(this.#dir, file) })
  }

  /** The last segment after all changes, some of which may be still to come. */
  #newestLog(): Required<BackupManifest>['after'] {
    const names = new Set([...this.below.list(this.#dir), ...this.#sizesAfter.keys()])
    const file = [...names]
      .filter((name) => name.endsWith(LOG_SUFFIX) && this.#sizesAfter.get(name) !== null)
      .sort()
      .at(-1)
    if (file === undefined) return null
    return { file, size: this.#sizeAfter(file) ?? 0 }
  }

  #followingLogs(): string[] {
    const changed = new Set([...this.#kept, ...this.#created].map(({ file }) => file))
    return [...new Set([...this.below.list(this.#dir), ...changed])]
      .filter((name) => name.endsWith(LOG_SUFFIX))
      .sort()
      .filter((name, i, all) => !changed.has(name) && changed.has(all[i - 1] ?? ''))
  }

  /** Null for a file that is gone after all changes. */
  #sizeAfter(name: string): number | null {
    const planned = this.#sizesAfter.get(name)
    return planned === undefined ? (this.below.stat(join(this.#dir, name))?.size ?? null) : planned
  }

  /** The name of a file that counts; undefined for what is not kept. */
  #nameOf(path: string): string | undefined {
    const absolute = resolve(path)
    if (dirname(absolute) !== this.#dir) return undefined
    const name = basename(absolute)
    return name === PARTITION_LOCK_NAME || replacesAnother(name) ? undefined : name
  }

  /** Keeps the bytes of a file from `entry.from` on. */
  #keep({ path, inPlace }: FileChange, entry: Omit<BackupEntry, 'kept'>): BackupEntry {
    const { file, from, bytes } = entry
    if (bytes === 0) return { ...entry, kept: null }
    if (this.#isZero(path, from, from + bytes)) return { ...entry, kept: null, zeros: true }
    const kept = from === 0 ? file : `${file}.from-${from}`
    this.#makeFolder()
    const to = join(this.#options.backupDir, kept)
    if (from > 0) this.#copyRange(path, to, from, from + bytes)
    else if (inPlace || !this.#link(path, to)) this.#copyWhole(path, to, bytes)
    this.below.syncDirectory(this.#options.backupDir)
    return { ...entry, kept }
  }

  #makeFolder(): void {
    if (this.#folderIsThere) return
    if (this.#isElsewhere) this.#writePointerIfRoom()
    makeDurableDirectory(this.below, this.#options.backupDir)
    limitPermissions(this.#options.backupDir, { original: this.#dir })
    this.#folderIsThere = true
  }

  #isZero(path: string, from: number, end: number): boolean {
    return closeAfter(this.below.open(path, 'read'), (file) => {
      // The preallocated megabytes of an index are not worth reading.
      return isIndex(path) ? usedSlots(file, end, 1) <= from : isZero(file, from, end)
    })
  }

  /** A second name costs no space; false if the file system has no hard links. */
  #link(from: string, to: string): boolean {
    try {
      this.below.link(from, to)
      return true
    } catch (error) {
      if (!(error instanceof StorageIoError) || osErrorCode(error) === 'EEXIST') throw error
      return false
    }
  }

  #copyWhole(from: string, to: string, size: number): void {
    // The system's copy may share blocks with the original, but otherwise writes all its zeros.
    const isPreallocated =
      size > KEPT_WHOLE_BYTES && this.#isZero(from, size - KEPT_WHOLE_BYTES, size)
    if (isPreallocated) this.#copyRange(from, to, 0, size)
    else this.below.copy(from, to)
    limitPermissions(to, { original: from })
    const modified = this.below.stat(from)?.mtimeMs
    if (modified !== undefined) this.below.setModified(to, modified)
    closeAfter(this.below.open(to, 'read-write'), (file) => file.sync())
  }

  #copyRange(path: string, to: string, from: number, end: number): void {
    const source = this.below.open(path, 'read')
    let target: OpenFile | undefined
    try {
      target = this.below.open(to, 'create-new')
      limitPermissions(to, { original: path })
      copyWithHoles({ file: source, range: [from, end], isIndex: isIndex(path) }, target, 0)
      target.sync()
    } finally {
      source.close()
      target?.close()
    }
  }

  #beforeRemoval(path: string): void {
    if (this.#nameOf(path)?.endsWith(LOG_SUFFIX) === true) this.#hasReplacedLog = true
  }

  // The file system

  /** @internal */
  versionOf(path: string): object | undefined {
    return this.below.versionOf?.(path)
  }

  override rename(from: string, to: string): void {
    this.#beforeRemoval(from)
    this.#beforeRemoval(to)
    this.below.rename(from, to)
  }

  override remove(path: string): void {
    this.#beforeRemoval(path)
    this.below.remove(path)
    if (this.#lacksPointer) this.#writePointerIfRoom()
  }
}

/** Creates {@link BACKUP_UNFINISHED_NAME} in a backup, durably. */
export function markUnfinished(fs: FileSystem, backupDir: string): void {
  fs.open(join(backupDir, BACKUP_UNFINISHED_NAME), 'create').close()
  fs.syncDirectory(backupDir)
}

function created(file: string, why: string): BackupEntry {
  return { file, sizeBefore: null, from: 0, bytes: 0, kept: null, why }
}

function isoTime(ms: bigint): string {
  const date = new Date(Number(ms))
  return Number.isNaN(date.getTime()) ? ms.toString() : date.toISOString()
}

/** Orders the paths of a partition's backups, the oldest first. */
export function compareBackups(a: string, b: string): number {
  return basename(a).localeCompare(basename(b), 'en', { numeric: true })
}

/**
 * A name for the directory of a backup, `kafkats-cut-20260101T000000Z`, that is not taken in `parent`. Names give the order of
 * undoing, so one that would not come last gets the time of the newest backup and the next number.
 * @param now milliseconds since 1970
 * @param partitionDir has backups of the same log, and the pointers to others
 */
export function backupFolderIn(
  fs: FileSystem,
  parent: string,
  now: bigint,
  partitionDir: string = parent,
): string {
  const own = BACKUP_FOLDER_PREFIX + isoTime(now).replace(/\.\d+/, '').replaceAll(/[-:]/g, '')
  const newest = [...new Set([parent, partitionDir])]
    .filter((dir) => fs.stat(dir)?.isDirectory === true)
    .flatMap((dir) => [...fs.list(dir), ...backupsElsewhere(fs, dir).map((it) => basename(it))])
    .filter((name) => BACKUP_NAME.test(name) && compareBackups(name, own) >= 0)
    .sort(compareBackups)
    .at(-1)
  const [, timed = own, number = '1'] = BACKUP_NAME.exec(newest ?? '') ?? []
  return join(parent, newest === undefined ? own : `${timed}-${BigInt(number) + 1n}`)
}

function isIndex(path: string): boolean {
  return path.endsWith(OFFSET_INDEX_SUFFIX) || path.endsWith(TIME_INDEX_SUFFIX)
}
