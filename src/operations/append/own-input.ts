import { join, resolve } from 'node:path'
import { inputError, type Inputs } from '../../sources/locate/inputs.ts'
import {
  diskFileSystem as fs,
  isFolder,
  isLivePartitionFolder,
  isLogFolder,
  logFileName,
  parsePartitionFolder,
  segmentBases,
} from '../../storage/index.ts'

type Target =
  | { readonly dir: string }
  | { readonly root: string; readonly topic: string | undefined }

/** Throws InvalidArgumentError if an append would write into what it reads, which could go on until the disk is full. */
export function refuseOwnInput(target: Target, inputs: Inputs, hint: string): void {
  if ('root' in target && inputs.includes(target.root) && isLogFolder(fs, resolve(target.root)))
    throw inputError(target.root, 'name a directory outside that log')
  for (const dir of partitionsOf(target).filter((each) => isFolder(fs, each))) {
    // An input may be another hard link of the active segment.
    const active = join(dir, logFileName(segmentBases(fs, dir).at(-1) ?? 0n))
    // Of a cluster's directories, another one may hold the replica that is read.
    const written = [dir, active, ...('root' in target ? [target.root] : [])]
    const read = written.find((path) => inputs.includes(path))
    if (read !== undefined) throw inputError(read, hint)
  }
}

function partitionsOf(target: Target): string[] {
  if ('dir' in target) return [target.dir]
  const root = resolve(target.root)
  return (isFolder(fs, root) ? fs.list(root) : [])
    .filter(
      (name) => isLivePartitionFolder(name) && parsePartitionFolder(name)?.topic === target.topic,
    )
    .map((name) => join(root, name))
}
