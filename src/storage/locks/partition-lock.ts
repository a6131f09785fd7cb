import { closeSync } from 'node:fs'
import { basename, join } from 'node:path'
import { closeAfter } from '../../base/close-after.ts'
import { PartitionLockedError } from '../../base/errors.ts'
import { WriterMayRunError } from '../../base/lock-errors.ts'
import { throwIfMachineFailure } from '../../base/machine-failure.ts'
import { lacksHardLinks } from '../../base/platform/system.ts'
import { osErrorCode } from '../files/io-errors.ts'
import type { FileSystem, OpenFile } from '../files/file-system.ts'
import { findLayer } from '../files/forwarding.ts'
import { OverlayFileSystem } from '../files/overlay-file-system.ts'
import { dryRunOf } from './dry-run-locks.ts'
import {
  isInOtherContainer,
  isOwnerAlive,
  isSameProcess,
  type LockOwner,
  openFileId,
  ownerIn,
  thisProcess,
} from './lock-owner.ts'
import { isOnLocalDisk, openLockFile, openWithPosixLock, tryPosixLock } from './posix-lock.ts'
import { openFileLimit } from '../files/open-file-limit.ts'
import { againIfRemoved } from './racing.ts'
import { PARTITION_LOCK_NAME } from '../files/names.ts'

const MAX_LOCK_BYTES = 4096
/** A dead lock that was put aside; if it remains, it shows, as the lock itself does, that the log was not closed. */
const ASIDE_NAME = /^\.lock\.\d+\.tmp$/
/** A lock that was being written when its writer died. */
const NEW_NAME = /^\.lock\.\d+\.new$/

/** Locks that this process has given up, and that still name it, because the disk did not let it empty them, or their directory was away. */
const stuckPaths = new Set<string>()

/** The locks of this thread that hold a descriptor. */
const holding = new Set<PartitionLock>()
/** So many locks fit under any limit on open files. */
const FEW_LOCKS = 16

/**
 * Locks take at most a quarter of the descriptors, so that a command can write more partitions than it may have files
 * open. A further lock only names its process.
 */
function hasSpareDescriptor(): boolean {
  return holding.size < FEW_LOCKS || holding.size < (mostHolding ??= openFileLimit() / 4)
}

let mostHolding: number | undefined

export interface LockOptions {
  readonly owner?: LockOwner | undefined
  /** Whether the process that a lock names still runs; `unknown` if it is another machine's. */
  readonly isAlive?: ((owner: LockOwner) => boolean | 'unknown') | undefined
}

/** A file that stays locked until it is closed. */
export type HeldFile = Pick<OpenFile, 'inode' | 'close'>

interface AcquireOptions extends LockOptions {
  /** Keeps others from a dead writer's file while it is replaced, or throws. */
  readonly holdDead?: () => HeldFile
  /**
   * What {@link lockLeftoversIn} has found earlier, which saves listing the directory unless a dead writer's lock is there. It is only
   * for a log directory, where the clean marker and not `tookOver` tells whether the logs were closed.
   * @internal
   */
  readonly leftovers?: readonly string[] | undefined
}

interface WrittenLock {
  readonly text: Buffer
  /** Holds the OS lock. */
  readonly fd: number | undefined
  /** The file is on a disk and names this process, which does not hold it yet. */
  readonly needsHolding?: boolean
  /** Stays locked, too: a broker may have opened it a moment before. */
  readonly replaced?: HeldFile | undefined
}

/**
 * Keeps a second writer out of a partition directory. The lock of a writer that died is taken over, which shows that the
 * log was not closed.
 */
export class PartitionLock {
  readonly #fs: FileSystem
  readonly #path: string
  #text: Buffer
  readonly #replaced: HeldFile | undefined
  #fd: number | undefined
  #hasOsLock: boolean
  #tookOver = false

  private constructor(fs: FileSystem, path: string, { text, fd, replaced }: WrittenLock) {
    this.#fs = fs
    this.#path = path
    this.#text = text
    this.#fd = fd
    this.#replaced = replaced
    this.#hasOsLock = fd !== undefined
    if (fd !== undefined) holding.add(this)
  }

