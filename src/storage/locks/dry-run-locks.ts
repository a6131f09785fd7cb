import type { FileSystem } from '../files/file-system.ts'
import { findLayer } from '../files/forwarding.ts'

/** The disk of a dry run hides the lock files from the layers above it, so it answers for them. */
export abstract class DryRunLocks {
  /** Whether a broker or another writer has a log directory or a partition directory. */
  abstract hasWriter(dir: string): boolean
  /** Tells the user what the real run needs before it can lock a directory. */
  abstract noteLock(dir: string, brokerIsStopped: boolean): void
}

/** The disk of a dry run, if a file system lies on one. */
export function dryRunOf(fs: FileSystem): DryRunLocks | undefined {
  return findLayer(fs, DryRunLocks)
}

/** `hasLiveWriter` in a dry run, and false in a real run, which has the lock and is that writer. */
export function isDryRunBesideWriter(fs: FileSystem, dir: string): boolean {
  return dryRunOf(fs)?.hasWriter(dir) === true
}
