import { MAX_INT32, MAX_INT64 } from '../../base/bytes/limits.ts'
/**
 * Makes and parses the names of the files in a partition directory, and of the directory itself.
 *
 *   00000000000000000042.log          batches; the number is the base offset, 20 digits
 *   00000000000000000042.index        offset index
 *   00000000000000000042.timeindex    time index
 *   00000000000000000042.txnindex     aborted transactions
 *   00000000000000000042.snapshot     producer state up to but excluding the offset
 *   <any of these>.deleted            waiting for deletion
 *   <any of these>.cleaned            unfinished output of compaction or a split
 *   <any of these>.swap               finished output, not yet in place
 *   <any name>.tmp                    unfinished rewrite
 *   00000000000000000042-0000000007.checkpoint[.part|.deleted]   KRaft snapshot: offset and epoch
 *
 *   orders-0                          a partition: topic and number
 *   orders-0.<32 hex digits>-delete   waiting for deletion; also -stray and -future
 *
 * Kafka: storage/internals/log/LogFileUtils.java, LocalLog.java; common/internals/Topic.java;
 * snapshot/Snapshots.java
 */

export const LOG_SUFFIX = '.log'
export const OFFSET_INDEX_SUFFIX = '.index'
export const TIME_INDEX_SUFFIX = '.timeindex'
export const TXN_INDEX_SUFFIX = '.txnindex'
export const SNAPSHOT_SUFFIX = '.snapshot'
export const KRAFT_SNAPSHOT_SUFFIX = '.checkpoint'

export const DELETED_SUFFIX = '.deleted'
export const CLEANED_SUFFIX = '.cleaned'
export const SWAP_SUFFIX = '.swap'
export const TMP_SUFFIX = '.tmp'
export const PART_SUFFIX = '.part'

export const LEADER_EPOCH_CHECKPOINT_NAME = 'leader-epoch-checkpoint'
export const PARTITION_METADATA_NAME = 'partition.metadata'

// The following entries are kafkats's own. Kafka ignores all of them in a partition directory. In a
// log directory it ignores only the files.

/** The lock file of a partition, which names its writer (storage/locks/partition-lock.ts). */
export const PARTITION_LOCK_NAME = '.lock'
/** The file with the offsets of a partition outside a log directory. */
export const OWN_CHECKPOINT_NAME = 'kafkats-checkpoint'
/** The prefix of a directory in a partition that holds the backup of a repair. */
export const BACKUP_DIR_PREFIX = 'kafkats-cut-'
/** The prefix of a file in a partition that holds the path of a backup in another place. */
export const BACKUP_POINTER_PREFIX = 'kafkats-backup-'
/**
 * The directory with the staged partitions and the rollback journals of commands that have not
 * finished (storage/journal/journal.ts).
 */
export const UNFINISHED_NAME = 'kafkats-unfinished'
/**
 * The file that marks a log directory as a mirror, which is a copy of a cluster that `kafkats
 * mirror` keeps.
 */
export const MIRROR_NAME = 'kafkats-mirror.json'
export const MIRROR_STATE_NAME = 'kafkats-mirror-state.json'
export const MIRROR_DELETIONS_NAME = 'kafkats-mirror-deletions.json'
export const SALT_SECRET_NAME = 'kafkats-salts.secret'

/**
 * Returns the name of a lease file, with which a restore keeps a mirror from changing some topics.
 */
export function mirrorLeaseName(id: string): string {
  return `kafkats-mirror-hold-${id}.json`
}

export function isMirrorLeaseName(name: string): boolean {
  return /^kafkats-mirror-hold-.+\.json$/.test(name)
}

const OWN_FILE_NAMES = [
  OWN_CHECKPOINT_NAME,
  MIRROR_NAME,
  MIRROR_STATE_NAME,
  MIRROR_DELETIONS_NAME,
  SALT_SECRET_NAME,
]

/** Whether kafkats stores data under this name in a partition or a log directory, so that no output may replace it. */
export function isOwnFileName(name: string): boolean {
  return OWN_FILE_NAMES.includes(name) || isMirrorLeaseName(name) || isBackupPointer(name)
}

/** Whether a name is that of the pointer to a backup, or of its `.tmp` file. */
export function isBackupPointer(name: string): boolean {
  return /^kafkats-backup-[\d+]+T\d{6}Z(-\d+)?(\.tmp)?$/i.test(name)
}

