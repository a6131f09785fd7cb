/**
 * Finds segments whose file names do not match the offsets of their batches, because somebody has
 * renamed or swapped them. It also provides a file system that shows them under the right names, so
 * that a reader that skips damage can read them in order. Nothing on the disk is changed.
 */
import { basename, dirname, join, resolve } from 'node:path'
import { isDataError } from '../../base/machine-failure.ts'
import { MAGIC_VALUE_V2 } from '../../records/layout.ts'
import {
  type FileSystem,
  logFileName,
  offsetIndexFileName,
  RenamingFileSystem,
  snapshotFileName,
  timeIndexFileName,
  txnIndexFileName,
  segmentBases,
} from '../../storage/index.ts'
import { uncheckedHeaders } from './unchecked-headers.ts'

const SEGMENT_FILES = [logFileName, offsetIndexFileName, timeIndexFileName, txnIndexFileName]

/**
 * The misnamed segments of a partition: a map from the base offset in a segment's name to the base
 * offset that it should have.
 */
export type MisnamedSegments = ReadonlyMap<bigint, bigint>

interface NamedSegment {
  readonly namedOffset: bigint
  /** The confirmed base offset of the segment's first batch; undefined if there is none. */
  readonly first: bigint | undefined
}

/**
 * Finds the misnamed segments of a partition. A segment counts as misnamed only if all of these are
 * true:
 *
 * - Its first batch begins below its name, or not below the next segment's name.
 * - The second batch or a producer snapshot confirms the offset of the first.
 * - With the corrected names, all segments follow each other without overlap.
 */
export function findMisnamedSegments(fs: FileSystem, dir: string): MisnamedSegments {
  const segments = segmentBases(fs, dir).map((name) => ({
    namedOffset: name,
    first: firstOffset(fs, dir, name),
  }))
  const right = new Map<bigint, bigint>()
  for (const [i, { namedOffset, first }] of segments.entries()) {
    const next = segments[i + 1]?.namedOffset
    if (first !== undefined && (first < namedOffset || (next !== undefined && first >= next))) {
      right.set(namedOffset, first)
    }
  }
  const isRight = right.size > 0 && followEachOther(fs, dir, segments, right)
  return isRight ? right : new Map()
}

function followEachOther(
  fs: FileSystem,
  dir: string,
  segments: readonly NamedSegment[],
  right: MisnamedSegments,
): boolean {
  const ordered = segments
    .map(({ namedOffset }) => ({ name: namedOffset, base: right.get(namedOffset) ?? namedOffset }))
    .sort((a, b) => (a.base < b.base ? -1 : a.base > b.base ? 1 : 0))
  let end = -1n
  for (const { name, base } of ordered) {
    if (base < end) return false
    const last = lastOffset(fs, join(dir, logFileName(name)))
    end = last === undefined || last < base ? base + 1n : last + 1n
  }
  return true
}

/**
 * Returns the base offset of a segment's first batch if the second batch or a producer snapshot
 * confirms it, and otherwise undefined.
 */
function firstOffset(fs: FileSystem, dir: string, name: bigint): bigint | undefined {
  let first: BatchOffsetRange | undefined
  for (const batch of offsetRanges(fs, join(dir, logFileName(name)))) {
    if (first !== undefined) return batch.first === first.last + 1n ? first.first : undefined
    first = batch
    if (fs.exists(join(dir, snapshotFileName(batch.first)))) return batch.first
  }
  return undefined
}

function lastOffset(fs: FileSystem, path: string): bigint | undefined {
  let last: bigint | undefined
  for (const range of offsetRanges(fs, path)) last = range.last
  return last
}

interface BatchOffsetRange {
  readonly first: bigint
  /** The last offset of the batch, inclusive. */
  readonly last: bigint
}

/**
 * Yields the offsets in the headers of a segment's batches, up to the first damage or legacy
 * message.
 */
function* offsetRanges(fs: FileSystem, path: string): Generator<BatchOffsetRange, void, void> {
  try {
    for (const batch of uncheckedHeaders(fs, path)) {
      if (batch.magic !== MAGIC_VALUE_V2) return
      yield { first: batch.baseOffset, last: batch.lastOffset }
    }
  } catch (error) {
    if (!isDataError(error)) throw error
  }
}

/**
 * A view for reading a partition directory, in which the files of each segment have the name that
 * matches its batches.
 */
class CorrectedNamesFileSystem extends RenamingFileSystem {
  readonly #dir: string
  /** A map from the right name of a file to the name that it has on the disk. */
  readonly #actual = new Map<string, string>()

  constructor(below: FileSystem, dir: string, names: MisnamedSegments) {
    super(below)
    this.#dir = resolve(dir)
    for (const [name, right] of names) {
      for (const fileName of SEGMENT_FILES) this.#actual.set(fileName(right), fileName(name))
    }
  }

  protected override actual(path: string): string {
    const actual = this.#actual.get(basename(path))
    return actual === undefined || dirname(resolve(path)) !== this.#dir
      ? path
      : join(dirname(path), actual)
  }

  override list(dir: string): string[] {
    const names = this.below.list(dir)
    if (resolve(dir) !== this.#dir) return names
    const moved = new Set(this.#actual.values())
    const right = [...this.#actual].flatMap(([name, actual]) =>
      names.includes(actual) ? [name] : [],
    )
    return [...names.filter((name) => !moved.has(name)), ...right].sort()
  }
}

/**
 * Returns a file system on which the segments of a partition have the names that match their
 * batches. That is `fs` itself if none is misnamed.
 */
export function withRightNames(
  fs: FileSystem,
  dir: string,
  names = findMisnamedSegments(fs, dir),
): FileSystem {
  return names.size === 0 ? fs : new CorrectedNamesFileSystem(fs, dir, names)
}
