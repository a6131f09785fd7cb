import { basename, dirname, join } from 'node:path'
import {
  type FileChange,
  type FileSystem,
  logFileName,
  parseFileName,
  TIME_INDEX_ENTRY_BYTES,
  isZero,
} from '../../storage/index.ts'
import { FindingReporter, isAtLeast } from '../finding.ts'
import { resultOf } from '../operation.ts'
import { verifyPartition } from '../verify/partition.ts'
import type { RoutineContext } from './routine.ts'

/**
 * Tells a valid index that recovery rebuilds from a damaged one. The distance between entries restarts whenever a log is opened, so
 * a rebuilt index differs after any restart. Each segment is checked once, and only if nothing else shows that it needed recovery.
 */
export class ValidIndexes {
  /** The files with a warning or worse, by the base offset of the checked segment. */
  readonly #faulty = new Map<bigint, ReadonlySet<string>>()

  has({ path, sizeBefore, sizeAfter }: FileChange, { before, after }: RoutineContext): boolean {
    const { kind, baseOffset } = parseFileName(basename(path)) ?? {}
    if ((kind !== 'offset-index' && kind !== 'time-index') || baseOffset === undefined) return false
    if (sizeBefore === undefined || sizeAfter === undefined) return false
    const log = join(dirname(path), logFileName(baseOffset))
    if (before.stat(log)?.size !== after.stat(log)?.size || isUntrimmed(before, path)) return false
    const faulty = this.#faulty.get(baseOffset) ?? faultyFiles(before, dirname(path), baseOffset)
    this.#faulty.set(baseOffset, faulty)
    return !faulty.has(path)
  }
}

function isUntrimmed(fs: FileSystem, path: string): boolean {
  const file = fs.open(path, 'read')
  try {
    const size = file.size()
    return size > TIME_INDEX_ENTRY_BYTES && isZero(file, size - TIME_INDEX_ENTRY_BYTES, size)
  } finally {
    file.close()
  }
}

function faultyFiles(fs: FileSystem, dir: string, onlySegment: bigint): ReadonlySet<string> {
  const files = new Set<string>()
  const reporter = new FindingReporter(({ file, severity }) => {
    if (isAtLeast(severity, 'warning')) files.add(file)
  })
  resultOf(verifyPartition(fs, { dir, deep: false, root: undefined, onlySegment }, reporter))
  return files
}