  /** Throws PartitionLockedError if another writer has the directory. */
  static acquire(fs: FileSystem, dir: string, options: AcquireOptions = {}): PartitionLock {
    dryRunOf(fs)?.noteLock(dir, true)
    return againIfRemoved(() => PartitionLock.#acquire(fs, dir, options))
  }

  static #acquire(fs: FileSystem, dir: string, options: AcquireOptions): PartitionLock {
    const path = join(dir, PARTITION_LOCK_NAME)
    const owner = options.owner ?? thisProcess()
    const isAlive = (holder: LockOwner): boolean | 'unknown' =>
      stuckPaths.has(path) && isSameProcess(holder, owner)
        ? false
        : (options.isAlive?.(holder) ?? isOwnerAlive(holder, path))
    // Before anything is written: a directory that is refused stays as it is.
    const existing = lockAt(fs, path)
    if (existing !== undefined) ensureDead(dir, path, existing, isAlive)
    const staged = stagedPath(path)
    let written = writeLock(fs, path, owner, staged)
    const known = written === undefined ? undefined : options.leftovers
    if (written === undefined) {
      const judged = readLock(fs, path)
      ensureDead(dir, path, judged, isAlive)
      const dead = options.holdDead?.() ?? holdDead(fs, dir, path)
      try {
        // Another writer may have replaced it before it was held.
        const isSameFile = dead?.inode === undefined || fs.stat(path)?.inode === dead.inode
        if (isSameFile && readLock(fs, path).equals(judged))
          written = takeOver(fs, path, owner, judged)
      } finally {
        if (written?.fd === undefined) dead?.close()
        else written = { ...written, replaced: dead }
      }
    }
    if (written === undefined) throw justLocked(dir, path)
    // A trial replaces the lock only in memory, and the stuck one stays on the disk.
    if (findLayer(fs, OverlayFileSystem) === undefined) stuckPaths.delete(path)
    const lock = new PartitionLock(fs, path, written)
    try {
      if (written.needsHolding === true) lock.#hold(owner)
      const names = known === undefined ? lockLeftoversIn(fs, dir) : [...known, basename(staged)]
      const aside = names.filter((name) => ASIDE_NAME.test(name))
      fs.syncDirectory(dir) // nothing may be changed before the lock is sure to outlive a power loss
      for (const name of [...aside, ...names.filter((name) => NEW_NAME.test(name))]) {
        fs.remove(join(dir, name))
      }
      lock.#tookOver = aside.length > 0
      return lock
    } catch (error) {
      lock.abandon()
      throw error
    }
  }

