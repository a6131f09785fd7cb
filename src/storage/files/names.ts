import { MAX_INT32, MAX_INT64 } from '../../base/bytes/limits.ts'
/**
 * Names of the files in a partition directory, and of the directory itself.
 *
 *   00000000000000000042.log          batches; the number is the base offset, 20 digits
 *   00000000000000000042.index        offset index
 *   00000000000000000042.timeindex    time index
 *   00000000000000000042.txnindex     aborted transactions
 *   00000000000000000042.snapshot     producer state up to but excluding the offset
 *   <any of these>.deleted            doomed
 *   <any of these>.cleaned            unfinished output of compaction or a split
 *   <any of these>.swap               finished output, not yet in place
 *   <any name>.tmp                    unfinished rewrite
 *   00000000000000000042-0000000007.checkpoint[.part|.deleted]   KRaft snapshot: offset and epoch
 *
 *   orders-0                          a partition: topic and number
 *   orders-0.<32 hex digits>-delete   waiting for deletion; also -stray and -future
 *
 * Kafka: storage/internals/log/LogFileUtils.java, LocalLog.java; common/internals/Topic.java; snapshot/Snapshots.java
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

// Kafka writes none of the following entries. It ignores them in a partition, and the files also in a log directory.

/** Names the writer of a partition. */
export const PARTITION_LOCK_NAME = '.lock'
/** Holds the offsets of a partition outside a log directory. */
export const OWN_CHECKPOINT_NAME = 'kafkats-checkpoint'
/** Begins the name of a directory in a partition that has the backup of a repair. */
export const BACKUP_FOLDER_PREFIX = 'kafkats-cut-'
/** Begins the name of a file in a partition that has the path of a backup elsewhere. */
export const BACKUP_POINTER_PREFIX = 'kafkats-backup-'
/** The directory with the staged partitions and the lists of commands that have not finished. */
export const UNFINISHED_NAME = 'kafkats-unfinished'
/** This file makes a log directory a mirror. */
export const MIRROR_NAME = 'kafkats-mirror.json'
export const MIRROR_STATE_NAME = 'kafkats-mirror-state.json'
export const MIRROR_DELETIONS_NAME = 'kafkats-mirror-deletions.json'
export const SALT_SECRET_NAME = 'kafkats-salts.secret'

/** The file with which a restore holds topics of a mirror. */
export function mirrorHoldName(id: string): string {
  return `kafkats-mirror-hold-${id}.json`
}

export function isMirrorHoldName(name: string): boolean {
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
  return OWN_FILE_NAMES.includes(name) || isMirrorHoldName(name) || isBackupPointer(name)
}

/** Whether a name is that of the pointer to a backup, or of its draft. */
export function isBackupPointer(name: string): boolean {
  return /^kafkats-backup-[\d+]+T\d{6}Z(-\d+)?(\.tmp)?$/i.test(name)
}

/** Whether a writer leaves this entry in a partition: its lock, its checkpoint, a draft of either, a backup, or the pointer to one. */
export function isLeftByWriter(name: string): boolean {
  return (
    [PARTITION_LOCK_NAME, OWN_CHECKPOINT_NAME].some(
      (own) => name === own || name.startsWith(`${own}.`),
    ) ||
    name.startsWith(BACKUP_FOLDER_PREFIX) ||
    isBackupPointer(name)
  )
}

/** Whether kafkats keeps this entry for itself, and has no records in it that belong to the logs beside it. */
export function isOwnEntry(name: string): boolean {
  return (
    isLeftByWriter(name) ||
    [UNFINISHED_NAME, REPLACED_TOPICS_FOLDER].includes(name) ||
    UNSHARED_DRAFT_END.test(name)
  )
}

/**
 * The mark of a pass of our cleaner below an offset. Kafka writes no such file, but its
 * suffix makes any broker remove it at startup.
 */
export function passMarkName(offset: bigint): string {
  return `kafkats-cleaning-${offset}${DELETED_SUFFIX}`
}

/** The offset of a {@link passMarkName}; undefined for any other name. */
export function offsetOfPassMark(name: string): bigint | undefined {
  const [, digits] = /^kafkats-cleaning-(\d+)\.deleted$/.exec(name) ?? []
  return digits === undefined ? undefined : BigInt(digits)
}

/** What a file is about to become or was; '' is a file in use. */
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
  /** The offset in the name; undefined for the two files that have none. */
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

/** An offset as in a file name: 20 digits. Kafka's loader also makes names of negative ones. */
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

/** @param offset the first one that the snapshot does not cover */
export function snapshotFileName(offset: bigint): string {
  return offsetInFileName(offset) + SNAPSHOT_SUFFIX
}

/** @param offset the first one that the snapshot does not cover */
export function kraftSnapshotFileName(
  offset: bigint,
  epoch: number,
  suffix: FileSuffix = '',
): string {
  return `${offsetInFileName(offset)}-${epoch.toString().padStart(10, '0')}${KRAFT_SNAPSHOT_SUFFIX}${suffix}`
}

/**
 * The offset before the first dot, with a sign or without one and however many digits it has: Kafka's loader reads names
 * with `Long.parseLong`. Undefined if there is none, or it does not fit an int64. {@link parseFileName} is the strict form.
 */
