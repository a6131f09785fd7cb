/**
 * Copies the files of a partition directory, for an adoption or for any other caller that needs a
 * durable copy under a temporary name.
 */
import { linkSync } from 'node:fs'
import { basename, dirname, join } from 'node:path'
import { randomUuid } from '../../base/bytes/uuid.ts'
import { closeAfter } from '../../base/close-after.ts'
import {
  retiredDirName,
  diskFileSystem,
  type FileSystem,
  hasMounts,
  knownEpochs,
  LEADER_EPOCH_CHECKPOINT_NAME,
  LeaderEpochs,
  LOG_SUFFIX,
  offsetOfFileName,
  parseFileName,
  PARTITION_METADATA_NAME,
  segmentBases,
  STRAY_DIR_SUFFIX,
  SwapView,
  writePartitionMetadata,
} from '../../storage/index.ts'
import { runToCompletion, type Steps } from '../../base/concurrency/steps.ts'

interface CopyOptions {
  readonly topicId: string
  /** Whether to hard-link the `.log` files of closed segments, where the file system allows it. */
  readonly link: boolean
  /** The lowest base offset of a segment to copy. By default all segments are copied. */
  readonly fromSegment?: bigint
}

/**
 * Copies a partition into a `-stray` directory beside `to`, which no broker serves.
 * @returns the path of that directory
 */
export function copyToStrayDir(from: string, to: string, options: CopyOptions): string {
  const stagingDir = join(dirname(to), retiredDirName(basename(to), randomUuid(), STRAY_DIR_SUFFIX))
  runToCompletion(copyFiles(diskFileSystem, from, stagingDir, options))
  return stagingDir
}

/**
 * Copies the files of a partition durably and with their modification times, and writes
 * `partition.metadata` with the topic id. Yields before each file.
 */
export function* copyFiles(
  fs: FileSystem,
  from: string,
  stagingDir: string,
  options: CopyOptions,
): Steps<void> {
  const { fromSegment = 0n } = options
  fs.makeDirectory(stagingDir)
  const names = fs
    .list(from)
    .filter((name) => isPartOfLog(name) && (offsetOfFileName(name) ?? fromSegment) >= fromSegment)
  const active = names
    .filter((name) => name.endsWith(LOG_SUFFIX))
    .sort()
    .at(-1)
  for (const name of names) {
    yield
    const isClosed = name.endsWith(LOG_SUFFIX) && name !== active
    if (
      options.link &&
      !hasMounts(fs) &&
      isClosed &&
      tryLink(join(from, name), join(stagingDir, name))
    )
      continue
    copyFile(fs, join(from, name), join(stagingDir, name))
  }
  // Drop the leader epochs before the first segment, which a tiered partition keeps. In the copy
  // they would look like the epochs of a lost segment.
  const [firstBase = 0n] = segmentBases(SwapView.over(fs, stagingDir), stagingDir)
  const epochs = join(stagingDir, LEADER_EPOCH_CHECKPOINT_NAME)
  const [first] = knownEpochs(fs, stagingDir)
  if (first !== undefined && first.startOffset < firstBase)
    LeaderEpochs.open(fs, epochs).truncateFromStart(firstBase)
  writePartitionMetadata(fs, join(stagingDir, PARTITION_METADATA_NAME), {
    version: 0,
    topicId: options.topicId,
  })
  fs.syncDirectory(stagingDir)
}

/**
 * Whether a file belongs in the copy. Temporary files that opening the log would remove do not, nor
 * do locks and kafkats' own files.
 */
export function isPartOfLog(name: string): boolean {
  if (name === LEADER_EPOCH_CHECKPOINT_NAME) return true
  const parsed = parseFileName(name)
  if (parsed === undefined || parsed.baseOffset === undefined) return false
  return parsed.suffix === '' || parsed.suffix === '.swap'
}

function copyFile(fs: FileSystem, from: string, to: string): void {
  fs.copy(from, to)
  closeAfter(fs.open(to, 'read-write'), (file) => file.sync())
  // Retention uses the modification time if the records have no timestamps.
  const stat = fs.stat(from)
  if (stat !== undefined) fs.setModified(to, stat.mtimeMs)
}

/**
 * Makes a hard link. Returns false if that fails, as it does across file systems or on one without
 * links.
 */
function tryLink(from: string, to: string): boolean {
  try {
    linkSync(from, to)
    return true
  } catch {
    return false
  }
}
