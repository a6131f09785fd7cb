import { basename, dirname, join, resolve } from 'node:path'
import { crc32 } from '../../base/bytes/checksum.ts'
import { StorageIoError } from '../../base/errors.ts'
import { makeDurableDirectory, replaceFile, restoreModified } from '../files/file-operations.ts'
import type { FileSystem, OpenFile, OpenMode } from '../files/file-system.ts'
import { ForwardingFileSystem } from '../files/forwarding.ts'
import { inStoredCase } from '../files/letter-case.ts'
import { LOG_SUFFIX, TMP_SUFFIX, UNFINISHED_NAME } from '../files/names.ts'
import { logDirOf } from '../locks/log-dir-state.ts'
import { PartitionLock } from '../locks/partition-lock.ts'
import type { Log } from '../log/log.ts'
import {
  APPEND_BATCHES_NAME,
  APPEND_JOURNAL_NAME,
  OWN_DIR_ENTRY,
  OWN_JOURNALS,
  unfinishedError,
  journalsIn,
} from './journal.ts'
import { BufferedBatches } from './buffered-batches.ts'
import type { LogDirSessionOptions } from '../writer/log-dir-session.ts'
import { type JournaledEnd, removeAppendDir, rollBackAppend } from './roll-back-append.ts'

/** The target of an append: one partition directory, or any partitions of a directory. */
export type AppendPlace = { readonly dir: string } | { readonly logDir: string }

/**
 * The file system of an append that is all or nothing, such as `import`. Each change reaches the
 * disk only after the rollback journal has it (storage/journal/journal.ts): a partition that is
 * created, the old end of a log that is continued, and the checksum of each batch. The append can
 * therefore be rolled back after a failure, a kill or a power cut, and its batches can be told from
 * those of any later writer.
 *
 * The journal is not created before the first change. Call {@link finish} or {@link rollBack} when
 * all logs are closed.
 */
export class JournaledAppend extends ForwardingFileSystem {
  readonly #command: string
  /** The directory that gets the `kafkats-unfinished`. */
  readonly #base: string
  /** The path of the partition, if the append has only one. */
  readonly #onlyPartition: string | undefined
  readonly #appendDir: string
  readonly #journalPath: string
  /** The modification time that `#base` had before the append, which a rollback restores. */
  readonly #mtimeMs: number | undefined
  /**
   * The missing directories above the journal, the deepest first. They are removed again if they
   * stay empty.
   */
  readonly #created: string[] = []
  /**
   * The entries that the journal has or is about to get, by the path of each partition. Null stands
   * for a new partition.
   */
  readonly #ends = new Map<string, JournaledEnd | null>()
  /** The lines of the journal that are not written yet. */
  #unwritten = ''
  readonly #batches: BufferedBatches
  /** The lock of the `append.N` directory. It is undefined until the journal is created. */
  #lock: PartitionLock | undefined
  readonly #files = new Map<string, { readonly file: OpenFile; size: number }>()