  /**
   * Keeps the file open, with an OS lock if possible, and then says so in it. The staged name would not
   * do for that, because some mounted file systems show each hard link as a file of its own.
   */
  #hold(owner: LockOwner): void {
    const locked = openWithPosixLock(this.#path)
    const fd = locked ?? openLockFile(this.#path)
    if (fd === undefined) return
    this.#fd = fd
    holding.add(this)
    this.#hasOsLock = locked !== undefined
    // The next lock of this process may get the same inode and descriptor, and must differ from this one.
    const held = { ...openFileId(fd), fd, isLocked: this.#hasOsLock, nonce: uniqueNumber() }
    const text = lockText({ ...owner, file: held })
    closeAfter(this.#fs.open(this.#path, 'read-write'), (file) => {
      file.write(text, 0)
      this.#text = text
      // After a power loss, only a free OS lock shows the death of a writer in another container.
      if (this.#hasOsLock) file.sync()
    })
  }

  /** A dead writer's lock was found. */
  get tookOver(): boolean {
    return this.#tookOver
  }

  /** Whether it holds an OS lock on its file, which also keeps a broker out. */
  get hasOsLock(): boolean {
    return this.#hasOsLock
  }

  /** The log was closed: the lock is removed. */
  release(): void {
    try {
      if (this.#isOurs()) this.#fs.remove(this.#path)
    } finally {
      this.#unlock()
    }
  }

  /** The log was not closed: the lock stays after as that of a dead writer. */
  abandon(): void {
    try {
      this.#empty()
    } catch (error) {
      stuckPaths.add(this.#path)
      throw error
    } finally {
      this.#unlock()
    }
  }

  #unlock(): void {
    if (this.#fd === undefined) return
    holding.delete(this)
    closeSync(this.#fd)
    this.#fd = undefined
    this.#hasOsLock = false
    this.#replaced?.close()
  }

  #empty(): void {
    if (!this.#isOurs()) {
      // Its directory may have been moved, and come back with it.
      stuckPaths.add(this.#path)
      return
    }
    closeAfter(this.#fs.open(this.#path, 'read-write'), (file) => file.truncate(0))
  }

  /** The lock there now may be another's: only our own is touched. */
  #isOurs(): boolean {
    return this.#fs.exists(this.#path) && readLock(this.#fs, this.#path).equals(this.#text)
  }
}

/** The names of the files that taking a lock has left in a directory. The next owner of the lock removes them. */
export function lockLeftoversIn(fs: FileSystem, dir: string): readonly string[] {
  return fs.list(dir).filter((name) => ASIDE_NAME.test(name) || NEW_NAME.test(name))
}

function stagedPath(lockPath: string): string {
  return `${lockPath}.${uniqueNumber()}.new`
}

/** The processes of several containers may have the same number. */
function uniqueNumber(): number {
  return Math.floor(Math.random() * 1e15)
}

function lockText(owner: LockOwner): Buffer {
  return Buffer.from(`${JSON.stringify(owner)}\n`)
}

/** Throws PartitionLockedError if the writer that a lock names runs, or may run. */
function ensureDead(
  dir: string,
  path: string,
  lock: Buffer,
  isAlive: (owner: LockOwner) => boolean | 'unknown',
): void {
  const holder = ownerIn(lock)
  const alive = holder === undefined ? false : isAlive(holder)
  if (holder === undefined || alive === false) return
  if (alive === 'unknown') {
    const container = isInOtherContainer(holder) ? ' of another container' : ''
    throw new WriterMayRunError(
      `${dir} is locked by process ${holder.pid}${container} on ${holder.host}`,
      {
        file: path,
        hint: `when that process no longer runs, remove ${path}`,
      },
    )
  }
  const [message, hint] = isSameProcess(holder)
    ? [
        `this process (${holder.pid}) already has ${dir} open for writing`,
        'use the log that is open, or close it first',
      ]
    : [`${dir} is being written by process ${holder.pid}`, 'wait until it is done, or stop it']
  const isCertain = holder.startTime !== '' || holder.hasOsLock === true
  if (isCertain) throw new PartitionLockedError(message, { file: path, hint })
  throw new WriterMayRunError(message, {
    file: path,
    hint: `${hint}; if another program has that number now, remove ${path}`,
  })
}

function justLocked(dir: string, file: string): PartitionLockedError {
  return new PartitionLockedError(`${dir} was just locked by another writer`, { file })
}

/** Takes the OS lock on a dead writer's file, so that only one process replaces it. Undefined if it cannot be opened, as another user's. */
function holdDead(fs: FileSystem, dir: string, path: string): OpenFile | undefined {
  try {
    const file = fs.open(path, 'read-write')
    if (tryPosixLock(file.fd) !== 'held') return file
    file.close()
  } catch (error) {
    throwIfMachineFailure(error)
    if (osErrorCode(error) !== 'ENOENT') return undefined
  }
  throw justLocked(dir, path)
}

/** Puts the lock of a dead writer aside and writes our own. Undefined if another writer was faster. */
function takeOver(
  fs: FileSystem,
  path: string,
  owner: LockOwner,
  judged: Buffer,
): WrittenLock | undefined {
  const aside = `${path}.${uniqueNumber()}.tmp`
  fs.rename(path, aside)
  if (readLock(fs, aside).equals(judged)) return writeLock(fs, path, owner)
  // Another process took the dead lock over meanwhile: this is its own, and is put back.
  // It must stay the same file, because the copy of a lock has no writer.
  if (!tryLink(fs, aside, path) && !fs.exists(path)) fs.rename(aside, path)
  fs.remove(aside)
  return undefined
}

/** Writes it under a separate name, which is then linked: no process ever sees half a lock. Undefined if there is one already. */
function writeLock(
  fs: FileSystem,
  path: string,
  owner: LockOwner,
  staged: string = stagedPath(path),
): WrittenLock | undefined {
  const file = fs.open(staged, 'create-new')
  const canHold = file.fd >= 0 && isSameProcess(owner) && hasSpareDescriptor()
  let fd = canHold && isOnLocalDisk(staged) ? openWithPosixLock(staged) : undefined
  const text = lockText({ ...owner, ...(fd !== undefined && { hasOsLock: true }) })
  try {
    writeNew(file, text)
    // What was staged is removed with all such leftovers.
    if (tryLink(fs, staged, path)) return { text, fd, needsHolding: canHold && fd === undefined }
    if (fd !== undefined) closeSync(fd)
    fd = undefined
    const written = writeInPlace(fs, path, lockText(owner))
    return written && { ...written, needsHolding: canHold }
  } catch (error) {
    if (fd !== undefined) closeSync(fd)
    fs.remove(staged)
    // ENOENT: the owner of the lock has just removed what was staged for it
    if (osErrorCode(error) === 'EEXIST' || osErrorCode(error) === 'ENOENT') return undefined
    throw error
  }
}

/** False if the file system has no hard links. */
function tryLink(fs: FileSystem, from: string, to: string): boolean {
  try {
    fs.link(from, to)
    return true
  } catch (error) {
    if (lacksHardLinks(osErrorCode(error))) return false
    throw error
  }
}

/**
 * Creates the lock under its own name. It is empty for a moment, so another writer may take it for a dead one's and put it aside; then
 * the name no longer has our text, and the result is undefined.
 */
function writeInPlace(fs: FileSystem, path: string, text: Buffer): WrittenLock | undefined {
  writeNew(fs.open(path, 'create-new'), text)
  return lockAt(fs, path)?.equals(text) === true ? { text, fd: undefined } : undefined
}

/** Makes the text durable, and closes the file. */
function writeNew(file: OpenFile, text: Buffer): void {
  try {
    file.write(text, 0)
    file.sync()
  } finally {
    file.close()
  }
}

/** Undefined if there is none, or its owner has just removed it. */
function lockAt(fs: FileSystem, path: string): Buffer | undefined {
  if (!fs.exists(path)) return undefined
  try {
    return readLock(fs, path)
  } catch (error) {
    if (osErrorCode(error) === 'ENOENT') return undefined
    throw error
  }
}

function readLock(fs: FileSystem, path: string): Buffer {
  return fs.readFile(path, MAX_LOCK_BYTES)
}

/** The kafkats that a lock file names; undefined for one without an owner, such as a broker's, and if there is none. */
export function readLockOwner(fs: FileSystem, path: string): LockOwner | undefined {
  try {
    const lock = lockAt(fs, path)
    return lock && ownerIn(lock)
  } catch (error) {
    // Windows lets nobody read a file that Kafka has locked.
    if (osErrorCode(error) === 'EBUSY') return undefined
    throw error
  }
}
