/**
 * The work of the `redact` command. It copies partition directories with their structure and their
 * damage, but with letters in place of all keys, values and headers (operations/copy/redaction.ts).
 */
import { basename, dirname, join } from 'node:path'
import { closeAfter } from '../../base/close-after.ts'
import { zeroedBuffer } from '../../base/platform/allocation.ts'
import {
  MAGIC_POSITION,
  MAGIC_VALUE_V2,
  MAX_OFFSET_DELTA,
  RECORD_BATCH_OVERHEAD,
} from '../../records/layout.ts'
import {
  copyAndSync,
  type FileSystem,
  LOG_SUFFIX,
  LogWalk,
  OFFSET_INDEX_ENTRY_BYTES,
  OFFSET_INDEX_SUFFIX,
  offsetOfFileName,
  type OpenFile,
  parseFileName,
} from '../../storage/index.ts'
import type { PartitionPath } from '../../sources/locate/resolve-path.ts'
import type { Source } from '../../sources/locate/source.ts'
import { walkToEnd } from '../../sources/operation.ts'
import { isBatchDamage } from '../../read/damage.ts'
import { Redaction } from './redaction.ts'
import { copyEach, type CopyDestination } from './destination-dirs.ts'
import { findUnusedSpace } from '../../sources/losses/preallocated.ts'
import { reportMissing } from '../../sources/losses/loss-report.ts'
import { survey } from '../../sources/locate/survey.ts'

/** The size limit of an index, which is read whole. */
const MAX_SMALL_BYTES = 64 * 1024 * 1024
/**
 * The names of files that hold records: segments and metadata snapshots, also those that are about
 * to be deleted or are not in place yet.
 */
const RECORD_FILE_NAME = /\.(?:log|checkpoint)(?:\.(?:deleted|cleaned|swap|tmp|part))?$/
const PIECE_BYTES = 1024 * 1024

/** The result of redacting one partition directory. */
export interface RedactedPartition {
  readonly partition: string
  readonly copy: string
  readonly batches: number
  readonly bytes: number
  /** The number of damaged ranges, which are damaged in the copy too. */
  readonly damaged: number
  /** The files that were not copied, because their format is unknown and they may hold anything. */
  readonly leftOut: readonly string[]
}

/** Makes a redacted copy of each partition of a source in the directory `output`. */
export function redactSource(
  source: Source,
  options: { readonly output: string; readonly secret: string; readonly signal: AbortSignal },
): Promise<readonly RedactedPartition[]> {
  const { output: path, signal } = options
  const redaction = new Redaction(options.secret)
  // Lost offsets are no error here, because the user has asked for a copy that shows the losses of
  // its source.
  source.omissions.excuse('lost')
  const logs = source.logs()
  for (const { partition, segment } of logs) if (segment !== undefined) source.noteWhole(partition)
  survey(source, 'files')
  const partitions = [
    ...new Set(logs.map(({ partition, joined }) => joined?.log.whole ?? partition)),
  ]
  for (const partition of partitions) reportMissing(source.omissions, partition)
  const named = partitions.map((partitionDir) => ({ ...partitionDir, partitionDir }))
  const onNote = (text: string): void => source.note(text)
  return copyEach(named, { path, flag: '--output' }, { signal, onNote }, (_, listed, to) =>
    walkToEnd(redactPartition(listed, to, redaction), { signal }),
  )
}

/**
 * Copies the files of a partition directory with their damage, but without keys, values and headers. Uncompressed logs keep every
 * byte position; offset indexes follow those of compressed ones.
 *
 * Yields the bytes that it has written, after each mebibyte.
 */
export function* redactPartition(
  source: Pick<PartitionPath, 'fs' | 'name' | 'dir'>,
  { dir: target, displayPath, fs: disk }: CopyDestination,
  redaction: Redaction,
): Generator<number, RedactedPartition, void> {
  const { fs } = source
  /**
   * The new positions of the batches that moved, keyed by the name of the log file and then by the
   * old position.
   */
  const moves = new Map<string, ReadonlyMap<number, number>>()
  const totals = { batches: 0, bytes: 0, damaged: 0 }
  const leftOut: string[] = []
  // Logs come before the indexes that need their positions.
  const names = fs
    .list(source.dir)
    .filter((name) => fs.stat(join(source.dir, name))?.isFile === true)
  for (const name of names.filter((each) => RECORD_FILE_NAME.test(each))) {
    moves.set(
      name,
      yield* redactLog({ fs, disk }, join(source.dir, name), join(target, name), redaction, totals),
    )
  }
  for (const name of names) {
    if (RECORD_FILE_NAME.test(name) || name.startsWith('.lock')) continue
    const from = join(source.dir, name)
    const to = join(target, name)
    const kind = parseFileName(name)?.kind
    if (kind === undefined) leftOut.push(name)
    else if (kind !== 'offset-index') copyAndSync(fs, from, to, disk)
    else copyIndex({ fs, disk }, from, to, moves.get(name.replace(OFFSET_INDEX_SUFFIX, LOG_SUFFIX)))
  }
  disk.syncDirectory(target)
  return { partition: source.name, copy: displayPath, ...totals, leftOut }
}

