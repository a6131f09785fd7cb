/**
 * Mounts a named directory or archive whose segments are all gzipped or renamed, so that it appears
 * as an ordinary partition directory. It does the same for a repair's backup that has the removed
 * end of a truncated segment. The single files are identified by sources/mount/standalone-files.ts.
 */
import { basename, dirname, join, resolve } from 'node:path'
import { NotAPartitionError } from '../../base/errors.ts'
import { bestEffort } from '../../base/machine-failure.ts'
import { shellQuoted } from '../../base/text/shell-quoted.ts'
import { namesText } from '../../kafka/internal-topics/placement/notes.ts'
import {
  logDirOf,
  type FileSystem,
  isLogDir,
  isDirectory,
  isLivePartitionDir,
  offsetOfFileName,
  parseFileName,
  UNFINISHED_NAME,
} from '../../storage/index.ts'
import { holdsLogsBelow } from '../locate/nested-log-dirs.ts'
import {
  arrangeByOffset,
  guessNotes,
  logPathOf,
  overlapText,
  type SegmentFile,
} from '../locate/files/joined-log.ts'
import {
  findCutSegment,
  isRepairBackup,
  originalNameOf,
} from '../locate/partition/repair-backup.ts'
import { partitionPath } from '../locate/resolve-path.ts'
import { splitKafkaFileName } from '../locate/files/file-kind.ts'
import type { StandaloneFiles } from './standalone-files.ts'
import type { StandaloneFile } from './standalone-mount.ts'
import { isKnownName } from './standalone-paths.ts'

export interface DirectoryMountContext {
  readonly standalone: StandaloneFiles
  /** Returns the file system with everything that has been mounted so far. */
  readonly fileSystem: () => FileSystem
  /**
   * Whether the directory is in an archive. There, a directory that contains only one other
   * directory stands for that one.
   */
  readonly isInArchive: boolean
  readonly onNote: (text: string) => void
}

/**
 * Mounts a directory of renamed segments as a partition directory, or a directory of such
 * directories as their parent. Throws NotAPartitionError if the files of a partition overlap.
 * @returns the path to use in place of `dir`, or undefined if it is no such directory
 */
export async function mountRenamedDirectory(
  dir: string,
  context: DirectoryMountContext,
): Promise<string | undefined> {
  const fs = context.fileSystem()
  const { joined } = context.standalone
  if (findCutSegment({ fs, dir }) !== undefined) return joined.add(dir, filesOfBackup(dir, context))
  const names = identifiableNamesIn(fs, dir)
  if (names === undefined) return undefined
  const subdirs = names.filter((name) => bestEffort(() => isDirectory(fs, join(dir, name))))
  const partitions = subdirs.filter(isLivePartitionDir)
  if (partitions.some((name) => identifiableNamesIn(fs, join(dir, name)) === undefined))
    return undefined
  const found = new Map<string, readonly StandaloneFile[]>()
  for (const name of partitions) found.set(name, await filesOfLog(join(dir, name), context))
  if ([...found.values()].some((files) => files.length > 0)) return joined.addParent(dir, found)
  // A subdirectory with ordinary Kafka files rules out mounting. For example, the parent of a
  // cluster's log directories stands for those.
  if (subdirs.some((name) => identifiableNamesIn(fs, join(dir, name)) === undefined))
    return undefined
  const isWrapper = context.isInArchive && subdirs.length === 1
  const hasLogsBelow = subdirs.length > 0 && holdsLogsBelow(fs, dir)
  const files = hasLogsBelow ? [] : await filesOfLog(dir, context)
  if (files.length > 0) return joined.add(dir, files)
  return isWrapper ? mountRenamedDirectory(`${dir}/${subdirs[0]}`, context) : undefined
}

/**
 * Returns the files of a repair's backup under their original names, so that the end of a truncated
 * segment is read like a whole segment.
 */
