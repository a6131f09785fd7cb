/**
 * A `.lock` that kafkats has written names its writer in JSON, and the writer keeps the file open
 * and locked (storage/locks/partition-lock.ts). This file parses that owner, and decides whether it
 * is still alive.
 */
import { type BigIntStats, fstatSync, readlinkSync, statSync } from 'node:fs'
import { hostname } from 'node:os'
import { readProc } from '../../base/platform/system.ts'
import { osErrorCode } from '../files/io-errors.ts'
import { isOnLocalDisk, isPosixLocked, unlessSystemError } from './posix-lock.ts'

/** The process that a lock file names. */
export interface LockOwner {
  readonly pid: number
  readonly host: string
  /**
   * The time at which the process began, in the kernel's own unit, or empty if it is unknown. It
   * distinguishes the process from a later one with the same pid.
   */
  readonly startTime: string
  /**
   * Set if the file is on a local disk, and the process took an OS lock on it before the file got
   * its final name. A free OS lock then proves that the writer is dead.
   */
  readonly hasOsLock?: true
  /**
   * The namespace in which `pid` is valid, on Linux. Two containers may have the same host name.
   * @internal
   */
  readonly pidNamespace?: string
  /**
   * The open lock file of a writer without {@link hasOsLock}.
   * @internal
   */
  readonly file?: OpenLockFile
  /**
   * Set if the process holds a log directory as a mirror. It only changes the message of a refusal.
   * @internal
   */
  readonly isMirror?: true
  /**
   * False if the process holds a log directory for a command or for `openLog`, which lock each
   * partition too. It is absent for a broker.
   * @internal
   */
  readonly isBroker?: false
}

interface FileId {
  readonly device: string
  readonly inode: string
}

/** The lock file as its writer keeps it open. */
interface OpenLockFile extends FileId {
  readonly fd: number
  /**
   * Whether the writer has an OS lock on the file, which another machine or another mount of the
   * file system may not show.
   */
  readonly isLocked: boolean
}

type Unchecked<Shape> = Partial<Record<keyof Shape, unknown>>

/**
 * Parses the owner in the bytes of a lock file. Returns undefined if there is none, as after its
 * writer has abandoned the log and emptied the file.
 */
export function ownerIn(bytes: Buffer): LockOwner | undefined {
  try {
    const value: unknown = JSON.parse(bytes.toString('utf8'))
    if (typeof value !== 'object' || value === null) return undefined
    const { pid, host, startTime, hasOsLock, pidNamespace, file, isMirror, isBroker } =
      value as Unchecked<LockOwner>
    if (typeof pid !== 'number' || typeof host !== 'string' || typeof startTime !== 'string') {
      return undefined
    }
    return {
      pid,
      host,
      startTime,
      ...(hasOsLock === true && { hasOsLock }),
      ...(typeof pidNamespace === 'string' && { pidNamespace }),
      ...(isOpenLockFile(file) && { file }),
      ...(isMirror === true && { isMirror }),
      ...(isBroker === false && { isBroker }),
    }
  } catch (error) {
    if (error instanceof SyntaxError) return undefined
    throw error
  }
}

function isOpenLockFile(value: unknown): value is OpenLockFile {
  const { device, inode, fd, isLocked } = (value ?? {}) as Unchecked<OpenLockFile>
  const isDescriptor = typeof fd === 'number' && fd >= 0 && fd === (fd | 0)
  return (
    isDescriptor &&
    typeof device === 'string' &&
    typeof inode === 'string' &&
    typeof isLocked === 'boolean'
  )
}

/**
 * The cached facts about this process that never change. A repair takes thousands of locks, and
 * each would otherwise read them from `/proc`.
 */
let ownStart: Pick<LockOwner, 'startTime' | 'pidNamespace'> | undefined

/** Returns this process as the owner of a lock. */
export function thisProcess(): LockOwner {
  const start = ownStart ?? readOwnStart()
  // Incomplete facts are not cached, because a read that has failed may succeed later.
  if (start.startTime !== '' && start.pidNamespace !== undefined) ownStart = start
  return { pid: process.pid, host: hostname(), ...start }
}

