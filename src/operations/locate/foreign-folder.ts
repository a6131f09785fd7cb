import { basename, dirname, resolve } from 'node:path'
import { InvalidArgumentError } from '../../errors.ts'
import { type FileSystem, isDataRoot, parsePartitionFolder } from '../../storage/index.ts'

/**
 * Refuses a directory in a log directory: brokers refuse to start when the log directory holds a directory that is not a partition. Inside
 * a partition directory it is allowed.
 *
 * @param option the flag that named the directory, for the hint; none if it was an argument
 * Throws InvalidArgumentError.
 */
export function refuseStrangerInDataRoot(fs: FileSystem, folder: string, option?: string): void {
  for (let path = resolve(folder); ; path = dirname(path)) {
    const parent = dirname(path)
    if (parent === path) return
    const root = isDataRoot(fs, path) ? path : isDataRoot(fs, parent) ? parent : undefined
    if (root === undefined) continue
    if (root === parent && parsePartitionFolder(basename(path)) !== undefined) return
    throw new InvalidArgumentError(
      `${folder} is in the log directory ${root}: brokers refuse to start when it holds a directory that is not a partition`,
      {
        file: folder,
        hint: `name a directory elsewhere${option === undefined ? '' : ` with ${option}`}`,
      },
    )
  }
}

/** The same for a directory that a command creates if it is missing. */
export function refuseNewStranger(fs: FileSystem, folder: string, option?: string): void {
  if (!fs.exists(resolve(folder))) refuseStrangerInDataRoot(fs, folder, option)
}
