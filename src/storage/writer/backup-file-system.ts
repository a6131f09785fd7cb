/**
 * Makes the backup with which a repair, or an opening that truncates a log, can be undone. A backup
 * is a directory `kafkats-cut-TIME`, usually in the partition directory. It has the bytes that the
 * command removes or overwrites, and a manifest that says where they belong.
 */
import { basename, dirname, join, resolve } from 'node:path'
import { closeAfter } from '../../base/close-after.ts'
import { StorageIoError } from '../../base/errors.ts'
import { LOG_START_OFFSET_CHECKPOINT_NAME } from '../checkpoints/offset-checkpoint.ts'
import {
  BACKUP_DIR_PREFIX,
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
 * The `manifest.json` of a backup directory, which says what was removed, so that a person or a
 * program can put it back.
 *
 * To restore a file, truncate it at its lowest `from`, creating it if it is gone, and write its
 * kept pieces or zeros there. A file whose `sizeBefore` is null was new, and is removed.
 */
export interface BackupManifest {
  readonly version: 1
  /** The command that was run, such as `recover`. */
  readonly command: string
  /** The partition directory. */
  readonly partition: string
  readonly time: string
  /**
   * The last segment as the command has left it. If it differs now, something was written since. It
   * is null if there was no segment, and absent in the backups of the first release.
   */
  readonly after?: { readonly file: string; readonly size: number } | null
  /**
   * The sizes in which the command has left the segments that it changed, by name, with null for a
   * removed one. If a size differs now, a later command has changed that segment. It is absent in
   * the backups of the first two releases.
   */
  readonly sizesAfter?: Readonly<Record<string, number | null>>
  /**
   * The unchanged segments that come right after a changed one. It is absent in the backups of the
   * first four releases.
   */
  readonly following?: readonly string[]
  /**
   * The log start offset before the command. It is absent in the backups of the first five
   * releases, and in those of an opening.
   */
  readonly logStartOffset?: string | undefined
  /** Set if the partition directory did not exist before the command. */
  readonly createdDirectory?: true | undefined
  readonly files: readonly BackupEntry[]
  readonly checkpoints?: PreviousCheckpointOffsets | undefined
}

/**
 * The partition's previous offsets in those checkpoints of the log directory that the command
 * changes, by file name. Null means that the file had no line for it.
 */
export type PreviousCheckpointOffsets = Readonly<Record<string, string | null>>

export interface BackupEntry {
  /** The file's name in the partition directory. */
  readonly file: string
  readonly sizeBefore: number | null
  /** The position of the first byte that was removed or overwritten. */
  readonly from: number
  readonly bytes: number
  /** The name of the kept bytes in the backup directory, or null if nothing had to be kept. */
  readonly kept: string | null
  /** Set if all these bytes are zeros, which are not kept. */
  readonly zeros?: true
  readonly why: string
}

export const BACKUP_MANIFEST_NAME = 'manifest.json'
/**
 * The name of an empty file that is in a backup while the command or its undoing changes the
 * partition. It stays if that work is interrupted.
 */
export const BACKUP_UNFINISHED_NAME = 'unfinished'

const BACKUP_NAME = new RegExp(`^(${BACKUP_DIR_PREFIX}[\\dTZ+]+)(?:-(\\d+))?$`)
/** The size up to which a changed side file is kept whole, so that it can be read by itself. */
const KEPT_WHOLE_BYTES = 64 * 1024

export interface BackupOptions {
  /** The partition directory. Files elsewhere are not backed up. */
  readonly partitionDir: string
  /** The backup directory. It is created when there is something to keep. */
  readonly backupDir: string
  readonly command: string
  /** The time of the backup, in milliseconds since 1970. */
  readonly now: bigint
  readonly createdDirectory?: true | undefined
  readonly checkpoints?: PreviousCheckpointOffsets | undefined
  readonly logStartOffset?: bigint | undefined
}

/**
 * Backs up what a command takes from a partition directory: bytes that are truncated or
 * overwritten, and files that are removed or replaced. The writer's lock and temporary files are
 * not data, and are not kept.
 *
 * {@link keepAhead} keeps all of it before anything is changed, so that a full disk is noticed in
 * time. {@link begin}, or else {@link finish}, writes the manifest. The command then works through
 * this file system, which records whether it has replaced a segment.
 *
 * If the backup is outside the partition directory, a pointer to it is written there before the
 * backup has any byte (storage/writer/backup-pointers.ts).
 */
export class BackupFileSystem extends ForwardingFileSystem {
  readonly #options: BackupOptions
  readonly #dir: string
  /** The manifest's entries for the existing files that the command changes or removes. */
  #keptEntries: BackupEntry[] = []
  /** The manifest's entries for the files that the command creates. */
  readonly #createdEntries: BackupEntry[] = []
  /** The sizes that the changed files will have, by name, with null for a file that is removed. */
  readonly #sizesAfter = new Map<string, number | null>()
  #dirIsThere = false
  /** Whether the pointer is still missing, because the partition's disk had no space for it. */
  #lacksPointer = false
  #hasBegun = false
  #hasReplacedLog = false

  constructor(below: FileSystem, options: BackupOptions) {
    super(below)
    this.#options = options
    this.#dir = resolve(options.partitionDir)
  }

  /**
   * Backs up all that the planned changes will remove. They must be complete, because nothing else
   * is kept later. If it fails, no files of the backup remain.
   * @param why returns the reason for the change of a file, for the manifest
   */
  keepAhead(changes: readonly FileChange[], why: (name: string) => string): void {
    try {
      for (const change of changes) {
        const name = this.#nameOf(change.path)
        if (name === undefined) continue
        const { sizeBefore, sizeAfter } = change
        this.#sizesAfter.set(name, sizeAfter ?? null)
        if (sizeBefore === undefined) {
          this.#createdEntries.push(created(name, why(name)))
          continue
        }
        // A small side file that loses bytes is kept whole. A file that is removed is kept whole
        // too, and any other only from its first changed byte on.
        const whole =
          change.keptBytes < sizeBefore &&
          !name.endsWith(LOG_SUFFIX) &&
          sizeBefore <= KEPT_WHOLE_BYTES
        const from = sizeAfter === undefined || whole ? 0 : change.keptBytes
        const entry = { file: name, sizeBefore, from, bytes: sizeBefore - from, why: why(name) }
        this.#keptEntries.push(this.#keep(change, entry))
      }
      // The backup may have taken the space that the copies of hard-linked segments need.
      ensureRoomToUnshare(this.below, truncatedPaths(changes))
    } catch (error) {
      this.discard()
      throw error
    }
  }

  /**
   * Writes the manifest after {@link keepAhead} and before the first change, so that an interrupted
   * command can be undone. If it fails, no files of the backup remain.
   */
  begin(): void {
    if (!this.#isNeeded()) return
    try {
      this.#makeDir()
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

  /** Removes the backup directory again, because nothing was changed after all. */
  discard(): void {
    const { backupDir } = this.#options
    if (this.#dirIsThere) {
      for (const name of this.below.list(backupDir)) this.below.remove(join(backupDir, name))
      this.below.removeDirectory(backupDir)
    }
    if (this.#isElsewhere) removeBackupPointer(this.below, this.#dir, backupDir)
    this.#dirIsThere = this.#lacksPointer = false
    this.#keptEntries = []
  }

  /**
   * Completes the backup, and writes its manifest unless {@link begin} has done so.
   * @returns the backup directory, or undefined if nothing had to be kept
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

  /**
   * Writes the pointer unless the disk is full. A backup is often put elsewhere because of a full
   * disk, so the pointer may have to wait until a segment is removed.
   */
  #writePointerIfRoom(): void {
    try {
      writeBackupPointer(this.below, this.#dir, this.#options.backupDir)
      this.#lacksPointer = false
    } catch (error) {
      if (!isOutOfSpace(error)) throw error
      this.#lacksPointer = true
    }
  }

  /**
   * Whether there is anything to undo: bytes are removed, batches are added, or the stored log
   * start moves.
   */
  #isNeeded(): boolean {
    const kept = this.#keptEntries
    const { checkpoints } = this.#options
    const keepsBytes = kept.some(
      (entry) => entry.kept !== null || (entry.file.endsWith(LOG_SUFFIX) && entry.bytes > 0),
    )
    const addsBatches = [...kept, ...this.#createdEntries].some(
      ({ file, sizeBefore }) =>
        file.endsWith(LOG_SUFFIX) && (this.#sizesAfter.get(file) ?? 0) > (sizeBefore ?? 0),
    )
    return (
      keepsBytes || addsBatches || checkpoints?.[LOG_START_OFFSET_CHECKPOINT_NAME] !== undefined
    )
  }

  #writeManifest(): void {
    const kept = this.#keptEntries
    const { backupDir, command, now, checkpoints, createdDirectory } = this.#options
    const manifest: BackupManifest = {
      version: 1,
      command,
      partition: this.#dir,
      time: isoTime(now),
      after: this.#newestLog(),
      sizesAfter: Object.fromEntries(
        [...kept, ...this.#createdEntries]
          .filter(({ file }) => file.endsWith(LOG_SUFFIX))
          .map(({ file }) => [file, this.#sizeAfter(file)]),
      ),
      logStartOffset: this.#options.logStartOffset?.toString(),
      createdDirectory,
      following: this.#followingLogs(),
      files: [...kept, ...this.#createdEntries].sort((a, b) => (a.file < b.file ? -1 : 1)),
      checkpoints,
    }
    this.#makeDir()
    const text = `${JSON.stringify(manifest, null, 2)}\n`
    const path = join(backupDir, BACKUP_MANIFEST_NAME)
    replaceFile(this.below, path, Buffer.from(text))
    for (const { file } of kept) limitPermissions(path, { original: join(this.#dir, file) })
  }

  /**
   * Returns the last segment as it will be after all changes, some of which may be still to come.
   */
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
    const changed = new Set([...this.#keptEntries, ...this.#createdEntries].map(({ file }) => file))
    return [...new Set([...this.below.list(this.#dir), ...changed])]
      .filter((name) => name.endsWith(LOG_SUFFIX))
      .sort()
      .filter((name, i, all) => !changed.has(name) && changed.has(all[i - 1] ?? ''))
  }

  /** Returns the size of a file after all changes, or null if it is gone then. */
  #sizeAfter(name: string): number | null {
    const planned = this.#sizesAfter.get(name)
    return planned === undefined ? (this.below.stat(join(this.#dir, name))?.size ?? null) : planned
  }

  /**
   * Returns the name of a file that is backed up if it changes, or undefined for any other path.
   */
  #nameOf(path: string): string | undefined {
    const absolute = resolve(path)
    if (dirname(absolute) !== this.#dir) return undefined
    const name = basename(absolute)
    return name === PARTITION_LOCK_NAME || replacesAnother(name) ? undefined : name
  }

  /** Backs up the bytes of a file from `entry.from` on. */
  #keep({ path, inPlace }: FileChange, entry: Omit<BackupEntry, 'kept'>): BackupEntry {
    const { file, from, bytes } = entry
    if (bytes === 0) return { ...entry, kept: null }
    if (this.#isZero(path, from, from + bytes)) return { ...entry, kept: null, zeros: true }
    const kept = from === 0 ? file : `${file}.from-${from}`
    this.#makeDir()
    const to = join(this.#options.backupDir, kept)
    // A hard link preserves the old bytes only if the file is replaced or removed, and not changed
    // in place.
    if (from > 0) this.#copyRange(path, to, from, from + bytes)
    else if (inPlace || !this.#link(path, to)) this.#copyWhole(path, to, bytes)
    this.below.syncDirectory(this.#options.backupDir)
    return { ...entry, kept }
  }

  #makeDir(): void {
    if (this.#dirIsThere) return
    if (this.#isElsewhere) this.#writePointerIfRoom()
    makeDurableDirectory(this.below, this.#options.backupDir)
    limitPermissions(this.#options.backupDir, { original: this.#dir })
    this.#dirIsThere = true
  }

  #isZero(path: string, from: number, end: number): boolean {
    return closeAfter(this.below.open(path, 'read'), (file) => {
      // The preallocated megabytes of an index are not worth reading.
      return isIndex(path) ? usedSlots(file, end, 1) <= from : isZero(file, from, end)
    })
  }

  /**
   * Backs up a file by a hard link, which costs no space. Returns false if the file system has no
   * hard links.
   */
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
    // A preallocated file is copied with holes. The system's copy may share blocks with the
    // original, but otherwise writes all its zeros.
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

  // The methods of `FileSystem` follow.

  /**
   * Returns the wrapped file system's version of a path, which is an object that stays the same as
   * long as the contents do. This layer changes no name, so it passes the call on.
   * @internal
   */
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
 * Returns the path for a new backup in `parent`, with a free name such as
 * `kafkats-cut-20260101T000000Z`. The names give the order of undoing. So if the present time would
 * not sort last, the name gets the time of the newest backup and the next number.
 * @param now the time in milliseconds since 1970
 * @param partitionDir the partition directory, whose backups and pointers to backups count too
 */
export function backupDirIn(
  fs: FileSystem,
  parent: string,
  now: bigint,
  partitionDir: string = parent,
): string {
  const own = BACKUP_DIR_PREFIX + isoTime(now).replace(/\.\d+/, '').replaceAll(/[-:]/g, '')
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