function readOwnStart(): Pick<LockOwner, 'startTime' | 'pidNamespace'> {
  const pidNamespace = ownPidNamespace()
  return {
    startTime: statOf(process.pid)?.startTime ?? '',
    ...(pidNamespace !== undefined && { pidNamespace }),
  }
}

function ownPidNamespace(): string | undefined {
  try {
    return readlinkSync('/proc/self/ns/pid')
  } catch {
    return undefined
  }
}

/**
 * Whether the pid of an owner is from another pid namespace of this host. An owner without a
 * namespace counts as from this one.
 */
export function isInOtherContainer(owner: LockOwner): boolean {
  const { host, pidNamespace } = owner
  return host === hostname() && pidNamespace !== undefined && pidNamespace !== ownPidNamespace()
}

/** Whether `owner` names `own`, a process of this container. */
export function isSameProcess(owner: LockOwner, own: LockOwner = thisProcess()): boolean {
  const { pid, host, startTime } = owner
  return (
    pid === own.pid &&
    host === own.host &&
    startTime === own.startTime &&
    !isInOtherContainer(owner)
  )
}

/**
 * Whether the writer that the lock at `path` names still has it. A running process does not prove
 * that: the writer may have been one of its threads, or the directory may be a copy.
 */
export function isOwnerAlive(owner: LockOwner, path: string): boolean | 'unknown' {
  const { hasOsLock = false, file } = owner
  const isLocked = hasOsLock || file?.isLocked === true ? isPosixLocked(path) : undefined
  if (isLocked === true) return true
  // On a local disk, a free OS lock proves that the writer is dead. `isLocked` is undefined if the
  // writer took no OS lock, or it cannot be tested.
  if (isLocked === false && hasOsLock && isOnLocalDisk(path)) return false
  // The pid means nothing in this container, so only the OS lock can tell.
  if (isInOtherContainer(owner)) return isLocked ?? 'unknown'
  const isRunning = isProcessRunning(owner)
  if (isRunning !== true || file === undefined) return isRunning
  const found = unlessSystemError(() => idOf(statSync(path, { bigint: true })))
  // Another mount of the same directory may have inodes and locks of its own, so the running owner
  // counts as alive.
  if (found?.device !== file.device) return true
  // The process runs, but it has the lock only if this is the very file that it has opened, and has
  // not closed.
  return isLocked ?? (found.inode === file.inode && !isClosedHere(owner, file))
}

/** Whether the owner is this process, and has closed the file. Node closes the files of a worker thread that ends. */
function isClosedHere(owner: LockOwner, { fd, device, inode }: OpenLockFile): boolean {
  // Without /proc, a process of another container may look like this one.
  if (!isSameProcess(owner) || (process.platform === 'linux' && owner.startTime === ''))
    return false
  try {
    const open = openFileId(fd)
    return open.device !== device || open.inode !== inode
  } catch (error) {
    return osErrorCode(error) === 'EBADF'
  }
}

/** Identifies the file that a descriptor is open on. */
export function openFileId(fd: number): FileId {
  return idOf(fstatSync(fd, { bigint: true }))
}

function idOf({ dev, ino }: BigIntStats): FileId {
  return { device: String(dev), inode: String(ino) }
}

/**
 * Whether the process that a lock names is running. It is `unknown` for a process of another host
 * or container.
 */
export function isProcessRunning(owner: LockOwner): boolean | 'unknown' {
  if (owner.host !== hostname() || isInOtherContainer(owner)) return 'unknown'
  try {
    process.kill(owner.pid, 0)
  } catch (error) {
    if (osErrorCode(error) !== 'EPERM') return false
  }
  const stat = statOf(owner.pid)
  // A zombie is dead but still answers to signals, in some containers for ever.
  if (stat?.state === 'Z') return false
  return stat === undefined || owner.startTime === '' || stat.startTime === owner.startTime
}

/**
 * Returns fields 3 and 22 of `/proc/PID/stat`, or undefined if there is no `/proc`. They are
 * counted from the end of the command's name, which may hold spaces.
 */
function statOf(
  pid: number,
): { readonly state: string | undefined; readonly startTime: string | undefined } | undefined {
  const stat = readProc(`${pid}/stat`)
  const fields = stat?.slice(stat.lastIndexOf(')') + 2).split(' ')
  return fields && { state: fields[0], startTime: fields[19] }
}