/**
 * Whether a kafkats writer leaves this entry in a partition directory: its lock, its checkpoint, a
 * temporary file of either, a backup, or the pointer to one.
 */
export function isLeftByWriter(name: string): boolean {
  return (
    [PARTITION_LOCK_NAME, OWN_CHECKPOINT_NAME].some(
      (own) => name === own || name.startsWith(`${own}.`),
    ) ||
    name.startsWith(BACKUP_DIR_PREFIX) ||
    isBackupPointer(name)
  )
}

/**
 * Whether an entry is kafkats's own bookkeeping, and has no records that belong to the logs beside
 * it.
 */
export function isOwnEntry(name: string): boolean {
  return (
    isLeftByWriter(name) ||
    [UNFINISHED_NAME, REPLACED_TOPICS_DIR].includes(name) ||
    UNSHARED_DRAFT_END.test(name)
  )
}

/**
 * Returns the name of the empty file that marks a running pass of the cleaner below an offset
 * (storage/log-dir/pass-mark.ts). Kafka writes no such file, but its suffix makes any broker remove it
 * at startup.
 */
export function passMarkName(offset: bigint): string {
  return `kafkats-cleaning-${offset}${DELETED_SUFFIX}`
}

/** Returns the offset in a {@link passMarkName}, or undefined for any other name. */
export function offsetOfPassMark(name: string): bigint | undefined {
  const [, digits] = /^kafkats-cleaning-(\d+)\.deleted$/.exec(name) ?? []
  return digits === undefined ? undefined : BigInt(digits)
}

/**
 * The suffix of a file that is being written, swapped in or deleted. It is empty for a file in use.
 */
export type FileSuffix = '' | '.deleted' | '.cleaned' | '.swap' | '.tmp' | '.part'

export type PartitionFileKind =
  | 'log'
  | 'offset-index'
  | 'time-index'
  | 'txn-index'
  | 'snapshot'
  | 'kraft-snapshot'
  | 'leader-epochs'
  | 'partition-metadata'

export interface PartitionFileName {
  readonly kind: PartitionFileKind
  /**
   * The offset in the name. It is undefined for `leader-epoch-checkpoint` and `partition.metadata`.
   */
  readonly baseOffset: bigint | undefined
  readonly suffix: FileSuffix
}

const KIND_OF_SUFFIX: Readonly<Record<string, PartitionFileKind>> = {
  [LOG_SUFFIX]: 'log',
  [OFFSET_INDEX_SUFFIX]: 'offset-index',
  [TIME_INDEX_SUFFIX]: 'time-index',
  [TXN_INDEX_SUFFIX]: 'txn-index',
  [SNAPSHOT_SUFFIX]: 'snapshot',
  [KRAFT_SNAPSHOT_SUFFIX]: 'kraft-snapshot',
}

/**
 * Formats an offset for a file name, with 20 digits. Kafka's loader also makes names of negative
 * offsets.
 */
export function offsetInFileName(offset: bigint): string {
  return offset < 0n ? `-${offsetInFileName(-offset)}` : offset.toString().padStart(20, '0')
}

export function logFileName(baseOffset: bigint, suffix: FileSuffix = ''): string {
  return offsetInFileName(baseOffset) + LOG_SUFFIX + suffix
}

export function offsetIndexFileName(baseOffset: bigint, suffix: FileSuffix = ''): string {
  return offsetInFileName(baseOffset) + OFFSET_INDEX_SUFFIX + suffix
}

export function timeIndexFileName(baseOffset: bigint, suffix: FileSuffix = ''): string {
  return offsetInFileName(baseOffset) + TIME_INDEX_SUFFIX + suffix
}

export function txnIndexFileName(baseOffset: bigint, suffix: FileSuffix = ''): string {
  return offsetInFileName(baseOffset) + TXN_INDEX_SUFFIX + suffix
}

/** @param offset the first offset that the snapshot does not cover */
export function snapshotFileName(offset: bigint): string {
  return offsetInFileName(offset) + SNAPSHOT_SUFFIX
}

/** @param offset the first offset that the snapshot does not cover */
export function kraftSnapshotFileName(
  offset: bigint,
  epoch: number,
  suffix: FileSuffix = '',
): string {
  return `${offsetInFileName(offset)}-${epoch.toString().padStart(10, '0')}${KRAFT_SNAPSHOT_SUFFIX}${suffix}`
}

