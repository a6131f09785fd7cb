import { linkSync, readdirSync, statSync } from 'node:fs'
import { basename, dirname, join } from 'node:path'
import { randomUuid } from '../../bytes/uuid.ts'
import {
  asideName,
  diskFileSystem,
  LEADER_EPOCH_CHECKPOINT_NAME,
  LOG_SUFFIX,
  offsetOfFileName,
  PARTITION_METADATA_NAME,
  parseFileName,
  STRAY_FOLDER_SUFFIX,
  writePartitionMetadata,
} from '../../storage/index.ts'
import { runToCompletion, type Steps } from '../../concurrency/steps.ts'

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
  runToCompletion(copyFiles(from, aside, options))
  return aside
}

/** Copies the files of a partition, durably and with their times, and gives the copy a topic id. Each file is a step. */
export function* copyFiles(from: string, aside: string, options: CopyOptions): Steps<void> {
  const { fromSegment = 0n } = options
  diskFileSystem.makeDirectory(aside)
  const names = readdirSync(from).filter(
    (name) => isPartOfLog(name) && (offsetOfFileName(name) ?? fromSegment) >= fromSegment,
  )
  const active = names
    .filter((name) => name.endsWith(LOG_SUFFIX))
    .sort()
    .at(-1)
  for (const name of names) {
    yield
    const isClosed = name.endsWith(LOG_SUFFIX) && name !== active
    if (options.link && isClosed && tryLink(join(from, name), join(aside, name))) continue
    copyFile(join(from, name), join(aside, name))
  }
  writePartitionMetadata(diskFileSystem, join(aside, PARTITION_METADATA_NAME), {
    version: 0,
    topicId: options.topicId,
  })
  diskFileSystem.syncDirectory(aside)
}

/** What an opening would remove stays behind, and so do locks and what kafkats keeps. */
export function isPartOfLog(name: string): boolean {
  if (name === LEADER_EPOCH_CHECKPOINT_NAME) return true
  const parsed = parseFileName(name)
  if (parsed === undefined || parsed.baseOffset === undefined) return false
  return parsed.suffix === '' || parsed.suffix === '.swap'
}

function copyFile(from: string, to: string): void {
  diskFileSystem.copy(from, to)
  const file = diskFileSystem.open(to, 'read-write')
  try {
    file.sync()
  } finally {
    file.close()
  }
  // Retention goes by the time of the last change if records have none.
  diskFileSystem.setModified(to, statSync(from).mtimeMs)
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
