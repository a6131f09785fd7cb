import { linkSync } from 'node:fs'
import { basename, dirname, join } from 'node:path'
import { randomUuid } from '../../base/bytes/uuid.ts'
import { closeAfter } from '../../base/close-after.ts'
import {
  asideName,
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
  STRAY_FOLDER_SUFFIX,
  SwapView,
  writePartitionMetadata,
} from '../../storage/index.ts'
import { runToCompletion, type Steps } from '../../base/concurrency/steps.ts'

interface CopyOptions {
  readonly topicId: string
  /** The logs of closed segments become hard links, where the file system has them. */
  readonly link: boolean
  /** Leave out segments with a lower base offset. */
  readonly fromSegment?: bigint
}

/** Copies a partition into a directory beside `to` that every broker leaves alone. @returns its path */
export function copyAside(from: string, to: string, options: CopyOptions): string {
  const aside = join(dirname(to), asideName(basename(to), randomUuid(), STRAY_FOLDER_SUFFIX))
  runToCompletion(copyFiles(diskFileSystem, from, aside, options))
  return aside
}

/** Copies the files of a partition, durably and with their times, and gives the copy a topic id. Each file is a step. */
export function* copyFiles(
  fs: FileSystem,
  from: string,
  aside: string,
  options: CopyOptions,
): Steps<void> {
  const { fromSegment = 0n } = options
  fs.makeDirectory(aside)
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
    if (options.link && !hasMounts(fs) && isClosed && tryLink(join(from, name), join(aside, name)))
      continue
    copyFile(fs, join(from, name), join(aside, name))
  }
  // Earlier epochs, as tiered storage keeps them, would look like those of a lost segment.
  const [firstBase = 0n] = segmentBases(SwapView.over(fs, aside), aside)
  const epochs = join(aside, LEADER_EPOCH_CHECKPOINT_NAME)
  const [first] = knownEpochs(fs, aside)
  if (first !== undefined && first.startOffset < firstBase)
    LeaderEpochs.open(fs, epochs).truncateFromStart(firstBase)
  writePartitionMetadata(fs, join(aside, PARTITION_METADATA_NAME), {
    version: 0,
    topicId: options.topicId,
  })
  fs.syncDirectory(aside)
}

/** What an opening would remove stays behind, and so do locks and what kafkats keeps. */
export function isPartOfLog(name: string): boolean {
  if (name === LEADER_EPOCH_CHECKPOINT_NAME) return true
  const parsed = parseFileName(name)
  if (parsed === undefined || parsed.baseOffset === undefined) return false
  return parsed.suffix === '' || parsed.suffix === '.swap'
}

function copyFile(fs: FileSystem, from: string, to: string): void {
  fs.copy(from, to)
  closeAfter(fs.open(to, 'read-write'), (file) => file.sync())
  // Retention goes by the time of the last change if records have none.
  const stat = fs.stat(from)
  if (stat !== undefined) fs.setModified(to, stat.mtimeMs)
}

/** False if the two directories are on different file systems, or theirs has no links. */
function tryLink(from: string, to: string): boolean {
  try {
    linkSync(from, to)
    return true
  } catch {
    return false
  }
}