/** The file systems of the source (`fs`) and of the copy (`disk`). */
interface FileSystems {
  readonly fs: FileSystem
  readonly disk: FileSystem
}

/**
 * Writes the redacted copy of one log file.
 * @returns the new position of each batch that moved, keyed by its old position
 */
function* redactLog(
  { fs, disk }: FileSystems,
  from: string,
  to: string,
  redaction: Redaction,
  totals: { batches: number; bytes: number; damaged: number },
): Generator<number, ReadonlyMap<number, number>, void> {
  const source = fs.open(from, 'read')
  const target = disk.open(to, 'create-new')
  const base = offsetOfFileName(basename(from)) ?? 0n
  let first = base
  const walk = new LogWalk(source, {
    read: 'checked',
    bounds: () => ({ first, last: first + BigInt(MAX_OFFSET_DELTA) }),
  })
  const moved = new Map<number, number>()
  let at = 0
  let yieldedAt = 0
  try {
    for (let event = walk.next(); event !== undefined; event = walk.next()) {
      if (at - yieldedAt >= PIECE_BYTES) yield totals.bytes + (yieldedAt = at)
      const { position } = event
      if (at !== position) moved.set(position, at)
      if (event.kind === 'batch') {
        const batch = walk.whole(event.batch)
        first = batch.lastOffset + 1n
        const bytes = redactedOrMasked(() => redaction.batch(batch), batch.buffer, redaction)
        target.write(bytes, at)
        at += bytes.length
        totals.batches++
      } else {
        at += maskRange(source, target, { from: position, end: event.end, at }, redaction)
        const log = { fs, dir: dirname(from) }
        if (findUnusedSpace(log, event.problem.error) === undefined) totals.damaged++
      }
    }
    target.sync()
  } finally {
    walk.close()
    source.close()
    target.close()
  }
  totals.bytes += at
  return moved
}

/**
 * Runs `redact`. If the batch has a valid checksum but malformed records, its bytes are masked like
 * damaged ones instead.
 */
function redactedOrMasked(redact: () => Buffer, bytes: Buffer, redaction: Redaction): Buffer {
  try {
    return redact()
  } catch (error) {
    if (!isBatchDamage(error)) throw error
    return redaction.damaged(bytes, true)
  }
}

/**
 * Copies a damaged range with its contents masked.
 * @returns the length of the range
 */
function maskRange(
  source: OpenFile,
  target: OpenFile,
  range: { readonly from: number; readonly end: number; readonly at: number },
  redaction: Redaction,
): number {
  const buffer = zeroedBuffer(Math.min(PIECE_BYTES, range.end - range.from))
  for (let position = range.from; position < range.end;) {
    const length = source.read(buffer, 0, Math.min(buffer.length, range.end - position), position)
    if (length === 0) break
    const piece = buffer.subarray(0, length)
    const isStart = position === range.from && length >= RECORD_BATCH_OVERHEAD
    const hasHeader = isStart && piece[MAGIC_POSITION] === MAGIC_VALUE_V2
    target.write(redaction.damaged(piece, hasHeader), range.at + position - range.from)
    position += length
  }
  return range.end - range.from
}

function copyIndex(
  { fs, disk }: FileSystems,
  from: string,
  to: string,
  moved: ReadonlyMap<number, number> | undefined,
): void {
  const bytes = fs.readFile(from, MAX_SMALL_BYTES)
  for (let at = 4; at + 4 <= bytes.length; at += OFFSET_INDEX_ENTRY_BYTES) {
    const position = moved?.get(bytes.readInt32BE(at))
    if (position !== undefined) bytes.writeInt32BE(position, at)
  }
  closeAfter(disk.open(to, 'create-new'), (file) => {
    file.write(bytes, 0)
    file.sync()
  })
}