  /**
   * @param command the command line by which the same command recognizes the journal when it is run
   * again, and by which a refusal names it
   */
  constructor(fs: FileSystem, place: AppendPlace, command: string) {
    super(fs)
    this.#command = command
    const path = inStoredCase(resolve('dir' in place ? place.dir : place.logDir))
    this.#onlyPartition = 'dir' in place ? path : undefined
    // The journal goes beside a new partition, or one in a log directory. Any other partition gets
    // it inside, because that may be the only directory that the user may write to.
    const isBeside = 'dir' in place && (!fs.exists(path) || logDirOf(fs, path) !== undefined)
    this.#base = isBeside ? dirname(path) : path
    const id = crc32(Buffer.from(isBeside ? `${command}/${basename(path)}` : command))
    this.#appendDir = join(this.#base, UNFINISHED_NAME, `append.${id}`)
    this.#journalPath = join(this.#appendDir, APPEND_JOURNAL_NAME)
    this.#mtimeMs = fs.stat(this.#base)?.mtimeMs
    for (let up = this.#base; !fs.exists(up); up = dirname(up)) this.#created.push(up)
    this.#batches = new BufferedBatches({
      beforeBuffering: () => this.#writeJournal(),
      record: (checksums) => this.#append(APPEND_BATCHES_NAME, checksums),
    })
  }

  /**
   * Journals partitions that are about to be created. Passing many at once saves a sync for each.
   */
  willCreate(dirs: readonly string[]): void {
    for (const dir of dirs) this.#add(join(inStoredCase(dirname(dir)), basename(dir)), null)
    this.#writeJournal()
  }

  /** Journals the present end of a log. Call it for each log before its first append. */
  willContinue({ dir, segments, logEndOffset }: Log): void {
    const { baseOffset = 0n, size = 0 } = segments.at(-1) ?? {}
    this.#add(dir, { segment: String(baseOffset), bytes: size, endOffset: String(logEndOffset) })
  }

  #add(dir: string, end: JournaledEnd | null): void {
    if (this.#ends.has(dir)) return
    this.#ends.set(dir, end)
    this.#unwritten += `${JSON.stringify({ [dir === this.#base ? OWN_DIR_ENTRY : basename(dir)]: end })}\n`
  }

  #isPartition(dir: string): boolean {
    return this.#onlyPartition === undefined
      ? dirname(dir) === this.#base
      : dir === this.#onlyPartition
  }

  override makeDirectory(dir: string): void {
    if (this.#isPartition(dir) && !this.exists(dir)) this.willCreate([dir])
    super.makeDirectory(dir)
  }

  override open(path: string, mode: OpenMode): OpenFile {
    const file = super.open(path, mode)
    const isSegment = path.endsWith(LOG_SUFFIX) && this.#isPartition(dirname(path))
    return isSegment ? this.#batches.over(file, () => this.#ends.has(dirname(path))) : file
  }

  #writeJournal(): void {
    if (this.#unwritten === '') return
    if (this.#lock === undefined) this.#begin()
    else this.#append(APPEND_JOURNAL_NAME, Buffer.from(this.#unwritten))
    this.#unwritten = ''
  }

  #begin(): void {
    const fs = this.below
    makeDurableDirectory(fs, this.#appendDir)
    const lock = PartitionLock.acquire(fs, this.#appendDir)
    // The same command may have begun at the same time and been killed, and its journal must not be
    // overwritten.
    const other = journalsIn(fs, this.#base).find(({ path }) => path === this.#journalPath)
    if (other !== undefined) {
      lock.release()
      throw unfinishedError(fs, this.#base, other)
    }
    this.#lock = lock
    OWN_JOURNALS.add(this.#journalPath)
    const batches = join(this.#appendDir, APPEND_BATCHES_NAME)
    fs.remove(batches)
    fs.open(batches, 'create-new').close()
    const head = JSON.stringify({ command: this.#command })
    replaceFile(fs, this.#journalPath, Buffer.from(`${head}\n${this.#unwritten}`))
  }

  #append(name: string, bytes: Uint8Array): void {
    let open = this.#files.get(name)
    if (open === undefined) {
      const file = this.below.open(join(this.#appendDir, name), 'read-write')
      this.#files.set(name, (open = { file, size: file.size() }))
    }
    open.file.write(bytes, open.size)
    open.file.sync()
    open.size += bytes.length
  }

  /**
   * Commits the append, by durably renaming its journal away. If that throws, the append is still
   * unfinished, and can be rolled back.
   */
  finish(): void {
    const fs = this.below
    this.#closeFiles()
    if (this.#lock === undefined) return this.#cleanUp()
    try {
      fs.rename(this.#journalPath, this.#journalPath + TMP_SUFFIX)
      fs.syncDirectory(this.#appendDir)
    } catch (error) {
      if (!fs.exists(this.#journalPath))
        fs.rename(this.#journalPath + TMP_SUFFIX, this.#journalPath)
      throw error
    }
    this.#cleanUp()
  }

  /** Rolls back whatever the append has written. If that throws, the journal stays. */
  rollBack(options: LogDirSessionOptions): void {
    const fs = this.below
    OWN_JOURNALS.delete(this.#journalPath)
    try {
      this.#closeFiles()
      const journal = journalsIn(fs, this.#base).find(({ path }) => path === this.#journalPath)
      if (journal !== undefined && this.#lock !== undefined) rollBackAppend(fs, journal, options)
    } catch (error) {
      this.#lock?.release()
      throw error
    }
    const hasBegun = this.#lock !== undefined
    this.#cleanUp()
    if (hasBegun && this.#mtimeMs !== undefined) restoreModified(fs, this.#base, this.#mtimeMs)
  }

  #closeFiles(): void {
    for (const { file } of this.#files.values()) file.close()
    this.#files.clear()
  }

  #cleanUp(): void {
    const fs = this.below
    OWN_JOURNALS.delete(this.#journalPath)
    try {
      removeAppendDir(fs, this.#appendDir, this.#lock)
      for (const dir of this.#created)
        if (fs.exists(dir) && fs.list(dir).length === 0) fs.removeDirectory(dir)
    } catch (error) {
      // A failure is ignored. Leftovers without a journal have no effect, and must not make a
      // finished append look failed.
      if (!(error instanceof StorageIoError)) throw error
    }
  }
}
