/**
 * Checks the directory that a writer such as `append` is told to write to. The directory may be
 * named like a partition (`orders-0`), or be a freely named log (`events`), which no broker opens.
 */
import { basename, dirname, resolve } from 'node:path'
import { InvalidArgumentError } from '../../../base/errors.ts'
import { bestEffort } from '../../../base/machine-failure.ts'
import {
  diskFileSystem,
  type FileSystem,
  freeNameRefusal,
  hasWriterFiles,
  holdsSegments,
  isLogDir,
  isDirectory,
  isConfirmedLogWithSegments,
  isNamedPartition,
  isValidTopicName,
  type NameRefusal,
  parsePartitionDir,
  partitionDirName,
  refuseUnfinished,
} from '../../../storage/index.ts'
import { refuseLinkOutOfLogDir } from './links.ts'
import { isRepairBackup } from '../partition/repair-backup.ts'
import { followPath } from '../resolve-path.ts'
import { refuseVolume } from '../nested-log-dirs.ts'

/**
 * Returns the absolute path of a partition directory to append to, which may not exist yet.
 * Symbolic links are followed as by `resolvePath`.
 *
 * Throws InvalidArgumentError for a path that cannot be a log, and for a link that leads out of its
 * log directory unless `followLinks` is set.
 */
export function destinationOf(
  path: string,
  options: { readonly followLinks: boolean },
  fs: FileSystem = diskFileSystem,
): string {
  const hint = 'give the directory of one partition, such as data/orders-0'
  const found = fs.stat(resolve(path)) === undefined ? undefined : followPath(fs, path)
  const dir = found?.absolute ?? resolve(path)
  if (found?.isFile === true) throw new InvalidArgumentError(`${path} is not a directory`, { hint })
  const refusal = isPartitionName(dir) ? undefined : refusalOf(fs, path, dir)
  if (refusal !== undefined)
    throw new InvalidArgumentError(`${path || '""'} ${refusal.reason}`, { hint: refusal.hint })
  refuseUnfinished(fs, path, dir)
  if (found !== undefined && !holdsSegments(fs, dir)) refuseVolume(fs, dir, path)
  if (found !== undefined && !options.followLinks)
    refuseLinkOutOfLogDir(fs, { dir, displayPath: path })
  return dir
}

/**
 * Throws InvalidArgumentError if the partitions of a new topic would be created inside an existing
 * log, where no command would read them with that log. This happens if the user forgets the
 * destination, so that the last match of a shell pattern is taken for it.
 */
export function refuseTopicInLog(logDir: string, topic: string): void {
  const fs = diskFileSystem
  let dir = resolve(logDir)
  while (!fs.exists(dir) && dir !== dirname(dir)) dir = dirname(dir)
  if (!isDirectory(fs, dir) || isLogDir(fs, dir)) return
  const isPartition = isPartitionName(dir) && isNamedPartition(fs, dir)
  // A user may be allowed to write to a directory but not to list it. A directory that cannot be
  // listed is not assumed to be a log.
  if (!isPartition && bestEffort(() => isConfirmedLogWithSegments(fs, dir)) !== true) return
  const isLogDirItself = dir === resolve(logDir)
  if (isLogDirItself && fs.list(dir).some((name) => parsePartitionDir(name)?.topic === topic))
    return
  if (!isLogDirItself && !hasWriterFiles(fs, dir)) return
  throw new InvalidArgumentError(
    `${logDir} is ${isLogDirItself ? 'a partition' : `inside the partition ${dir}`}, and cannot hold the topic ${topic}`,
    { file: logDir, hint: 'with --topic, the destination is a directory of partitions' },
  )
}

/**
 * Returns the reason why a writer refuses a directory that is not named like a partition, or
 * undefined if it accepts the directory.
 */
function refusalOf(fs: FileSystem, path: string, dir: string): NameRefusal | undefined {
  // The pattern matches an empty string (an unset variable), `-` for standard input, `host:port`
  // and a URL.
  if (/^(-?$|[\w.-]{2,}:(\d+$|\/\/))/.test(path))
    return {
      reason: 'does not name a directory',
      hint: 'give a directory on the disk, such as ./events',
    }
  if (parsePartitionDir(basename(dir))?.suffix !== undefined)
    return {
      reason: 'is named like a partition that Kafka deletes, moves or has set aside',
      hint: 'give it another name',
    }
  if (isRepairBackup({ fs, dir }))
    return { reason: 'is the backup of a repair', hint: 'give the directory of its partition' }
  return freeNameRefusal(fs, dir)
}

/**
 * Classifies a destination that is not named like a partition: it has a `log`, only `segments` that
 * were copied there, or no segments, so that the log would be `new`. Returns undefined for a path
 * that a writer refuses, and for a path that is named like a partition.
 */
export function classifyFreelyNamed(path: string): 'log' | 'segments' | 'new' | undefined {
  const fs = diskFileSystem
  const dir = resolve(path)
  if (isPartitionName(dir) || refusalOf(fs, path, dir) !== undefined) return undefined
  if (!holdsSegments(fs, dir)) return 'new'
  return isConfirmedLogWithSegments(fs, dir) ? 'log' : 'segments'
}

/**
 * Returns the valid `topic-partition` name that is closest to the name of a directory, or
 * `orders-0` if there is none.
 */
export function partitionNameFor(dir: string): string {
  const name = basename(dir).replaceAll(/[^\w.-]/g, '_')
  // A number with more than four digits is unlikely to be a partition number.
  const [, topic = name, partition = '0'] = /^(.*?[^-_.\d])[-_.]*(\d{0,4})$/.exec(name) ?? []
  return isValidTopicName(topic) ? partitionDirName(topic, Number(partition)) : 'orders-0'
}

/**
 * Whether the last part of a path is a valid `topic-partition` name without a suffix such as
 * `-delete`.
 */
export function isPartitionName(path: string): boolean {
  const parsedName = parsePartitionDir(basename(resolve(path)))
  return (
    parsedName !== undefined &&
    parsedName.suffix === undefined &&
    isValidTopicName(parsedName.topic)
  )
}
