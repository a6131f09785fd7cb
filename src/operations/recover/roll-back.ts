/**
 * Rolls back unfinished work for the `recover` command. A command that must write all its records
 * or none keeps a journal until it has finished (storage/journal/journal.ts), and leaves it
 * behind if it is killed.
 */
import { join, resolve } from 'node:path'
import { createRegisteredPartitions } from '../../kafka/internal-topics/placement/create-registered-partitions.ts'
import { followPath } from '../../sources/locate/resolve-path.ts'
import { holdsSegments, isDirectory, describeJournal, rollBackAll } from '../../storage/index.ts'
import type { RepairOptions } from '../repair/run-repair.ts'

/**
 * Removes what killed commands have written at a path, as their journals describe it. The logs that
 * remain need recovery, as after any kill.
 * @returns false if no log is left at the path
 */
export function rollBackAt(
  path: string,
  options: RepairOptions,
  onNote: (text: string) => void,
): boolean {
  const { fs } = options
  const dir = isDirectory(fs, resolve(path)) ? followPath(fs, path).absolute : resolve(path)
  const wasDir = isDirectory(fs, dir)
  const rolledBack = rollBackAll(fs, dir, options)
  for (const work of rolledBack) {
    if (work.kind === 'copy') createRegisteredPartitions(fs, work.dir, Object.keys(work.partitions))
    onNote(`${describeJournal(work)} in ${path} was taken back`)
  }
  // The path is not a directory, which the recovery that follows will report.
  if (rolledBack.length === 0 && !wasDir) return true
  if (rolledBack.length === 0) onNote(`nothing in ${path} is unfinished`)
  if (!isDirectory(fs, dir)) return false
  return ['.', ...fs.list(dir)].some((name) => holdsSegments(fs, join(dir, name)))
}
