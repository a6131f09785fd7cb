/**
 * The lock with which a kafkats writer keeps other writers out of a directory. It is a file `.lock`
 * that names the writer's process (storage/locks/lock-owner.ts), and on which the writer also holds
 * an OS lock if it can. A lock that is left behind shows that the log was not closed.
 *
 * The file is written as `.lock.N.new` and then linked to `.lock`, so that it appears atomically.
 * To take over the lock of a dead writer, the next writer first renames it to `.lock.N.tmp`.
 */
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
import { retryIfRemoved } from './retry-if-removed.ts'
import { PARTITION_LOCK_NAME } from '../files/names.ts'

const MAX_LOCK_BYTES = 4096
/**
 * Matches a dead writer's lock that was renamed during a takeover. If it remains, it shows that the
 * log was not closed, as the lock itself does.
 */
const DEAD_LOCK_NAME = /^\.lock\.\d+\.tmp$/
/** Matches a lock that was still being written when its writer died. */
const STAGED_LOCK_NAME = /^\.lock\.\d+\.new$/

/**
 * The locks that this process has abandoned but that still name it, because the disk refused to
 * empty them, or their directory had been moved. They count as dead for this process.
 */
const stuckPaths = new Set<string>()

/** The locks of this thread that hold a descriptor. */
const holding = new Set<PartitionLock>()
/** The number of locks that fit under any limit on open files. */
const FEW_LOCKS = 16

/**
 * Whether another lock may keep its file open. Locks take at most a quarter of the descriptors, so
 * that a command can write more partitions than it may have files open. A further lock only names
 * its process.
 */
function hasSpareDescriptor(): boolean {
  return holding.size < FEW_LOCKS || holding.size < (mostHolding ??= openFileLimit() / 4)
}

let mostHolding: number | undefined

export interface LockOptions {
  readonly owner?: LockOwner | undefined
  /**
   * Whether the process that a lock names still runs. It is `unknown` for a process of another
   * machine.
   */
  readonly isAlive?: ((owner: LockOwner) => boolean | 'unknown') | undefined
}

/** A file that stays locked until it is closed. */
export type LockedFile = Pick<OpenFile, 'inode' | 'close'>

interface AcquireOptions extends LockOptions {
  /**
   * Takes the OS lock on a dead writer's file, which keeps others from it while it is replaced. It
   * throws if another process was faster.
   */
  readonly holdDead?: () => LockedFile
  /**
   * The result of an earlier {@link lockLeftoversIn}, which saves listing the directory unless a
   * dead writer's lock is there. It is only for a log directory, where the clean marker and not
   * `tookOver` tells whether the logs were closed.
   * @internal
   */
  readonly leftovers?: readonly string[] | undefined
}

interface WrittenLock {
  readonly text: Buffer
  /** The descriptor that holds the OS lock, or undefined if there is none yet. */
  readonly fd: number | undefined
  /**
   * Whether the file is on a disk and names this process, which still has to open it and keep it
   * open.
   */
  readonly needsHolding?: boolean
  /**
   * The dead writer's file that this lock has replaced. It stays locked too, because a broker may
   * have opened it a moment before.
   */
  readonly replaced?: LockedFile | undefined
}

/**
 * Keeps a second writer out of a partition directory. The lock of a writer that died is taken over, which shows that the
 * log was not closed.
 */
export class PartitionLock {
  readonly #fs: FileSystem
  readonly #path: string
  #text: Buffer
  readonly #replaced: LockedFile | undefined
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
    return retryIfRemoved(() => PartitionLock.#acquire(fs, dir, options))
  }

