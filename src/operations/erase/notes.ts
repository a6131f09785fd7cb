/**
 * Writes the notes in the result of the `erase` command. They tell the user where erased records
 * may still exist, and what the erasure means for consumers. Each function returns a list of
 * sentences, which may be empty.
 */
import { basename, dirname, join } from 'node:path'
import { shortList } from '../../base/text/short-list.ts'
import { namesText } from '../../kafka/internal-topics/placement/notes.ts'
import {
  backupsElsewhere,
  LOG_SUFFIX,
  parseFileName,
  parsePartitionDir,
} from '../../storage/index.ts'
import { backupDirsOf, backupDisplayPath } from '../../sources/locate/partition/backup-manifests.ts'
import { foreignCopiesIn } from './copy-files.ts'
import type { RepairTarget } from '../repair/result.ts'
import type { RepairOptions } from '../repair/run-repair.ts'
import { isUtf8 } from 'node:buffer'
import { repairCommand } from '../../sources/hints.ts'

/** Returns the notes that the erased records are still in the backup, and on the other replicas. */
export function remainingCopyNotes(
  { dir, node }: RepairTarget,
  { backup, dryRun }: RepairOptions,
): string[] {
  const holds = dryRun ? 'would still hold' : 'still holds'
  const { topic = '', partition = 0 } = parsePartitionDir(basename(dir)) ?? {}
  const replicas = node?.topic(topic)?.partitions.get(partition)?.replicas
  const others = replicas?.filter((id) => id !== node?.nodeId).map(String)
  const replicasText =
    others === undefined
      ? ''
      : others.length === 0
        ? ' (the metadata log has no other)'
        : ` (also on ${others.length === 1 ? 'broker' : 'brokers'} ${namesText(others)})`
  return [
    ...(backup ? [`the backup ${holds} the records: delete it when they must be gone`] : []),
    `each replica of the partition needs the same command${replicasText}, because brokers do not replicate an erasure`,
  ]
}

/**
 * Returns a note about the renamed segments that an interrupted command has left beside the log. It
 * is needed only if nothing was erased and backups are on: an erasure removes these files, and
 * `--no-backup` searches them.
 */
export function leftoverNotes(
  { dir, displayPath }: RepairTarget,
  { fs, backup }: RepairOptions,
): string[] {
  if (!backup) return []
  const names = fs
    .list(dir)
    .filter((name) => parseFileName(name)?.kind === 'log' && !name.endsWith(LOG_SUFFIX))
  if (names.length === 0) return []
  return [
    `such records may still be in ${namesText(names)}, which "${repairCommand('recover', displayPath, '--no-backup')}" clears away`,
  ]
}

/**
 * Returns notes about the copies that were not searched. With a backup, these are the backups of
 * earlier commands, other copies in the partition directory, and the partition's stray, future and
 * deleted directories (`retiredDirs`). With `--no-backup` all of those are searched, except backups
 * that cannot be reached.
 */
export function unsearchedCopyNotes(
  target: RepairTarget,
  { fs, backup }: RepairOptions,
  retiredDirs: readonly string[],
): string[] {
  const { dir, displayPath } = target
  const paths = backup
    ? [
        ...backupDirsOf(fs, dir).map(({ path }) => backupDisplayPath(target, path)),
        ...foreignCopiesIn({ fs, dir }).map((name) => join(displayPath, name)),
        ...retiredDirs,
      ]
    : []
  // Deleting a backup leaves its parent directory. If that is missing too, the backup may be on a
  // disk that is not mounted.
  const absent = backup ? [] : backupsElsewhere(fs, dir).filter((it) => !fs.exists(dirname(it)))
  return [
    paths.length > 0 &&
      `older copies of the partition's segments were not searched: ${namesText(paths)}`,
    absent.length > 0 &&
      `these backups are deleted, moved or not mounted, and were not searched: ${namesText(absent)}`,
  ].filter((note) => note !== false)
}

const MAX_NAMED_KEYS = 20

/**
 * Returns a note about the keys of a compacted topic whose newest record is erased, so that an
 * older value becomes current again.
 */
export function revivedKeyNotes(keys: readonly Buffer[]): string[] {
  if (keys.length === 0) return []
  const names = keys.map((key) =>
    isUtf8(key) ? JSON.stringify(key.toString()) : `0x${key.toString('hex')}`,
  )
  return [
    `the topic is compacted, and an older value becomes current again for the ${keys.length === 1 ? 'key' : 'keys'} ${shortList(names, MAX_NAMED_KEYS)}; --key alone erases all records of a key`,
  ]
}

/**
 * Returns notes about the client libraries that mishandle batches without records.
 * @param lastOffsets the last offsets of the batches that stay in the log without records
 */
export function emptyBatchNotes(
  { displayPath }: RepairTarget,
  lastOffsets: readonly bigint[],
  logEndOffset: bigint,
): string[] {
  const isAtEnd = lastOffsets.at(-1) === logEndOffset - 1n
  return [
    isAtEnd &&
      `the last batch of ${displayPath} stays without records, because it holds the log end. Until another record is appended, a consumer that uses kafka-go may read the partition again, and kafkajs fetches without a pause`,
    lastOffsets.length > 1 &&
      `${lastOffsets.length} batches of ${displayPath} stay without records, because a sequence, an open transaction or the log end needs them. A consumer that uses kafka-go fails where two follow each other`,
  ].filter((note) => note !== false)
}
