import { join } from 'node:path'
import { PartitionLockedError } from '../../base/errors.ts'
import {
  ensureNoBroker,
  holdEmptyLogDirLock,
  holdLogDirLock,
  type LockProbe,
} from './log-dir-guard.ts'
import { LOG_DIR_LOCK_NAME } from './log-dir-state.ts'
import type { FileSystem } from '../files/file-system.ts'
import { isOutOfSpace } from '../files/io-errors.ts'
import { type LockOwner, thisProcess } from './lock-owner.ts'
import { type LockedFile, PartitionLock } from './partition-lock.ts'

/** The fields that the lock file has for each kind of holder. */
const ROLES = {
  broker: {},
  mirror: { isMirror: true },
  writer: { isBroker: false },
} satisfies Record<string, Partial<LockOwner>>

type Role = keyof typeof ROLES

/**
 * The `.lock` of a log directory. Its contents keep other kafkats writers out, as for a
 * `PartitionLock`, and an OS lock on it keeps Kafka out.
 */
export class LogDirLock {
  /** Removes the lock file. */
  readonly #remove: () => void
  readonly #file: LockedFile | undefined
  /**
   * The error of a full disk that kept the file from naming its writer, so that only the OS lock is
   * held. It is undefined otherwise.
   */
  readonly spaceError: Error | undefined

  private constructor(remove: () => void, file: LockedFile | undefined, spaceError?: Error) {
    this.spaceError = spaceError
    this.#remove = remove
    this.#file = file
  }

  static acquire(
    fs: FileSystem,
    logDir: string,
    probe: LockProbe | undefined,
    leftovers?: readonly string[],
    role: Role = 'writer',
  ): LogDirLock {
    try {
      return LogDirLock.#acquire(fs, logDir, probe, leftovers, role)
    } catch (error) {
      const file = isOutOfSpace(error) ? holdEmptyLogDirLock(fs, logDir, probe) : undefined
      if (file === undefined) throw error
      const path = join(logDir, LOG_DIR_LOCK_NAME)
      const remove = (): void => {
        if (file.inode === undefined || fs.stat(path)?.inode === file.inode) fs.remove(path)
      }
      return new LogDirLock(remove, file, error as Error)
    }
  }

  static #acquire(
    fs: FileSystem,
    logDir: string,
    probe: LockProbe | undefined,
    leftovers: readonly string[] | undefined,
    role: Role,
  ): LogDirLock {
    // A dead writer's file is renamed during the takeover. The OS lock on it is taken first, so
    // that no broker gets it meanwhile.
    const hold = (): LockedFile => holdLogDirLock(fs, logDir, probe)
    const owner = { ...thisProcess(), ...ROLES[role] }
    const lock = PartitionLock.acquire(fs, logDir, { owner, holdDead: hold, leftovers })
    try {
      return new LogDirLock(() => lock.release(), lock.hasOsLock ? undefined : hold())
    } catch (error) {
      // If a broker was faster, it has locked this very file, which must therefore stay.
      if (!(error instanceof PartitionLockedError)) lock.release()
      throw error
    }
  }

  release(): void {
    try {
      this.#remove()
    } finally {
      this.#file?.close()
    }
  }
}

/**
 * Checks that no broker runs in a log directory, and then locks it.
 * @throws PartitionLockedError if a broker or another writer has the log directory
 */
export function lockLogDir(
  fs: FileSystem,
  logDir: string,
  options: {
    readonly lockProbe?: LockProbe | undefined
    /**
     * The result of `lockLeftoversIn` for the log directory, from a caller that locks it many
     * times.
     * @internal
     */
    readonly lockLeftovers?: readonly string[] | undefined
    /** @internal Whether the lock names a mirror as its holder, whatever `role` is. */
    readonly isMirror?: boolean | undefined
    /** Whether the caller has made sure that no broker runs. */
    readonly brokerIsStopped?: boolean | undefined
  },
  role: Role = 'writer',
): LogDirLock {
  const { lockProbe: probe, brokerIsStopped = false } = options
  ensureNoBroker(fs, logDir, { brokerIsStopped, ...(probe !== undefined && { probe }) })
  return LogDirLock.acquire(
    fs,
    logDir,
    probe,
    options.lockLeftovers,
    options.isMirror === true ? 'mirror' : role,
  )
}