  static #acquire(fs: FileSystem, dir: string, options: AcquireOptions): PartitionLock {
    const path = join(dir, PARTITION_LOCK_NAME)
    const owner = options.owner ?? thisProcess()
    const isAlive = (holder: LockOwner): boolean | 'unknown' =>
      stuckPaths.has(path) && isSameProcess(holder, owner)
        ? false
        : (options.isAlive?.(holder) ?? isOwnerAlive(holder, path))
    // The existing lock is checked before anything is written, so that a refused directory stays as
    // it is.
    const existing = lockAt(fs, path)
    if (existing !== undefined) ensureDead(dir, path, existing, isAlive)
    const staged = stagedPath(path)
    // The result is undefined if a lock file exists. That lock is taken over below, provided that
    // its writer is dead.
    let written = writeLock(fs, path, owner, staged)
    const known = written === undefined ? undefined : options.leftovers
    if (written === undefined) {
      const deadText = readLock(fs, path)
      ensureDead(dir, path, deadText, isAlive)
      const dead = options.holdDead?.() ?? holdDead(fs, dir, path)
      try {
        // Another writer may have replaced the dead lock before this process got the OS lock on it.
        const isSameFile = dead?.inode === undefined || fs.stat(path)?.inode === dead.inode
        if (isSameFile && readLock(fs, path).equals(deadText))
          written = takeOver(fs, path, owner, deadText)
      } finally {
        if (written?.fd === undefined) dead?.close()
        else written = { ...written, replaced: dead }
      }
    }
    if (written === undefined) throw justLocked(dir, path)
    // A trial, which rehearses the opening on an overlay, replaces the lock only in memory. The
    // stuck lock then stays on the disk.
    if (findLayer(fs, OverlayFileSystem) === undefined) stuckPaths.delete(path)
    const lock = new PartitionLock(fs, path, written)
    try {
      if (written.needsHolding === true) lock.#hold(owner)
      const names = known === undefined ? lockLeftoversIn(fs, dir) : [...known, basename(staged)]
      const deadLocks = names.filter((name) => DEAD_LOCK_NAME.test(name))
      // Nothing may be changed before the lock is sure to survive a power loss.
      fs.syncDirectory(dir)
      for (const name of [...deadLocks, ...names.filter((name) => STAGED_LOCK_NAME.test(name))]) {
        fs.remove(join(dir, name))
      }
      lock.#tookOver = deadLocks.length > 0
      return lock
    } catch (error) {
      lock.abandon()
      throw error
    }
  }

  /**
   * Opens the lock file and keeps it open, with an OS lock if possible, and then records that in
   * the file. The staged name cannot be used for this, because some file systems show each hard
   * link as a file of its own.
   */
  #hold(owner: LockOwner): void {
    const locked = openWithPosixLock(this.#path)
    const fd = locked ?? openLockFile(this.#path)
    if (fd === undefined) return
    this.#fd = fd
    holding.add(this)
    this.#hasOsLock = locked !== undefined
    // The nonce makes the text unique, because the next lock of this process may get the same inode
    // and descriptor.
    const held = { ...openFileId(fd), fd, isLocked: this.#hasOsLock, nonce: uniqueNumber() }
    const text = lockText({ ...owner, file: held })
    closeAfter(this.#fs.open(this.#path, 'read-write'), (file) => {
      file.write(text, 0)
      this.#text = text
      // The text is synced because, after a power loss, only a free OS lock shows the death of a
      // writer in another container.
      if (this.#hasOsLock) file.sync()
    })
  }

  /** Whether a dead writer's lock was found, so that the log was not closed. */
  get tookOver(): boolean {
    return this.#tookOver
  }

  /** Whether this writer holds an OS lock on the file, which also keeps a broker out. */
  get hasOsLock(): boolean {
    return this.#hasOsLock
  }

  /** Removes the lock, after the log was closed. */
  release(): void {
    try {
      if (this.#isOurs()) this.#fs.remove(this.#path)
    } finally {
      this.#unlock()
    }
  }

  /**
   * Gives up the lock of a log that was not closed. The file stays, empty, so that the next writer
   * takes it for a dead writer's lock and recovers the log.
   */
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
      // The lock's directory may have been moved, and may come back with the lock in it.
      stuckPaths.add(this.#path)
      return
    }
    closeAfter(this.#fs.open(this.#path, 'read-write'), (file) => file.truncate(0))
  }

  /** Whether the file is still this writer's lock. Another writer's lock must not be touched. */
  #isOurs(): boolean {
    return this.#fs.exists(this.#path) && readLock(this.#fs, this.#path).equals(this.#text)
  }
}

/**
 * Returns the names of the temporary files that taking a lock has left in a directory. The next
 * owner of the lock removes them.
 */
export function lockLeftoversIn(fs: FileSystem, dir: string): readonly string[] {
  return fs.list(dir).filter((name) => DEAD_LOCK_NAME.test(name) || STAGED_LOCK_NAME.test(name))
}

function stagedPath(lockPath: string): string {
  return `${lockPath}.${uniqueNumber()}.new`
}

/**
 * Returns a random number for a temporary name. The pid would not do, because processes of several
 * containers may share it.
 */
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

/**
 * Takes the OS lock on a dead writer's file, so that only one process replaces it. Returns
 * undefined if the file cannot be opened, as when it is another user's. Throws PartitionLockedError
 * if another writer was faster.
 */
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

/**
 * Renames a dead writer's lock, and writes this process's lock. Returns undefined if another writer
 * was faster.
 * @param deadText the contents of the lock that was found to be dead
 */
function takeOver(
  fs: FileSystem,
  path: string,
  owner: LockOwner,
  deadText: Buffer,
): WrittenLock | undefined {
  const renamed = `${path}.${uniqueNumber()}.tmp`
  fs.rename(path, renamed)
  if (readLock(fs, renamed).equals(deadText)) return writeLock(fs, path, owner)
  // Another process has taken over the dead lock meanwhile, so the renamed file is that process's
  // live lock, and is put back. It must stay the same inode, because a copy would have no OS lock
  // and look dead.
  if (!tryLink(fs, renamed, path) && !fs.exists(path)) fs.rename(renamed, path)
  fs.remove(renamed)
  return undefined
}

/**
 * Writes the lock under the name `staged` and then links it, so that no process ever sees half a
 * lock. Returns undefined if a lock exists already.
 */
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
    // The staged name is removed later, together with all other leftovers.
    if (tryLink(fs, staged, path)) return { text, fd, needsHolding: canHold && fd === undefined }
    if (fd !== undefined) closeSync(fd)
    fd = undefined
    const written = writeInPlace(fs, path, lockText(owner))
    return written && { ...written, needsHolding: canHold }
  } catch (error) {
    if (fd !== undefined) closeSync(fd)
    fs.remove(staged)
    // ENOENT means that the owner of the lock has just removed the staged file as a leftover.
    if (osErrorCode(error) === 'EEXIST' || osErrorCode(error) === 'ENOENT') return undefined
    throw error
  }
}

/** Makes a hard link. Returns false if the file system has no hard links. */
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
 * Creates the lock directly under its final name, for a file system without hard links. The file is
 * empty for a moment, so another writer may take it for a dead writer's and replace it. The result
 * is undefined in that case.
 */
function writeInPlace(fs: FileSystem, path: string, text: Buffer): WrittenLock | undefined {
  writeNew(fs.open(path, 'create-new'), text)
  return lockAt(fs, path)?.equals(text) === true ? { text, fd: undefined } : undefined
}

/** Writes and syncs the text, and closes the file. */
function writeNew(file: OpenFile, text: Buffer): void {
  try {
    file.write(text, 0)
    file.sync()
  } finally {
    file.close()
  }
}

/**
 * Returns the bytes of a lock file, or undefined if there is none or its owner has just removed it.
 */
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

/**
 * Returns the kafkats process that a lock file names. Returns undefined if the file is missing or
 * names no owner, as Kafka's lock does.
 */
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
