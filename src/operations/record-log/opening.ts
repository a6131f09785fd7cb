import { basename, dirname } from 'node:path'
import { InvalidArgumentError } from '../../base/errors.ts'
import { ifReadable } from '../../base/machine-failure.ts'
import { shellQuoted } from '../../base/text/shell-quoted.ts'
import { METADATA_FOLDER } from '../../internal-topics/metadata/log.ts'
import { destinationOf } from '../../sources/locate/destination.ts'
import { MissingOffsets } from '../../sources/locate/missing-offsets.ts'
import { RecordReader } from '../../sources/read/record-reader.ts'
import { PartitionWalk, readOnlyContext } from '../../sources/scan/partition-walk.ts'
import { type FileSystem, isDataRoot, type LogOptions } from '../../storage/index.ts'
import { type Leader, openAsLeader } from '../append/leader.ts'
import { refuseTiered } from '../repair/tiered.ts'
import { NO_RETENTION } from '../repair/truncate.ts'
import type { LogSettings } from './arguments.ts'
import { asksForCleanup, asksForCompaction } from './cleanup.ts'

/** Opens or creates a program's partition as `append` does, and makes all that is in it durable. */
export function openDurably(
  fs: FileSystem,
  path: string,
  { config, acceptLoss, onNote }: LogSettings,
  options: Pick<LogOptions, 'now' | 'backgroundSync'>,
): Leader {
  const dir = destinationOf(path, { followLinks: false }, fs)
  if (isDataRoot(fs, dir) || basename(dir) === METADATA_FOLDER) {
    const what = isDataRoot(fs, dir) ? 'a log directory' : "Kafka's metadata log"
    throw new InvalidArgumentError(`${path} is ${what}, and not a partition of a topic`, {
      file: dir,
    })
  }
  if (asksForCleanup(config) && fs.exists(dir))
    refuseTiered(
      { dir, shown: path },
      { fs, config },
      'retention and compaction would not see its remote segments',
    )
  const newFolders: string[] = []
  for (let folder = dirname(dir); !fs.exists(folder); folder = dirname(folder))
    newFolders.push(folder)
  const damage = ifReadable(() => damageAtEnd(fs, dir))
  const leader = openAsLeader(dir, {
    ...options,
    fs,
    acceptLoss,
    onNote,
    isCleaned: asksForCompaction(config),
    keptIndexes: acceptLoss ? [] : ifReadable(() => lostSegments(fs, dir)),
    config: { ...NO_RETENTION, ...config },
    keepCutsFor: 'openLog',
    cutsTornFirstBatch: true,
  })
  const { log, cut } = leader.writer
  try {
    // A process that was killed may have left records and names that are not on the disk yet.
    log.flush()
    fs.syncDirectory(dir)
    if (log.logEndOffset === 0n)
      for (const folder of [dir, ...newFolders]) fs.syncDirectory(dirname(folder))
    if (cut === undefined && damage !== undefined)
      onNote(
        `new records of ${dir} will follow damage: ${damage}; "kafkats verify ${shellQuoted(dir)}" names the repair`,
      )
    if (cut !== undefined) {
      const what =
        cut.validRecords > 0
          ? `damage and ${cut.validRecords} valid records after it`
          : 'an incomplete or damaged end'
      onNote(
        `recovery has removed ${what} from ${dir}, which now ends at offset ${log.logEndOffset}; a backup is in ${cut.backup}`,
      )
    }
  } catch (error) {
    leader.writer.abandon()
    throw error
  }
  return leader
}

/** Like Kafka, opening trusts a log that was closed. This checks its last batch. */
function damageAtEnd(fs: FileSystem, dir: string): string | undefined {
  if (!fs.exists(dir)) return undefined
  const reader = new RecordReader(dir, { fs })
  const startOffset = reader.nearest(reader.logEndOffset - 1n)
  for (const event of new PartitionWalk(readOnlyContext(fs, dir), { read: 'whole', startOffset }))
    if (event.kind === 'damage' || event.kind === 'tail') return event.error.message
  return undefined
}

/**
 * The base offsets of the lost segments before the last one. Their indexes prove the loss, without
 * which a program would rebuild its state from the other records.
 */
function lostSegments(fs: FileSystem, dir: string): readonly bigint[] {
  if (!fs.exists(dir)) return []
  const missing = new MissingOffsets({ fs, dir })
  const { bases, lostBases } = missing.former
  return lostBases.filter((base) => base < (bases.at(-1) ?? 0n) && missing.isLostSegment(base))
}
