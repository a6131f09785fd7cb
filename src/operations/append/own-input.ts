import { join, resolve } from 'node:path'
import { inputError, type Inputs } from '../../sources/locate/destinations/inputs.ts'
import {
  diskFileSystem as fs,
  isDirectory,
  isLivePartitionDir,
  isConfirmedLogWithSegments,
  logFileName,
  parsePartitionDir,
  segmentBases,
} from '../../storage/index.ts'

/** The destination of an append: one partition directory, or a topic in a log directory. */
type Target =
  | { readonly dir: string }
  | { readonly logDir: string; readonly topic: string | undefined }

/**
 * Throws InvalidArgumentError if an append would write to a log that it also reads, which could go
 * on until the disk is full.
 * @param inputs the paths that the command reads
 * @param hint the advice for the error
 */
export function refuseOwnInput(target: Target, inputs: Inputs, hint: string): void {
  if (
    'logDir' in target &&
    inputs.includes(target.logDir) &&
    isConfirmedLogWithSegments(fs, resolve(target.logDir))
  )
    throw inputError(target.logDir, 'name a directory outside that log')
  for (const dir of partitionsOf(target).filter((each) => isDirectory(fs, each))) {
    // The active segment is checked separately, because an input may be another hard link to it.
    const active = join(dir, logFileName(segmentBases(fs, dir).at(-1) ?? 0n))
    // The log directory is checked too. If the inputs are the log directories of a cluster, the
    // replica that is read may be in another one of them.
    const written = [dir, active, ...('logDir' in target ? [target.logDir] : [])]
    const read = written.find((path) => inputs.includes(path))
    if (read !== undefined) throw inputError(read, hint)
  }
}

function partitionsOf(target: Target): string[] {
  if ('dir' in target) return [target.dir]
  const logDir = resolve(target.logDir)
  return (isDirectory(fs, logDir) ? fs.list(logDir) : [])
    .filter((name) => isLivePartitionDir(name) && parsePartitionDir(name)?.topic === target.topic)
    .map((name) => join(logDir, name))
}