/**
 * Returns the offset before the first dot of a name, or undefined if there is none or it does not
 * fit an int64. It may have a sign and any number of digits, because Kafka's loader reads names
 * with `Long.parseLong`. {@link parseFileName} is the strict form.
 */
export function offsetOfFileName(name: string): bigint | undefined {
  if (!/^[+-]?\d+\./.test(name)) return undefined
  const offset = BigInt(name.slice(0, name.indexOf('.')))
  return BigInt.asIntN(64, offset) === offset ? offset : undefined
}

/** Returns the offsets in the names that end with a suffix, in rising order. */
export function offsetsOfFiles(names: readonly string[], suffix: string): bigint[] {
  return names
    .flatMap((name) => (name.endsWith(suffix) ? (offsetOfFileName(name) ?? []) : []))
    .sort((a, b) => (a < b ? -1 : 1))
}

/** Whether Kafka's loader takes a file of this name for a segment. */
export function isLogName(name: string): boolean {
  return name.endsWith(LOG_SUFFIX) && offsetOfFileName(name) !== undefined
}

/**
 * Parses the name of a file in a partition directory. Returns undefined for a name that Kafka does
 * not write there.
 */
export function parseFileName(name: string): PartitionFileName | undefined {
  const parts =
    /^(?<stem>.+?)(?<suffix>\.deleted|\.cleaned|\.swap|\.tmp|\.part)?$/.exec(name)?.groups ?? {}
  const stem = parts['stem'] ?? ''
  const suffix = (parts['suffix'] ?? '') as FileSuffix
  if (stem === LEADER_EPOCH_CHECKPOINT_NAME) {
    return { kind: 'leader-epochs', baseOffset: undefined, suffix }
  }
  if (stem === PARTITION_METADATA_NAME) {
    return { kind: 'partition-metadata', baseOffset: undefined, suffix }
  }
  const numbered = /^(?<offset>\d{20})(?<epoch>-\d{10})?(?<type>\.[a-z]+)$/.exec(stem)?.groups
  const kind = KIND_OF_SUFFIX[numbered?.['type'] ?? '']
  const baseOffset = BigInt(numbered?.['offset'] ?? '0')
  if (kind === undefined || baseOffset > MAX_INT64) return undefined
  const hasEpoch = numbered?.['epoch'] !== undefined
  return hasEpoch === (kind === 'kraft-snapshot') ? { kind, baseOffset, suffix } : undefined
}

/**
 * Whether a directory with this entry still counts as empty. A new volume, git and macOS leave
 * these entries.
 */
export function isIgnoredInEmptyDir(name: string): boolean {
  return ['lost+found', '.gitkeep', '.gitignore', '.DS_Store'].includes(name)
}

export const DELETE_DIR_SUFFIX = '-delete'
export const STRAY_DIR_SUFFIX = '-stray'

/**
 * The directory in which a mirror keeps the topics that were replaced by new topics of the same
 * name. It is named like a stray partition, because Kafka does not start with other directories in
 * a log directory.
 */
export const REPLACED_TOPICS_DIR = 'topics-0.replaced-stray'

export type DirSuffix = '-delete' | '-stray' | '-future'

/** The parts of a partition directory's name. */
export interface ParsedPartitionDir {
  readonly topic: string
  readonly partition: number
  /**
   * The suffix of a directory that is deleted, stray or a future replica. It is absent for a live
   * replica.
   */
  readonly suffix?: DirSuffix
}

/**
 * Parses the name of a partition directory, which is split at the last `-`. Returns undefined if
 * Kafka would not take it for a partition. The topic may be shortened in a `-delete` or `-stray`
 * name, and is not validated: see {@link isValidTopicName}.
 */
