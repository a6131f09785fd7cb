import { closeSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { closeAfter } from '../../base/close-after.ts'
import { PartitionLockedError } from '../../base/errors.ts'
import { BrokerMayRunError } from '../../base/lock-errors.ts'
import { readProc } from '../../base/platform/system.ts'
import { dryRunOf } from './dry-run-locks.ts'
import { CLEAN_SHUTDOWN_NAME, ROOT_LOCK_NAME } from './data-root.ts'
import type { FileSystem, OpenFile } from '../files/file-system.ts'
import { isInUse, openLocked } from './exclusive-open.ts'
import { isOwnerAlive, isProcessRunning, isSameProcess } from './lock-owner.ts'
import { type HeldFile, readLockOwner } from './partition-lock.ts'
import { isPosixLocked, tryPosixLock } from './posix-lock.ts'
import { againIfRemoved } from './racing.ts'
import { PARTITION_LOCK_NAME } from '../files/names.ts'

/** How the guard learns of OS locks; tests put their own in its place. */
export interface LockProbe {
  /** See {@link isPosixLocked}. */
  readonly isLocked?: (path: string) => boolean | undefined
  /** The text of `/proc/locks`; undefined if the system has none. */
  readonly locks: () => string | undefined
  /** The inode of a file. */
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
 * What `.lock` in a log directory shows:
 *
 *   free      nothing writes there
 *   held      a process holds an OS lock on it: a broker runs
 *   unknown   the file is there, and either this system does not list its locks, or no clean marker
 *             shows that the broker stopped
 */
export type RootLockState = 'free' | 'held' | 'unknown'

/** Examines a log directory's `.lock`; changes nothing. */
export function rootLockState(
  fs: FileSystem,
  root: string,
  probe: LockProbe = SYSTEM,
): RootLockState {
  const path = join(root, ROOT_LOCK_NAME)
  // A running broker always has the file; one of ours names its writer and is examined when it is taken.
  if (!fs.exists(path)) return 'free'
  const isLocked = isLockedBy(probe, path)
  if (isLocked === true) return 'held'
  if (namesLivingWriter(fs, path)) return 'free'
  return isLocked === false && fs.exists(join(root, CLEAN_SHUTDOWN_NAME)) ? 'free' : 'unknown'
}

/**
 * Whether a crash has left a `.lock` that the system shows as free. A repair then needs
 * `brokerIsStopped`.
 */
export function hasStaleLock(fs: FileSystem, root: string, probe: LockProbe = SYSTEM): boolean {
  const path = join(root, ROOT_LOCK_NAME)
  return rootLockState(fs, root, probe) === 'unknown' && isLockedBy(probe, path) === false
}

/** Whether the system cannot tell a running broker from one that has left its `.lock`. */
export function mayBrokerRun(fs: FileSystem, root: string): boolean {
  return rootLockState(fs, root) === 'unknown' && !hasStaleLock(fs, root)
}

/**
 * Throws PartitionLockedError if a broker writes in a log directory, or might. A dry run only notes that.
 *
 * After a crash, a writer such as `append` goes on if it can take the system's lock. A repair is
 * stricter, and needs `brokerIsStopped`: it removes data, and a free lock proves too little,
 * because somebody may have deleted the `.lock` that a running broker holds. A repair is known by
 * its plan, which comes first and runs on a file system in memory.
 *
 * @param options.brokerIsStopped the user has seen to it: only an OS lock is believed more
 */
export function ensureNoBroker(
  fs: FileSystem,
  root: string,
  options: { readonly brokerIsStopped?: boolean; readonly probe?: LockProbe } = {},
): void {
  const dryRun = dryRunOf(fs)
  if (dryRun === undefined) againIfRemoved(() => refuseBroker(fs, root, options))
  else dryRun.noteLock(root, options.brokerIsStopped === true)
}

function refuseBroker(
  fs: FileSystem,
  root: string,
  options: NonNullable<Parameters<typeof ensureNoBroker>[2]>,
): void {
  const file = join(root, ROOT_LOCK_NAME)
  switch (rootLockState(fs, root, options.probe)) {
    case 'free':
      return
    case 'held':
      throw heldError(fs, root)
    case 'unknown':
      switch (tryLock(fs, file, options.probe ?? SYSTEM)) {
        case 'acquired':
          return
        case 'held':
          throw heldError(fs, root)
        case 'unavailable': {
          const isUsed = isInUse(file)
          if (isUsed === true) throw heldError(fs, root)
          // Kafka locks a dead kafkats's file without changing it, so the name in it is not enough. An empty file stays
          // unknown, because Kafka often runs in a virtual machine here, whose locks may not show.
          if (isUsed === false && readLockOwner(fs, file) !== undefined) return
          if (options.brokerIsStopped === true) return
        }
      }
      if (hasStaleLock(fs, root, options.probe)) {
        throw new BrokerMayRunError(
          `the broker of ${root} was not shut down cleanly, and no process holds its ${ROOT_LOCK_NAME}`,
          { file, hint: 'make sure that it is stopped and stays so, and give --broker-is-stopped' },
        )
      }
      throw new BrokerMayRunError(
        `${file} exists and this system does not show who holds it, so a broker may be running on ${root}`,
        { file, hint: 'stop the broker; if it has crashed, give --broker-is-stopped' },
      )
  }
}

function heldError(fs: FileSystem, root: string): PartitionLockedError {
  const file = join(root, ROOT_LOCK_NAME)
  const owner = readLockOwner(fs, file)
  // Kafka locks the file of a kafkats that was killed without changing it.
  if (owner?.isMirror === true && isOwnerAlive(owner, file) !== false) {
    return new PartitionLockedError(
      `a mirror is running on ${root}: process ${owner.pid} of ${owner.host} holds ${file}`,
      { file, hint: 'wait until that mirror has ended, or stop it' },
    )
  }
  if (owner?.isBroker === false && isSameProcess(owner)) {
    return new PartitionLockedError(
      `this process already has a log of ${root} open for writing, which holds ${file}`,
      {
        file,
        hint: 'close its open logs first; only the logs that one thread opens with openLog share that lock',
      },
    )
  }
  const isRunning = owner?.isBroker === false && isProcessRunning(owner)
  if (owner !== undefined && isRunning !== false) {
    const writer =
      isRunning === true
        ? `process ${owner.pid}`
        : `a broker or by process ${owner.pid} of ${owner.host}`
    return new PartitionLockedError(`${root} is being written by ${writer}: it holds ${file}`, {
      file,
      hint: 'wait until it is done, or stop it',
    })
  }
  return new PartitionLockedError(`a broker is running on ${root}: it holds ${file}`, {
    file,
    hint: 'stop the broker first, or work on a copy of the partition',
  })
}

/**
 * Tries to take the OS lock of a broker: success means that none runs. The lock is released again.
 * A plan in memory never takes it.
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
 * Takes the OS lock on a log directory's `.lock`, which exists, so that no broker starts before the file is closed.
 * Throws PartitionLockedError if a broker was faster; if the system has no such call, the file alone has to do.
 */
export function holdRootLock(fs: FileSystem, root: string, probe: LockProbe = SYSTEM): HeldFile {
  const path = join(root, ROOT_LOCK_NAME)
  const file = fs.open(path, 'read-write')
  const state = probe.lock(file.fd)
  const lock = state === 'unavailable' && file.fd >= 0 ? openLocked(path) : state
  if (lock === 'acquired' || lock === 'unavailable') return file
  const { inode } = file
  file.close()
  if (lock !== 'held') return heldBy(lock, inode)
  throw new PartitionLockedError(`a broker has just started on ${root}`, {
    file: path,
    hint: 'stop the broker first, or work on a copy of the partition',
  })
}

function heldBy(fd: number, inode: HeldFile['inode']): HeldFile {
  let isOpen = true
  const close = (): void => {
    if (isOpen) closeSync(fd)
    isOpen = false
  }
  return { inode, close }
}

/**
 * The OS lock alone, on a `.lock` that is created if it is missing: a full disk takes no text that names the writer.
 * @returns undefined if the system has no such lock, or another process holds it
 */
export function holdEmptyRootLock(
  fs: FileSystem,
  root: string,
  probe: LockProbe = SYSTEM,
): OpenFile | undefined {
  const file = fs.open(join(root, ROOT_LOCK_NAME), 'create')
  if (probe.lock(file.fd) === 'acquired') return file
  file.close()
  return undefined
}

/**
 * Whether a process is known to write to a partition directory: a running kafkats, or the broker of its log directory. Where the system
 * does not show locks, a running broker looks like the copy of a crashed one, and both count as no writer.
 */
export function hasLiveWriter(
  fs: FileSystem,
  dir: string,
  root: string | undefined,
  probe: LockProbe = SYSTEM,
): boolean {
  const dryRun = dryRunOf(fs)
  if (dryRun !== undefined) return dryRun.hasWriter(dir)
  const locks = [join(dir, PARTITION_LOCK_NAME)]
  if (root !== undefined) locks.push(join(root, ROOT_LOCK_NAME))
  const namesLiving = locks.some((path) => namesLivingWriter(fs, path))
  if (namesLiving || root === undefined) return namesLiving
  return rootLockState(fs, root, probe) === 'held'
}

/**
 * {@link hasLiveWriter} for a caller that asks whether a writer explains a short log. A command or a program locks each
 * partition that it writes to, so its lock of the log directory excuses none of the others.
 */
export function isLogInUse(fs: FileSystem, dir: string, root: string | undefined): boolean {
  const owner = root === undefined ? undefined : readLockOwner(fs, join(root, ROOT_LOCK_NAME))
  // Kafka locks the file of a kafkats that was killed without changing it.
  const locksPartitions = owner?.isBroker === false && isProcessRunning(owner) === true
  return hasLiveWriter(fs, dir, locksPartitions ? undefined : root)
}

function isLockedBy(probe: LockProbe, path: string): boolean | undefined {
  return probe.isLocked?.(path) ?? isListed(probe, path)
}

/** The last but two fields of a line of /proc/locks is `major:minor:inode`; device numbers differ on some file systems. */
function isListed(probe: LockProbe, path: string): boolean | undefined {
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
