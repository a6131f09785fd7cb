/**
 * Opens the partition directory of a writable `openLog`: it refuses unsuitable paths, takes the
 * lock, recovers the log, and reports what recovery has removed.
 */
import { basename, dirname } from 'node:path'
import { InvalidArgumentError } from '../base/errors.ts'
import { METADATA_DIR_NAME } from '../kafka/internal-topics/metadata/metadata-log.ts'
import { destinationOf } from '../sources/locate/destinations/append-destination.ts'
import {
  DescriptorPool,
  descriptorShares,
  type FileSystem,
  isLogDir,
  type LogOptions,
} from '../storage/index.ts'
import { type OpenedLeader, openAsLeader } from '../operations/append/open-as-leader.ts'
import { refuseTiered } from '../operations/repair/tiered.ts'
import { NO_RETENTION } from '../operations/truncate/run.ts'
import type { LogSettings } from './arguments.ts'
import { asksForCleanup, asksForCompaction } from './cleanup.ts'
import { strayLogNotes } from './stray-log-notes.ts'

/**
 * The maximum number of file descriptors that all logs of `openLog` share. The other descriptors
 * are left to the application.
 */
const MAX_OPEN_FILES = 128
const POOLS = new WeakMap<FileSystem, DescriptorPool>()

/** Returns the pool of file descriptors that all logs on a file system share. */
export function descriptorPoolOf(fs: FileSystem): DescriptorPool {
  const pool =
    POOLS.get(fs) ?? new DescriptorPool(fs, Math.min(MAX_OPEN_FILES, descriptorShares().logs / 2))
  POOLS.set(fs, pool)
  return pool
}

/**
 * Opens or creates a partition directory as the `append` command does, and syncs everything that is
 * already in it.
 */
export function openDurably(
  fs: FileSystem,
  path: string,
  { config, acceptLoss, onNote }: LogSettings,
  options: Pick<LogOptions, 'now' | 'backgroundSync'>,
): OpenedLeader {
  const dir = destinationOf(path, { followLinks: false }, fs)
  if (isLogDir(fs, dir) || basename(dir) === METADATA_DIR_NAME) {
    const what = isLogDir(fs, dir) ? 'a log directory' : "Kafka's metadata log"
    throw new InvalidArgumentError(`${path} is ${what}, and not a partition of a topic`, {
      file: dir,
    })
  }
  if (asksForCleanup(config) && fs.exists(dir))
    refuseTiered(
      { dir, displayPath: path },
      { fs, config },
      'retention and compaction would not see its remote segments',
    )
  const leader = openAsLeader(dir, {
    ...options,
    fs: descriptorPoolOf(fs),
    acceptLoss,
    onNote,
    isCleaned: asksForCompaction(config),
    writer: 'program',
    config: { ...NO_RETENTION, ...config },
    keepCutsFor: 'openLog',
  })
  const { log, cut } = leader.writer
  try {
    // A writer that was killed may have left records and directory entries that are only in the
    // page cache.
    log.flush()
    fs.syncDirectory(dir)
    if (log.logEndOffset === 0n) fs.syncDirectory(dirname(dir))
    if (cut !== undefined) {
      const what =
        cut.validRecords > 0
          ? `damage and ${cut.validRecords} valid records after it`
          : 'an incomplete or damaged end'
      onNote(
        `recovery has removed ${what} from ${dir}, which now ends at offset ${log.logEndOffset}; a backup is in ${cut.backup}`,
      )
    }
    for (const text of strayLogNotes(leader)) onNote(text)
  } catch (error) {
    leader.writer.abandon()
    throw error
  }
  return leader
}