function filesOfBackup(
  dir: string,
  { standalone, fileSystem }: DirectoryMountContext,
): readonly StandaloneFile[] {
  const fs = fileSystem()
  const names = new Set(fs.list(dir).filter((name) => !isDirectory(fs, join(dir, name))))
  return [...names].flatMap((name) => {
    const kafkaName = originalNameOf(name)
    const { stem, suffix } = splitKafkaFileName(kafkaName)
    // The indexes of a truncated segment describe the whole file, and do not match its end alone.
    const isStale = (suffix === '.index' || suffix === '.timeindex') && !names.has(`${stem}.log`)
    return isStale ? [] : standalone.storedFile(join(dir, name), kafkaName)
  })
}

/**
 * Returns the entries of a directory that may be identified by their contents. Returns undefined
 * where only names may count: beside an ordinary segment, and in any directory in which a broker or
 * a repair goes by the names.
 */
function identifiableNamesIn(fs: FileSystem, dir: string): readonly string[] | undefined {
  // A directory that cannot be read is reported later, when the path is resolved.
  return bestEffort(() => {
    if (!isDirectory(fs, dir) || isLogDir(fs, dir) || isRepairBackup({ fs, dir })) return undefined
    if (isLivePartitionDir(basename(resolve(dir))) && logDirOf(fs, dir) !== undefined)
      return undefined
    const names = fs.list(dir)
    const isOrdinary = (name: string): boolean =>
      name === UNFINISHED_NAME || (isKnownName(name) && splitKafkaFileName(name).suffix === '.log')
    if (names.some(isOrdinary)) return undefined
    return names.filter((name) => !name.startsWith('.') && name !== '__MACOSX')
  })
}

/**
 * Identifies the files of a directory, and returns those that form its log. Returns none if the
 * directory has no segment.
 */
async function filesOfLog(
  dir: string,
  context: DirectoryMountContext,
): Promise<readonly StandaloneFile[]> {
  const { standalone, onNote } = context
  const fs = context.fileSystem()
  const paths = (identifiableNamesIn(fs, dir) ?? []).map((name) => join(dir, name))
  const kinds = new Map(paths.map((path) => [path, standalone.likenessOf(path)]))
  if (![...kinds.values()].includes('log')) return []
  const segments: SegmentFile[] = []
  const leftOut: string[] = []
  for (const [path, kind] of kinds) {
    if (kind === 'other') continue
    const log = await standalone.mountFound(path)
    // A mounted archive appears as a directory, and is later reported like any other skipped
    // directory.
    if (log === undefined && !isDirectory(context.fileSystem(), path)) leftOut.push(path)
    else if (log !== undefined) {
      const partition = partitionPath(context.fileSystem(), resolve(dirname(log)), dirname(log))
      segments.push({ partition, segment: offsetOfFileName(basename(log)) ?? 0n })
    }
  }
  const { placed, overlapping, unplaced } = arrangeByOffset(segments)
  if (overlapping.length > 0) {
    throw new NotAPartitionError(`${dir} is not one partition: ${overlapText(overlapping)}`, {
      file: dir,
      hint: `name the files that you want, such as ${shellQuoted(standalone.toDisplayText(overlapping.map(logPathOf)[0] ?? ''))}`,
    })
  }
  if (placed.length === 0) return []
  for (const log of unplaced.map(logPathOf))
    if (context.fileSystem().stat(log)?.size !== 0) leftOut.push(standalone.toDisplayText(log))
  if (leftOut.length > 0)
    onNote(`the log in ${dir} is read without ${namesText(leftOut)}, where no batch was found`)
  for (const text of guessNotes(fs, dir, placed)) onNote(text)
  const files = placed.flatMap(({ file }) => standalone.filesOf(logPathOf(file)))
  const taken = new Set(files.flatMap(({ kafkaName, bytes }) => (bytes ? kafkaName : [])))
  for (const path of paths) {
    const kafkaName = basename(path).replace(/\.gz$/, '')
    const { kind = 'log' } = parseFileName(kafkaName) ?? {}
    if (kind === 'log' || taken.has(kafkaName)) continue
    taken.add(kafkaName)
    files.push(await standalone.sideFile(path, kafkaName))
  }
  return files
}
