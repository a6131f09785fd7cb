/**
 * Lets the lock code recognize a dry run. A dry run takes no lock, so that it can run beside a
 * broker, and works on a file system layer that hides the lock files (sources/dry-run).
 */
import type { FileSystem } from '../files/file-system.ts'
import { findLayer } from '../files/forwarding.ts'

/**
 * The base class of a dry run's file system layer. That layer hides the lock files from the layers
 * above it, so it answers questions about locks itself.
 */
export abstract class DryRunLocks {
  /** Whether a broker or another writer is using a log directory or a partition directory. */
  abstract hasWriter(dir: string): boolean
  /** Tells the user what the real run needs before it can lock a directory. */
  abstract noteLock(dir: string, brokerIsStopped: boolean): void
}

/** Returns the dry run's layer of a file system, or undefined in a real run. */
export function dryRunOf(fs: FileSystem): DryRunLocks | undefined {
  return findLayer(fs, DryRunLocks)
}

/**
 * Works as `hasLiveWriter` in a dry run. It is false in a real run, which has the lock and is
 * itself the only writer.
 */
export function isDryRunBesideWriter(fs: FileSystem, dir: string): boolean {
  return dryRunOf(fs)?.hasWriter(dir) === true
}
