import { basename, dirname, join } from 'node:path'
import {
  type FileChange,
  type FileSystem,
  isZero,
  logFileName,
  parseFileName,
  segmentBases,
  snapshotFileName,
  TIME_INDEX_ENTRY_BYTES,
  timeIndexFileName,
} from '../../storage/index.ts'
import { METADATA_FOLDER } from '../../internal-topics/metadata/log.ts'
import { FindingReporter, isAtLeast } from '../../sources/finding.ts'
import { resultOf } from '../../sources/operation.ts'
import { verifyPartition } from '../verify/partition.ts'
import type { RoutineContext } from './routine.ts'

const SINGLE_CHECKS = 8

/**
 * Tells the valid files of a partition that recovery or `reindex` rebuilds from damaged ones, by asking `verify`. The distance between index
 * entries restarts whenever a log is opened, and snapshots remember records that are gone, so a rebuilt file can differ from a valid one.
 */
export class ValidFiles {
  #isClosed: boolean | undefined
  /** The files with a warning or worse, by the base offset of the checked segment; by undefined for the whole log. */
  readonly #faulty = new Map<bigint | undefined, ReadonlySet<string>>()

  has({ path, sizeBefore, sizeAfter }: FileChange, context: RoutineContext): boolean {
    const { kind, baseOffset } = parseFileName(basename(path)) ?? {}
    if (kind === undefined || kind === 'log' || kind === 'kraft-snapshot') return false
    if (sizeBefore === undefined || sizeAfter === undefined) return false
    const dir = dirname(path)
    // A log that needs recovery anyway is not read a second time.
    if (!(this.#isClosed ??= isClosed(dir, context))) return false
    const isIndex = kind === 'offset-index' || kind === 'time-index'
    // Each check lists the directory and reads its snapshots, so many segments share one.
    const segment = isIndex && this.#faulty.size < SINGLE_CHECKS ? baseOffset : undefined
    const faulty = this.#faulty.get(segment) ?? faultyFiles(dir, segment, context)
    this.#faulty.set(segment, faulty)
    // A batch that contradicts the leader epochs or a snapshot is reported at its log.
    return isIndex ? !faulty.has(path) : faulty.size === 0
  }
}

/** Whether recovery keeps every byte of the segments, and the log has what closing it leaves. */
function isClosed(dir: string, { before, after, logEndOffset }: RoutineContext): boolean {
  const bases = segmentBases(before, dir)
  const logs = bases.map((base) => join(dir, logFileName(base)))
  if (logs.some((log) => before.stat(log)?.size !== after.stat(log)?.size)) return false
  if (staysUntrimmed(dir) && before.exists(join(dir, snapshotFileName(logEndOffset)))) return true
  const index = join(dir, timeIndexFileName(bases.at(-1) ?? 0n))
  return before.exists(index) && !endsWithZeros(before, index)
}

/** Since Kafka 4.4, a stop writes the producer snapshot of the metadata log, and leaves its indexes preallocated. */
function staysUntrimmed(dir: string): boolean {
  return basename(dir) === METADATA_FOLDER
}

function endsWithZeros(fs: FileSystem, path: string): boolean {
  const file = fs.open(path, 'read')
  try {
    const size = file.size()
    return size > TIME_INDEX_ENTRY_BYTES && isZero(file, size - TIME_INDEX_ENTRY_BYTES, size)
  } finally {
    file.close()
  }
}

function faultyFiles(
  dir: string,
  onlySegment: bigint | undefined,
  { before, logStartOffset }: RoutineContext,
): ReadonlySet<string> {
  const files = new Set<string>()
  const reporter = new FindingReporter(({ file, severity }) => {
    if (isAtLeast(severity, 'warning')) files.add(file)
  })
  const root = {
    logStartOffset,
    recoveryPoint: undefined,
    cleanShutdown: true,
    wasClosed: !staysUntrimmed(dir),
    mayLackTimeIndexes: false,
  }
  resultOf(verifyPartition(before, { dir, deep: false, load: false, root, onlySegment }, reporter))
  return files
}
