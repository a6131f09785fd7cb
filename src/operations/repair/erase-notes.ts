import { basename, dirname, join } from 'node:path'
import { shortList } from '../../base/text/short-list.ts'
import { namesText } from '../../internal-topics/placement/notes.ts'
import {
  backupsElsewhere,
  LOG_SUFFIX,
  parseFileName,
  parsePartitionFolder,
} from '../../storage/index.ts'
import { backupFoldersOf, shownBackup } from '../../sources/locate/backup-manifests.ts'
import { foreignCopiesIn } from './erase-places.ts'
import type { RepairTarget } from './result.ts'
import type { RepairOptions } from './run.ts'
import { isUtf8 } from 'node:buffer'
import { repairCommand } from '../../sources/hints.ts'

/** Where erased records still are. */
export function remainingCopyNotes(
  { dir, node }: RepairTarget,
  { backup, dryRun }: RepairOptions,
): string[] {
  const holds = dryRun ? 'would still hold' : 'still holds'
  const { topic = '', partition = 0 } = parsePartitionFolder(basename(dir)) ?? {}
  const replicas = node?.topic(topic)?.partitions.get(partition)?.replicas
  const others = replicas?.filter((id) => id !== node?.nodeId).map(String)
  const known =
    others === undefined
      ? ''
      : others.length === 0
        ? ' (the metadata log has no other)'
        : ` (also on ${others.length === 1 ? 'broker' : 'brokers'} ${namesText(others)})`
  return [
    ...(backup ? [`the backup ${holds} the records: delete it when they must be gone`] : []),
    `each replica of the partition needs the same command${known}, because brokers do not replicate an erasure`,
  ]
}

/** Segments that an interrupted command has left beside the log. A run that changes anything removes them, and one without a backup searches them. */
export function leftovers({ dir, shown }: RepairTarget, { fs, backup }: RepairOptions): string[] {
  if (!backup) return []
  const names = fs
    .list(dir)
    .filter((name) => parseFileName(name)?.kind === 'log' && !name.endsWith(LOG_SUFFIX))
  if (names.length === 0) return []
  return [
    `such records may still be in ${namesText(names)}, which "${repairCommand('recover', shown, '--no-backup')}" clears away`,
  ]
}

/** Backups of earlier commands, other copies, and directories of the same partition that a broker has set aside or is moving, unless they were searched. */
export function unsearchedCopies(
  target: RepairTarget,
  { fs, backup }: RepairOptions,
  setAside: readonly string[],
): string[] {
  const { dir, shown } = target
  const paths = backup
    ? [
        ...backupFoldersOf(fs, dir).map(({ path }) => shownBackup(target, path)),
        ...foreignCopiesIn({ fs, dir }).map((name) => join(shown, name)),
        ...setAside,
      ]
    : []
  // A deleted backup leaves the directory above it, and a disk that is not mounted does not.
  const absent = backup ? [] : backupsElsewhere(fs, dir).filter((it) => !fs.exists(dirname(it)))
  return [
    paths.length > 0 &&
      `older copies of the partition's segments were not searched: ${namesText(paths)}`,
    absent.length > 0 &&
      `these backups are deleted, moved or not mounted, and were not searched: ${namesText(absent)}`,
  ].filter((note) => note !== false)
}

const MAX_NAMED_KEYS = 20

export function revivedKeyNotes(keys: readonly Buffer[]): string[] {
  if (keys.length === 0) return []
  const names = keys.map((key) =>
    isUtf8(key) ? JSON.stringify(key.toString()) : `0x${key.toString('hex')}`,
  )
  return [
    `the topic is compacted, and an older value becomes current again for the ${keys.length === 1 ? 'key' : 'keys'} ${shortList(names, MAX_NAMED_KEYS)}; --key alone erases all records of a key`,
  ]
}

/** @param lastOffsets of the batches that stay without records */
export function emptyBatchNotes(
  { shown }: RepairTarget,
  lastOffsets: readonly bigint[],
  logEndOffset: bigint,
): string[] {
  const isAtEnd = lastOffsets.at(-1) === logEndOffset - 1n
  return [
    isAtEnd &&
      `the last batch of ${shown} stays without records, because it holds the log end. Until another record is appended, a consumer that uses kafka-go may read the partition again, and kafkajs fetches without a pause`,
    lastOffsets.length > 1 &&
      `${lastOffsets.length} batches of ${shown} stay without records, because a sequence, an open transaction or the log end needs them. A consumer that uses kafka-go fails where two follow each other`,
  ].filter((note) => note !== false)
}
