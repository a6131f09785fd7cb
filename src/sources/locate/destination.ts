import { basename, resolve } from 'node:path'
import { InvalidArgumentError } from '../../base/errors.ts'
import {
  diskFileSystem,
  type FileSystem,
  isValidTopicName,
  parsePartitionFolder,
  segmentBases,
} from '../../storage/index.ts'
import { refuseLinkOutOfRoot } from './links.ts'
import { follow } from './resolve-path.ts'
import { refuseVolume } from './below.ts'

/**
 * The absolute path of a partition directory to append to, which may not exist yet. Links are followed as by `resolvePath`.
 *
 * Throws InvalidArgumentError for a path that is not named topic-partition or is not a directory, and for a link out of its data
 * root unless `followLinks` is set.
 */
export function destinationOf(
  path: string,
  options: { readonly followLinks: boolean },
  fs: FileSystem = diskFileSystem,
): string {
  const hint = 'give the directory of one partition, such as data/orders-0'
  const found = fs.stat(resolve(path)) === undefined ? undefined : follow(fs, path)
  const dir = found?.absolute ?? resolve(path)
  if (found?.isFile === true) throw new InvalidArgumentError(`${path} is not a directory`, { hint })
  if (!isPartitionName(dir)) {
    throw new InvalidArgumentError(`${path} is not named topic-partition`, { hint })
  }
  if (found !== undefined && segmentBases(fs, dir).length === 0) refuseVolume(fs, dir, path)
  if (found !== undefined && !options.followLinks) refuseLinkOutOfRoot(fs, { dir, shown: path })
  return dir
}

/** Whether a path ends in topic-partition. */
export function isPartitionName(path: string): boolean {
  const folder = parsePartitionFolder(basename(resolve(path)))
  return folder !== undefined && folder.suffix === undefined && isValidTopicName(folder.topic)
}