export function parsePartitionDir(name: string): ParsedPartitionDir | undefined {
  if (name === REPLACED_TOPICS_DIR) return undefined
  const suffix = /-(?:delete|stray|future)$/.exec(name)?.[0] as DirSuffix | undefined
  // A topic may be called "to-delete", but then its directory is "to-delete-0".
  if (suffix !== undefined && !/^\S+-\S+\.\S+-(?:delete|stray|future)$/.test(name)) return undefined
  const bare = suffix === undefined ? name : name.slice(0, name.lastIndexOf('.'))
  const dash = bare.lastIndexOf('-')
  const number = bare.slice(dash + 1)
  if (dash < 1 || !/^\+?\d+$/.test(number)) return undefined
  const topic = bare.slice(0, dash)
  const partition = Number(number)
  if (partition > MAX_INT32) return undefined
  return suffix === undefined ? { topic, partition } : { topic, partition, suffix }
}

/** Whether a directory is that of a live replica: named `topic-partition`, without `-delete`, `-stray` or `-future`. */
export function isLivePartitionDir(name: string): boolean {
  const parsed = parsePartitionDir(name)
  return parsed !== undefined && parsed.suffix === undefined
}

/**
 * Whether the checkpoints of a log directory have a line for a directory of this name. They do for
 * a live replica, except for the metadata log, which Kafka's log manager does not know.
 */
export function isCheckpointedDir(name: string): boolean {
  return isLivePartitionDir(name) && parsePartitionDir(name)?.topic !== '__cluster_metadata'
}

/**
 * Returns the key of a partition directory in the checkpoints. The partition is normalized as a
 * number, so the key of `orders-00` is `orders-0`.
 */
export function checkpointedName(dirName: string): string {
  const found = parsePartitionDir(dirName)
  if (found?.suffix !== undefined || found === undefined) return dirName
  return partitionDirName(found.topic, found.partition)
}

/** Returns the directory name of a live replica. */
export function partitionDirName(topic: string, partition: number): string {
  return `${topic}-${partition}`
}

/**
 * Returns the name of a retired partition directory, which no broker serves, such as `orders-0.<32
 * hex digits>-delete`.
 *
 * Kafka: UnifiedLog.logDirNameWithSuffixCappedLength
 *
 * @param id a UUID in base64url, which makes the name unique
 */
export function retiredDirName(name: string, id: string, dirSuffix: DirSuffix): string {
  const suffix = `.${Buffer.from(id, 'base64url').toString('hex')}${dirSuffix}`
  // Only the topic is shortened to fit the length limit, because a broker refuses a directory
  // without a partition number.
  const numberAt = name.lastIndexOf('-')
  const rest = `${name.slice(numberAt)}${suffix}`
  return `${name.slice(0, Math.min(numberAt, MAX_DIR_NAME_LENGTH - rest.length))}${rest}`
}

/** Whether `dirName` is a {@link retiredDirName} of the partition `name`. */
export function isRetiredNameOf(dirName: string, name: string, dirSuffix: DirSuffix): boolean {
  const hex = /\.([0-9a-f]+)-[a-z]+$/.exec(dirName)?.[1]
  if (hex === undefined) return false
  return dirName === retiredDirName(name, Buffer.from(hex, 'hex').toString('base64url'), dirSuffix)
}

export const MAX_TOPIC_NAME_LENGTH = 249
/**
 * The longest name of a directory. A topic with the longest name exceeds it from partition 100,000
 * on.
 */
export const MAX_DIR_NAME_LENGTH = 255

/**
 * Whether Kafka accepts a topic name: 1 to 249 characters of `[a-zA-Z0-9._-]`, and neither `.` nor
 * `..`.
 */
export function isValidTopicName(topic: string): boolean {
  return (
    /^[a-zA-Z0-9._-]+$/.test(topic) &&
    topic.length <= MAX_TOPIC_NAME_LENGTH &&
    topic !== '.' &&
    topic !== '..'
  )
}

/** Matches the end of an {@link unsharedDraftPath}. */
export const UNSHARED_DRAFT_END = /\.copy-\d+\.deleted$/

/**
 * Returns a new temporary path for the copy that will replace a hard-linked file
 * (storage/files/hard-links.ts). After a crash, Kafka and kafkats remove it because of its suffix.
 */
export function unsharedDraftPath(path: string): string {
  return `${path}.copy-${Math.floor(Math.random() * 1e9)}${DELETED_SUFFIX}`
}

/**
 * Whether a file is written to be renamed over another. Its sync is never deferred, because a power
 * loss could leave it empty under its new name.
 */
export function replacesAnother(path: string): boolean {
  return path.endsWith(TMP_SUFFIX) || UNSHARED_DRAFT_END.test(path)
}
