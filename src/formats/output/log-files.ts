/**
 * Distinguishes the files that belong to a log from ordinary files beside them, so that
 * `OutputPath` never writes over the former.
 */
import { readdirSync } from 'node:fs'
import { basename, dirname, join } from 'node:path'
import {
  findEntry,
  findFile,
  ifReachable,
  inRealDirectory,
} from '../../base/platform/file-identity.ts'
import { RESTORED_NAME } from '../../sources/locate/partition/backup-manifests.ts'
import { isRedpandaName } from '../../sources/locate/nested-log-dirs.ts'
import { FIXED_NAMES } from '../../sources/locate/files/dump-target.ts'
import { lacksSegments } from '../../sources/mount/store-paths.ts'
import {
  EPOCHS_SUFFIX,
  INDEXES_SUFFIX,
  MANIFEST_SUFFIX,
  parseObjectName,
  WATERMARK_NAME,
} from '../../sources/tiered/object-names.ts'
import {
  BACKUP_DIR_PREFIX,
  BACKUP_MANIFEST_NAME,
  BACKUP_UNFINISHED_NAME,
  diskFileSystem,
  hasLeaderEpochs,
  hasLoadedSuffix,
  isLogDir,
  isOwnFileName,
  isPartitionByTwoFacts,
  parseFileName,
  PARTITION_LOCK_NAME,
} from '../../storage/index.ts'
import { beginsLikeOutput, hasLogContents } from './log-contents.ts'

const RESERVED_NAMES = [...FIXED_NAMES, WATERMARK_NAME]
/**
 * Matches the suffix that follows the name of a file that is being rewritten, or that a repair has
 * kept as a backup.
 */
const COPY_SUFFIX = /\.(?:tmp|from-\d+|kafkats-cut-[^.]+)$/
const BACKUP_NAMES = [BACKUP_MANIFEST_NAME, BACKUP_UNFINISHED_NAME, RESTORED_NAME]
const TIERED_SUFFIXES = [MANIFEST_SUFFIX, INDEXES_SUFFIX, EPOCHS_SUFFIX]

/**
 * Whether a path belongs to a log, a log directory or a backup, or would if the file were created.
 * A symbolic link is not followed.
 */
export function isLogFile(given: string): boolean {
  const path = inRealDirectory(given)
  const dir = dirname(path)
  // Some file systems ignore the letter case.
  const name = basename(path).toLowerCase().replace(COPY_SUFFIX, '')
  if (isReserved(name)) return true
  if (basename(dir).startsWith(BACKUP_DIR_PREFIX) && BACKUP_NAMES.includes(name)) return true
  if (findFile(path)?.isDirectory() === true) return isPartition(path)
  // A partition directory may be a link to a directory of any name, so both names are checked.
  const dirs = [dir, inRealDirectory(dirname(given))]
  if (name === PARTITION_LOCK_NAME) return isLogDir(diskFileSystem, dir) || dirs.some(isPartition)
  if (isNumbered(name)) return dirs.some(isPartition) || holdsSegments(dir)
  return (hasLoadedSuffix(basename(path)) && dirs.some(isPartition)) || hasLogContents(path)
}

/**
 * Whether a file's name alone would make it part of the log if its directory were read as a set of
 * gzipped or renamed segments.
 */
export function wouldBeReadAsSegment(path: string): boolean {
  const name = basename(path).toLowerCase().replace(/\.gz$/, '')
  const dir = dirname(path)
  return parseFileName(name) !== undefined && lacksSegments(dir, diskFileSystem)
}

/** Whether a name belongs to Kafka's or kafkats's own files in whatever directory it occurs. */
function isReserved(name: string): boolean {
  if (RESERVED_NAMES.includes(name) || isOwnFileName(name)) return true
  const { segmentId, suffix = '' } = parseObjectName(name) ?? {}
  return segmentId !== undefined && (TIERED_SUFFIXES.includes(suffix) || hasLoadedSuffix(suffix))
}

function isNumbered(name: string): boolean {
  return parseFileName(name) !== undefined || isRedpandaName(name)
}

/**
 * Whether `dir` is a partition directory. Its name alone is not enough, because `run-1` has the
 * same form, and a log can have any name.
 */
function isPartition(dir: string): boolean {
  return isPartitionByTwoFacts(diskFileSystem, dir, holdsSegments)
}

/**
 * Whether a directory has real segment files, and not just exports that a script has named after
 * segments. Unlike an empty export, an empty segment has indexes or leader epochs beside it.
 */
function holdsSegments(dir: string): boolean {
  return (ifReachable(() => readdirSync(dir)) ?? []).some((entry) => {
    const [name, path] = [entry.replace(COPY_SUFFIX, ''), join(dir, entry)]
    if (!isNumbered(name)) return false
    const isEmptyLog = name.endsWith('.log') && findEntry(path)?.size === 0n
    return isEmptyLog ? hasLeaderEpochs(diskFileSystem, dir) : !beginsLikeOutput(path)
  })
}
