/**
 * A partition's `.lock` names its writer, which keeps the file open and locked. This file reads
 * whom a lock names, and tells a dead writer from a live one.
 */
import { type BigIntStats, fstatSync, readlinkSync, statSync } from 'node:fs'
import { hostname } from 'node:os'
import { readProc } from '../../base/platform/system.ts'
import { osErrorCode } from '../files/io-errors.ts'
import { isOnLocalDisk, isPosixLocked, unlessRefused } from './posix-lock.ts'

/** A process as a lock names it. */
export interface LockOwner {
  readonly pid: number
  readonly host: string
  /** When the process began, in the kernel's own unit; distinguishes it from a later process with the same number. */
  readonly startTime: string
  /** The file is on a local disk, and the process has held an OS lock on it since before it got its name. */
  readonly hasOsLock?: true
  /**
   * Where `pid` is valid, on Linux. Two containers may have one host name.
   * @internal
   */
  readonly pidNamespace?: string
  /**
   * What a writer without {@link hasOsLock} holds instead.
   * @internal
   */
  readonly file?: OpenLockFile
  /**
   * It holds a log directory as a mirror, which a refusal tells.
   * @internal
   */
  readonly isMirror?: true
  /**
   * It holds a log directory for a command or for `openLog`, which a refusal tells.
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
  /** The writer has an OS lock on it, which another machine or another mount may not show. */
  readonly isLocked: boolean
}

type Unchecked<Shape> = Partial<Record<keyof Shape, unknown>>

/** Undefined for a lock without an owner: its writer gave up. */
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

/** What never changes in a process. A repair takes thousands of locks, and each would read it from `/proc`. */
let ownStart: Pick<LockOwner, 'startTime' | 'pidNamespace'> | undefined

/** This process as a lock names it. */
export function thisProcess(): LockOwner {
  const start = ownStart ?? readOwnStart()
  // A read that has failed may succeed later.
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

/** Whether the process id of an owner is from another pid namespace. A lock without one counts as from this one. */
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
  if (isLocked === false && hasOsLock && isOnLocalDisk(path)) return false
  if (isInOtherContainer(owner)) return isLocked ?? 'unknown'
  const isRunning = isProcessRunning(owner)
  if (isRunning !== true || file === undefined) return isRunning
  const found = unlessRefused(() => idOf(statSync(path, { bigint: true })))
  // Another mount of the same directory may have inodes and locks of its own.
  if (found?.device !== file.device) return true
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

/** Whether the process that a lock names runs; `unknown` for one of another host or container. */
export function isProcessRunning(owner: LockOwner): boolean | 'unknown' {
  if (owner.host !== hostname() || isInOtherContainer(owner)) return 'unknown'
  try {
    process.kill(owner.pid, 0)
  } catch (error) {
    if (osErrorCode(error) !== 'EPERM') return false
  }
  const stat = statOf(owner.pid)
  // A dead process that its parent has not asked after still answers to signals, in some containers for ever.
  if (stat?.state === 'Z') return false
  return stat === undefined || owner.startTime === '' || stat.startTime === owner.startTime
}

/** Fields 3 and 22 of /proc/PID/stat, after the command's name, which may hold blanks; undefined if there is no /proc. */
function statOf(
  pid: number,
): { readonly state: string | undefined; readonly startTime: string | undefined } | undefined {
  const stat = readProc(`${pid}/stat`)
  const fields = stat?.slice(stat.lastIndexOf(')') + 2).split(' ')
  return fields && { state: fields[0], startTime: fields[19] }
}
