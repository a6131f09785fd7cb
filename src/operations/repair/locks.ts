import { dirname } from 'node:path'
import { logDirOf, type FileSystem, lockLogDir, PartitionLock } from '../../storage/index.ts'
import type { RepairTarget } from './result.ts'

/**
 * Runs `work` while holding the locks of a partition and of its log directory, which keep brokers
 * and other writers out. It does not open the log, so it is for work that replaces whole files one
 * by one, and leaves nothing half done for the next opening.
 */
export function withLocks<T>(
  fs: FileSystem,
  { dir, node }: RepairTarget,
  options: Parameters<typeof lockLogDir>[2],
  work: () => T,
): T {
  const logDir = logDirOf(fs, dir)
  const locking = { ...options, lockLeftovers: node?.lockLeftoversIn(dirname(dir)) }
  const logDirLock = logDir === undefined ? undefined : lockLogDir(fs, logDir, locking)
  let lock: PartitionLock | undefined
  try {
    lock = PartitionLock.acquire(fs, dir)
    return work()
  } finally {
    try {
      lock?.release()
    } finally {
      logDirLock?.release()
    }
  }
}
