import { closeSync } from 'node:fs'
import { hostname } from 'node:os'
import { basename, join } from 'node:path'
import { PartitionLockedError } from '../../base/errors.ts'
import { WriterMayRunError } from '../../base/lock-errors.ts'
import { throwIfMachineFailure } from '../../base/machine-failure.ts'
import { lacksHardLinks, readProc } from '../../base/platform/system.ts'
import { osErrorCode } from '../files/io-errors.ts'
import type { FileSystem, OpenFile } from '../files/file-system.ts'
import { isOnLocalDisk, isPosixLocked, lockOnLocalDisk, tryPosixLock } from './posix-lock.ts'

/** The file in a partition directory that names its writer. A broker does not read it. */
export const PARTITION_LOCK_NAME = '.lock'
const MAX_LOCK_BYTES = 4096
/** A dead lock that was put aside; if it remains, it shows, as the lock itself does, that the log was not closed. */
const ASIDE_NAME = /^\.lock\.\d+\.tmp$/
/** A lock that was being written when its writer died. */
const NEW_NAME = /^\.lock\.\d+\.new$/

/** Locks that this process has given up, and that still name it, because the disk did not let it empty them, or their directory was away. */
const stuckPaths = new Set<string>()

/** A process as a lock names it. */
export interface LockOwner {
  readonly pid: number
  readonly host: string
  /** When the process began, in the kernel's own unit; distinguishes it from a later process with the same number. */
  readonly startTime: string
  /** It has held an OS lock on the file since before the file got its name. */
  readonly hasOsLock?: true
  /**
   * It holds a log directory as a mirror, which a refusal tells.
   * @internal
   */
  readonly isMirror?: true
}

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
  readonly #text: Buffer
  readonly #replaced: HeldFile | undefined
  #fd: number | undefined
  /** A dead writer's lock was found. */
  readonly tookOver: boolean

  private constructor(
    fs: FileSystem,
    path: string,
    { text, fd, replaced }: WrittenLock,
    tookOver: boolean,
  ) {
    this.#fs = fs
    this.#path = path
    this.#text = text
    this.#fd = fd
    this.#replaced = replaced
    this.tookOver = tookOver
  }

  /** Throws PartitionLockedError if another writer has the directory. */
  static acquire(fs: FileSystem, dir: string, options: AcquireOptions = {}): PartitionLock {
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
    stuckPaths.delete(path)
    try {
      const names = known === undefined ? lockLeftoversIn(fs, dir) : [...known, basename(staged)]
      const aside = names.filter((name) => ASIDE_NAME.test(name))
      fs.syncDirectory(dir) // nothing may be changed before the lock is sure to outlive a power loss
      for (const name of [...aside, ...names.filter((name) => NEW_NAME.test(name))]) {
        fs.remove(join(dir, name))
      }
      return new PartitionLock(fs, path, written, aside.length > 0)
    } catch (error) {
      new PartitionLock(fs, path, written, true).abandon()
      throw error
    }
  }

  /** Whether it holds an OS lock on its file, which also keeps a broker out. */
  get hasOsLock(): boolean {
    return this.#fd !== undefined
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
    closeSync(this.#fd)
    this.#fd = undefined
    this.#replaced?.close()
  }

  #empty(): void {
    if (!this.#isOurs()) {
      // Its directory may have been moved, and come back with it.
      stuckPaths.add(this.#path)
      return
    }
    const file = this.#fs.open(this.#path, 'read-write')
    try {
      file.truncate(0)
    } finally {
      file.close()
    }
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
    throw new WriterMayRunError(`${dir} is locked by process ${holder.pid} on ${holder.host}`, {
      file: path,
      hint: `when that process no longer runs, remove ${path}`,
    })
  }
  const message = `${dir} is being written by process ${holder.pid}`
  const hint = 'wait until it is done, or stop it'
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
  if (!tryLink(fs, aside, path)) fs.copy(aside, path)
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
  const isThisProcess = isSameProcess(owner, thisProcess())
  const file = fs.open(staged, 'create-new')
  const fd = file.fd >= 0 && isThisProcess ? lockOnLocalDisk(staged) : undefined
  const text = lockText({ ...owner, ...(fd !== undefined && { hasOsLock: true }) })
  try {
    writeNew(file, text)
    // What was staged is removed with all such leftovers.
    if (tryLink(fs, staged, path)) return { text, fd }
    const written = writeInPlace(fs, path, lockText(owner))
    if (fd !== undefined) closeSync(fd)
    return written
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
    return fs.exists(path) ? ownerIn(readLock(fs, path)) : undefined
  } catch (error) {
    // Windows lets nobody read a file that Kafka has locked.
    if (osErrorCode(error) === 'EBUSY') return undefined
    throw error
  }
}

/** Undefined for a lock without an owner: its writer gave up. */
function ownerIn(bytes: Buffer): LockOwner | undefined {
  try {
    const value: unknown = JSON.parse(bytes.toString('utf8'))
    if (typeof value !== 'object' || value === null) return undefined
    const { pid, host, startTime, hasOsLock, isMirror } = value as Partial<
      Record<keyof LockOwner, unknown>
    >
    if (typeof pid !== 'number' || typeof host !== 'string' || typeof startTime !== 'string') {
      return undefined
    }
    return {
      pid,
      host,
      startTime,
      ...(hasOsLock === true && { hasOsLock }),
      ...(isMirror === true && { isMirror }),
    }
  } catch (error) {
    if (error instanceof SyntaxError) return undefined
    throw error
  }
}

function isSameProcess(a: LockOwner, b: LockOwner): boolean {
  return a.pid === b.pid && a.host === b.host && a.startTime === b.startTime
}

/** This process as a lock names it. */
export function thisProcess(): LockOwner {
  return { pid: process.pid, host: hostname(), startTime: statOf(process.pid)?.startTime ?? '' }
}

/** Whether the process that the lock at `path` names still runs; `unknown` for one of another host, unless its OS lock shows it. */
export function isOwnerAlive(owner: LockOwner, path: string): boolean | 'unknown' {
  const isLocked = owner.hasOsLock === true && isOnLocalDisk(path) ? isPosixLocked(path) : undefined
  if (isLocked === true) return true
  if (owner.host !== hostname()) return isLocked ?? 'unknown'
  try {
    process.kill(owner.pid, 0)
  } catch (error) {
    if (osErrorCode(error) !== 'EPERM') return false
  }
  const stat = statOf(owner.pid)
  // A dead process that its parent has not asked after still answers to signals, in some containers for ever.
  if (stat?.state === 'Z') return false
  // Without a start time, only the OS lock tells the owner from a later process with its number.
  if (stat === undefined || owner.startTime === '') return isLocked ?? true
  return stat.startTime === owner.startTime
}

/** Fields 3 and 22 of /proc/PID/stat, after the command's name, which may hold blanks; undefined if there is no /proc. */
function statOf(
  pid: number,
): { readonly state: string | undefined; readonly startTime: string | undefined } | undefined {
  const stat = readProc(`${pid}/stat`)
  const fields = stat?.slice(stat.lastIndexOf(')') + 2).split(' ')
  return fields && { state: fields[0], startTime: fields[19] }
}
