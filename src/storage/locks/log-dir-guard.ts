/**
 * Keeps kafkats from writing in a log directory while a broker or another writer uses it, and tells
 * readers whether a log has a live writer. The evidence is the directory's `.lock`: a running Kafka
 * holds an OS lock on that file, and kafkats also writes its process into it
 * (storage/locks/lock-owner.ts).
 */
import { closeSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { closeAfter } from '../../base/close-after.ts'
import { PartitionLockedError } from '../../base/errors.ts'
import { BrokerMayRunError } from '../../base/lock-errors.ts'
import { readProc } from '../../base/platform/system.ts'
import { dryRunOf } from './dry-run-locks.ts'
import { CLEAN_SHUTDOWN_NAME, LOG_DIR_LOCK_NAME } from './log-dir-state.ts'
import type { FileSystem, OpenFile } from '../files/file-system.ts'
import { isInUse, openLocked } from './exclusive-open.ts'
import { isOwnerAlive, isProcessRunning, isSameProcess } from './lock-owner.ts'
import { type LockedFile, readLockOwner } from './partition-lock.ts'
import { isPosixLocked, tryPosixLock } from './posix-lock.ts'
import { retryIfRemoved } from './retry-if-removed.ts'
import { PARTITION_LOCK_NAME } from '../files/names.ts'

/** The system calls with which OS locks are examined and taken. Tests substitute their own. */
export interface LockProbe {
  /** See {@link isPosixLocked}. */
  readonly isLocked?: (path: string) => boolean | undefined
  /** Returns the text of `/proc/locks`, or undefined if the system has none. */
  readonly locks: () => string | undefined
  /** Returns the inode of a file. */
  readonly inode: (path: string) => bigint
  /** Takes an OS lock on an open file, see {@link tryPosixLock}. */
  readonly lock: (fd: number) => 'acquired' | 'held' | 'unavailable'
}

const SYSTEM: LockProbe = {
  isLocked: isPosixLocked,
  locks: () => readProc('locks'),
  inode: (path) => statSync(path, { bigint: true }).ino,
  lock: tryPosixLock,
}

/**
 * The state of the `.lock` in a log directory:
 *
 *   free      no broker writes there
 *   held      a process holds an OS lock on it: a broker runs
 *   unknown   the file is there, and either this system does not list its locks, or no clean marker
 *             shows that the broker stopped
 */
export type LogDirLockState = 'free' | 'held' | 'unknown'

/** Examines a log directory's `.lock`, and changes nothing. */
export function logDirLockState(
  fs: FileSystem,
  logDir: string,
  probe: LockProbe = SYSTEM,
): LogDirLockState {
  const path = join(logDir, LOG_DIR_LOCK_NAME)
  // A running broker always has the file. A file that names a live kafkats without an OS lock also
  // counts as free here, because it is checked when the lock is taken.
  if (!fs.exists(path)) return 'free'
  const isLocked = isLockedBy(probe, path)
  if (isLocked === true) return 'held'
  if (namesLivingWriter(fs, path)) return 'free'
  return isLocked === false && fs.exists(join(logDir, CLEAN_SHUTDOWN_NAME)) ? 'free' : 'unknown'
}

/**
 * Whether a crash has left a `.lock` that the system shows as free. A repair then needs
 * `brokerIsStopped`.
 */
export function hasStaleLock(fs: FileSystem, logDir: string, probe: LockProbe = SYSTEM): boolean {
  const path = join(logDir, LOG_DIR_LOCK_NAME)
  return logDirLockState(fs, logDir, probe) === 'unknown' && isLockedBy(probe, path) === false
}

/** Whether the system cannot tell a running broker from one that has left its `.lock`. */
export function mayBrokerRun(fs: FileSystem, logDir: string): boolean {
  return logDirLockState(fs, logDir) === 'unknown' && !hasStaleLock(fs, logDir)
}

/**
 * Throws PartitionLockedError if a broker writes in a log directory, or might. A dry run only tells
 * the user so.
 *
 * After a crash, a writer such as `append` continues if it can take the OS lock. A repair is
 * stricter, and needs `brokerIsStopped`: it removes data, and a free lock proves too little,
 * because somebody may have deleted the `.lock` that a running broker holds. No option tells the
 * two apart. A repair first runs on an in-memory file system, where the OS lock cannot be taken.
 *
 * @param options.brokerIsStopped the user asserts that no broker runs. Only a held OS lock
 * overrules that.
 */
export function ensureNoBroker(
  fs: FileSystem,
  logDir: string,
  options: { readonly brokerIsStopped?: boolean; readonly probe?: LockProbe } = {},
): void {
  const dryRun = dryRunOf(fs)
  if (dryRun === undefined) retryIfRemoved(() => refuseBroker(fs, logDir, options))
  else dryRun.noteLock(logDir, options.brokerIsStopped === true)
}

function refuseBroker(
  fs: FileSystem,
  logDir: string,
  options: NonNullable<Parameters<typeof ensureNoBroker>[2]>,
): void {
  const file = join(logDir, LOG_DIR_LOCK_NAME)
  switch (logDirLockState(fs, logDir, options.probe)) {
    case 'free':
      return
    case 'held':
      throw heldError(fs, logDir)
    case 'unknown':
      // The file alone decides nothing, so the OS lock is tried. If that is not possible, and
      // nothing else shows that no broker runs, one of the errors after this switch is thrown.
      switch (tryLock(fs, file, options.probe ?? SYSTEM)) {
        case 'acquired':
          return
        case 'held':
          throw heldError(fs, logDir)
        case 'unavailable': {
          const isUsed = isInUse(file)
          if (isUsed === true) throw heldError(fs, logDir)
          // Kafka locks the file of a dead kafkats without changing it, so the owner in the file is
          // not enough: the file must be unused too. An empty file stays unknown, because on macOS
          // and Windows Kafka often runs in a virtual machine, whose locks may not show.
          if (isUsed === false && readLockOwner(fs, file) !== undefined) return
          if (options.brokerIsStopped === true) return
        }
      }
      if (hasStaleLock(fs, logDir, options.probe)) {
        throw new BrokerMayRunError(
          `the broker of ${logDir} was not shut down cleanly, and no process holds its ${LOG_DIR_LOCK_NAME}`,
          { file, hint: 'make sure that it is stopped and stays so, and give --broker-is-stopped' },
        )
      }
      throw new BrokerMayRunError(
        `${file} exists and this system does not show who holds it, so a broker may be running on ${logDir}`,
        { file, hint: 'stop the broker; if it has crashed, give --broker-is-stopped' },
      )
  }
}

/**
 * Makes the error for a log directory that is in use, and names the holder as well as the lock file
 * allows.
 */
function heldError(fs: FileSystem, logDir: string): PartitionLockedError {
  const file = join(logDir, LOG_DIR_LOCK_NAME)
  const owner = readLockOwner(fs, file)
  // The named owner must be alive, because Kafka locks the file of a killed kafkats without
  // changing it.
  if (owner?.isMirror === true && isOwnerAlive(owner, file) !== false) {
    return new PartitionLockedError(
      `a mirror is running on ${logDir}: process ${owner.pid} of ${owner.host} holds ${file}`,
      { file, hint: 'wait until that mirror has ended, or stop it' },
    )
  }
  if (owner?.isBroker === false && isSameProcess(owner)) {
    return new PartitionLockedError(
      `this process already has a log of ${logDir} open for writing, which holds ${file}`,
      {
        file,
        hint: 'close its open logs first; only the logs that one thread opens with openLog share that lock',
      },
    )
  }
  const isRunning = owner?.isBroker === false && isProcessRunning(owner)
  // The file names a command or `openLog`. If it is unknown whether that process runs, a broker may
  // hold the lock instead.
  if (owner !== undefined && isRunning !== false) {
    const writer =
      isRunning === true
        ? `process ${owner.pid}`
        : `a broker or by process ${owner.pid} of ${owner.host}`
    return new PartitionLockedError(`${logDir} is being written by ${writer}: it holds ${file}`, {
      file,
      hint: 'wait until it is done, or stop it',
    })
  }
  return new PartitionLockedError(`a broker is running on ${logDir}: it holds ${file}`, {
    file,
    hint: 'stop the broker first, or work on a copy of the partition',
  })
}

/**
 * Tries to take a broker's OS lock, and releases it again. Success shows that no broker runs. On an
 * in-memory file system the lock is `unavailable`.
 */
function tryLock(
  fs: FileSystem,
  path: string,
  probe: LockProbe,
): 'acquired' | 'held' | 'unavailable' {
  return closeAfter(fs.open(path, 'read-write'), (file) =>
    file.fd < 0 ? 'unavailable' : probe.lock(file.fd),
  )
}

/**
 * Takes the OS lock on a log directory's existing `.lock`, so that no broker starts until the
 * returned file is closed. If the system has no such lock, the file alone has to do.
 * @throws PartitionLockedError if a broker was faster
 */
export function holdLogDirLock(
  fs: FileSystem,
  logDir: string,
  probe: LockProbe = SYSTEM,
): LockedFile {
  const path = join(logDir, LOG_DIR_LOCK_NAME)
  const file = fs.open(path, 'read-write')
  const state = probe.lock(file.fd)
  // Without fcntl(2), macOS can still lock the file by opening it a second time. `lock` is then the
  // number of that descriptor.
  const lock = state === 'unavailable' && file.fd >= 0 ? openLocked(path) : state
  if (lock === 'acquired' || lock === 'unavailable') return file
  const { inode } = file
  file.close()
  if (lock !== 'held') return heldBy(lock, inode)
  throw new PartitionLockedError(`a broker has just started on ${logDir}`, {
    file: path,
    hint: 'stop the broker first, or work on a copy of the partition',
  })
}

function heldBy(fd: number, inode: LockedFile['inode']): LockedFile {
  let isOpen = true
  const close = (): void => {
    if (isOpen) closeSync(fd)
    isOpen = false
  }
  return { inode, close }
}

/**
 * Takes only the OS lock, on a `.lock` that is created empty if it is missing. It is for a full
 * disk, which has no space for the text that names the writer.
 * @returns undefined if the system has no such lock, or another process holds it
 */
export function holdEmptyLogDirLock(
  fs: FileSystem,
  logDir: string,
  probe: LockProbe = SYSTEM,
): OpenFile | undefined {
  const file = fs.open(join(logDir, LOG_DIR_LOCK_NAME), 'create')
  if (probe.lock(file.fd) === 'acquired') return file
  file.close()
  return undefined
}

/**
 * Whether a process is known to write to a partition directory: a running kafkats, or the broker of
 * its log directory. Where the system does not show locks, a running broker looks like the copy of
 * a crashed one, and both count as no writer.
 * @param logDir the partition's log directory, or undefined to check only the partition's own lock
 */
export function hasLiveWriter(
  fs: FileSystem,
  dir: string,
  logDir: string | undefined,
  probe: LockProbe = SYSTEM,
): boolean {
  const dryRun = dryRunOf(fs)
  if (dryRun !== undefined) return dryRun.hasWriter(dir)
  const locks = [join(dir, PARTITION_LOCK_NAME)]
  if (logDir !== undefined) locks.push(join(logDir, LOG_DIR_LOCK_NAME))
  const namesLiving = locks.some((path) => namesLivingWriter(fs, path))
  if (namesLiving || logDir === undefined) return namesLiving
  return logDirLockState(fs, logDir, probe) === 'held'
}

/**
 * Works as {@link hasLiveWriter} for a caller that asks whether a writer explains why a log is
 * short. A command or `openLog` locks each partition that it writes to, so its lock on the log
 * directory does not count for the other partitions.
 */
export function isLogInUse(fs: FileSystem, dir: string, logDir: string | undefined): boolean {
  const owner =
    logDir === undefined ? undefined : readLockOwner(fs, join(logDir, LOG_DIR_LOCK_NAME))
  // The named owner must be running, because Kafka locks the file of a killed kafkats without
  // changing it.
  const locksPartitions = owner?.isBroker === false && isProcessRunning(owner) === true
  return hasLiveWriter(fs, dir, locksPartitions ? undefined : logDir)
}

function isLockedBy(probe: LockProbe, path: string): boolean | undefined {
  return probe.isLocked?.(path) ?? isInProcLocks(probe, path)
}

/**
 * Whether `/proc/locks` lists a lock on a file, or undefined if the system has no such list. The
 * third field from the end of a line is `major:minor:inode`. Only the inode is compared, because
 * the device numbers differ on some file systems.
 */
function isInProcLocks(probe: LockProbe, path: string): boolean | undefined {
  const locks = probe.locks()
  if (locks === undefined) return undefined
  const inode = probe.inode(path)
  return locks.split('\n').some((line) => {
    const device = /\s[0-9a-f]+:[0-9a-f]+:(\d+)\s/i.exec(line)
    return device?.[1] !== undefined && BigInt(device[1]) === inode
  })
}

/** Whether a lock file names a kafkats that runs, or may run on another machine. */
function namesLivingWriter(fs: FileSystem, path: string): boolean {
  const owner = readLockOwner(fs, path)
  return owner !== undefined && isOwnerAlive(owner, path) !== false
}