export function offsetOfFileName(name: string): bigint | undefined {
  if (!/^[+-]?\d+\./.test(name)) return undefined
  const offset = BigInt(name.slice(0, name.indexOf('.')))
  return BigInt.asIntN(64, offset) === offset ? offset : undefined
}

/** The offsets in the names that end with a suffix, rising. */
export function offsetsOfFiles(names: readonly string[], suffix: string): bigint[] {
  return names
    .flatMap((name) => (name.endsWith(suffix) ? (offsetOfFileName(name) ?? []) : []))
    .sort((a, b) => (a < b ? -1 : 1))
}

/** Whether Kafka's loader takes a file of this name for a segment. */
export function isLogName(name: string): boolean {
  return name.endsWith(LOG_SUFFIX) && offsetOfFileName(name) !== undefined
}

/** What a file of a partition directory is by its name; undefined for a name that Kafka does not write there. */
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

/** Whether a directory with this entry still counts as empty. A new volume, git and macOS leave these. */
export function isInEmptyFolder(name: string): boolean {
  return ['lost+found', '.gitkeep', '.gitignore', '.DS_Store'].includes(name)
}

export const DELETE_FOLDER_SUFFIX = '-delete'
export const STRAY_FOLDER_SUFFIX = '-stray'

/**
 * The directory in which a mirror keeps the topics that were replaced by others of their names. It is named like a stray
 * partition, because Kafka does not start with other directories in a log directory.
 */
export const REPLACED_TOPICS_FOLDER = 'topics-0.replaced-stray'

export type FolderSuffix = '-delete' | '-stray' | '-future'

export interface PartitionFolder {
  readonly topic: string
  readonly partition: number
  /** What is to become of the directory; absent for a live replica. */
  readonly suffix?: FolderSuffix
}

/**
 * Topic and partition of a directory name, split at the last `-`; undefined when Kafka would not take it for a partition.
 * The topic may be cut (-delete, -stray) and is not checked: see {@link isValidTopicName}.
 */
export function parsePartitionFolder(name: string): PartitionFolder | undefined {
  if (name === REPLACED_TOPICS_FOLDER) return undefined
  const suffix = /-(?:delete|stray|future)$/.exec(name)?.[0] as FolderSuffix | undefined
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
export function isLivePartitionFolder(name: string): boolean {
  const folder = parsePartitionFolder(name)
  return folder !== undefined && folder.suffix === undefined
}

/**
 * Whether the checkpoints of a log directory have a line for the partition of a directory: it is a live replica, and not the
 * metadata log, which Kafka's log manager does not know.
 */
export function isCheckpointedFolder(name: string): boolean {
  return isLivePartitionFolder(name) && parsePartitionFolder(name)?.topic !== '__cluster_metadata'
}

/** How checkpoints name the partition of a directory: as a number, though a directory may be called `orders-00`. */
export function checkpointedName(folder: string): string {
  const found = parsePartitionFolder(folder)
  if (found?.suffix !== undefined || found === undefined) return folder
  return partitionFolderName(found.topic, found.partition)
}

/** The directory of a live replica. */
export function partitionFolderName(topic: string, partition: number): string {
  return `${topic}-${partition}`
}

/**
 * What a partition directory is called when it is no longer served.
 *
 * @param id as of a topic, so that the name is new
 * Kafka: UnifiedLog.logDirNameWithSuffixCappedLength
 */
export function asideName(name: string, id: string, folderSuffix: FolderSuffix): string {
  const suffix = `.${Buffer.from(id, 'base64url').toString('hex')}${folderSuffix}`
  // The topic is cut, never what follows it: without its number no broker takes the directory.
  const numberAt = name.lastIndexOf('-')
  const rest = `${name.slice(numberAt)}${suffix}`
  return `${name.slice(0, Math.min(numberAt, MAX_FOLDER_NAME_LENGTH - rest.length))}${rest}`
}

/** Whether a directory has an {@link asideName} of a partition. */
export function isAsideNameOf(folder: string, name: string, folderSuffix: FolderSuffix): boolean {
  const hex = /\.([0-9a-f]+)-[a-z]+$/.exec(folder)?.[1]
  if (hex === undefined) return false
  return folder === asideName(name, Buffer.from(hex, 'hex').toString('base64url'), folderSuffix)
}

export const MAX_TOPIC_NAME_LENGTH = 249
/** The longest name of a topic passes it from partition 100,000 on. */
export const MAX_FOLDER_NAME_LENGTH = 255

/** Whether Kafka would take the name for a topic: 1 to 249 of `[a-zA-Z0-9._-]`, neither `.` nor `..`. */
export function isValidTopicName(topic: string): boolean {
  return (
    /^[a-zA-Z0-9._-]+$/.test(topic) &&
    topic.length <= MAX_TOPIC_NAME_LENGTH &&
    topic !== '.' &&
    topic !== '..'
  )
}

/** The end of an {@link unsharedDraftPath}. */
export const UNSHARED_DRAFT_END = /\.copy-\d+\.deleted$/

/** A new name for the copy that will replace a hard link. After a crash, Kafka and kafkats remove it for its suffix. */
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
