/**
 * Dumps a single file, for the commands `dump` and `dump-index`. It reads the file's batches or
 * entries, lets a `DumpFormat` turn them into text, and yields that text together with the damage
 * that it finds.
 */
import { basename, dirname, resolve } from 'node:path'
import { METADATA_TOPIC } from '../../kafka/internal-topics/metadata/metadata-log.ts'
import {
  CorruptBatchError,
  CorruptIndexError,
  type KafkatsError,
  StorageIoError,
} from '../../base/errors.ts'
import { isDataError } from '../../base/machine-failure.ts'
import { type FileSystem, parseFileName, parsePartitionDir } from '../../storage/index.ts'
import type { IndexType } from '../../sources/locate/files/segment-index.ts'
import { dumpEntries, indexUse } from './entries.ts'
import type { DumpFormat, DumpFormatOptions, DumpText } from './format.ts'
import { checkIndexes } from '../verify/indexes.ts'
import { segmentIndexes } from './index-entries.ts'
import { dumpLog } from './log.ts'
import { segmentPaths } from '../../sources/locate/files/segment-paths.ts'
import type { DumpKind, DumpTarget } from '../../sources/locate/files/dump-target.ts'
import type { FileRange } from './range.ts'
import { type DumpPause, withDecoded } from './decoding.ts'
import type { RecordDecoder } from '../../formats/decode/record-decoder.ts'

/**
 * Returns the topic whose records a file holds. A KRaft snapshot belongs to the metadata topic. Any
 * other file takes the topic from the name of its directory.
 */
export function topicOfFile(target: DumpTarget): string {
  if (target.kind === 'kraft-snapshot') return METADATA_TOPIC
  const dirName = basename(dirname(resolve(target.path)))
  return parsePartitionDir(dirName)?.topic ?? dirName
}

export function hasBatches({ kind }: DumpTarget): boolean {
  return kind === 'log' || kind === 'kraft-snapshot'
}

export interface FileDumpOptions extends DumpFormatOptions {
  /**
   * Whether to behave like kafka-dump-log.sh, which prints batches with a wrong checksum and the
   * first slot of an index even if it is unused.
   */
  readonly asKafka: boolean
  readonly skipDamaged: boolean
  readonly maxBytes?: number | undefined
  /**
   * Whether the base offset in the file's name is only a guess, because the user's file did not
   * have Kafka's name. The offsets of its batches are then not checked against it.
   */
  readonly isBaseGuessed?: boolean | undefined
  readonly range?: FileRange | undefined
  /** The decoder for keys and values, or undefined to leave them as bytes. */
  readonly recordDecoder?: RecordDecoder | undefined
  /**
   * Whether another process is appending to the log. An incomplete last batch is then not damage.
   */
  readonly isBeingWritten: boolean
  /**
   * Whether to check the entries of an index against the `.log` file beside it, if there is one, as
   * kafka-dump-log.sh does.
   */
  readonly checkIndexes: boolean
}

/** Text to print, or damage to report. */
export type DumpOutput =
  | { readonly kind: 'text'; readonly text: string }
  | { readonly kind: 'problem'; readonly error: KafkatsError }

/**
 * One step of a dump: text to print, damage to report, or a pause to await. Unlike in `DumpOutput`,
 * the text may be a buffer, which is valid only until the next piece is requested.
 */
export type DumpPiece =
  | DumpPause
  | { readonly kind: 'text'; readonly text: DumpText }
  | { readonly kind: 'problem'; readonly error: KafkatsError }

/** Dumps a file like {@link dumpPieces}, but without a decoder and with all text as strings. */
export function* dumpFile(
  fs: FileSystem,
  target: DumpTarget,
  format: DumpFormat,
  options: Omit<FileDumpOptions, 'recordDecoder'>,
): Generator<DumpOutput, void, void> {
  for (const piece of dumpPieces(fs, target, format, options)) {
    if (piece.kind === 'pause') continue
    yield piece.kind === 'text' ? { kind: 'text', text: piece.text.toString() } : piece
  }
}

/**
 * Yields the content of a file in the given format. Damage is yielded as a `problem`, after the
 * text of everything that precedes it, and ends the dump unless the options ask to continue. Throws
 * StorageIoError if the file cannot be read.
 */
export function* dumpPieces(
  fs: FileSystem,
  target: DumpTarget,
  format: DumpFormat,
  options: FileDumpOptions,
): Generator<DumpPiece, void, void> {
  yield text(format.begin(target))
  try {
    if (hasBatches(target)) {
      yield* dumpBatches(fs, target, format, options)
    } else {
      yield* dumpEntryFile(fs, target, format, options)
    }
  } catch (error) {
    if (!isDataError(error) || error instanceof StorageIoError) throw error
    yield { kind: 'problem', error }
  }
}

function* dumpBatches(
  fs: FileSystem,
  target: DumpTarget,
  format: DumpFormat,
  options: FileDumpOptions,
): Generator<DumpPiece, void, void> {
  const { deep, skipDamaged, asKafka, maxBytes, isBeingWritten, recordDecoder } = options
  const items = dumpLog(fs, target.path, {
    whole: deep,
    skipDamaged,
    showInvalid: asKafka || skipDamaged,
    unproven: deep && skipDamaged && !asKafka,
    isBeingWritten,
    maxBytes,
    range: options.range,
    isBaseGuessed: options.isBaseGuessed,
  })
  let count = 0
  for (const item of items) {
    if (item.kind === 'damage') {
      yield { kind: 'problem', error: item.error }
      continue
    }
    if (item.kind === 'tail') {
      yield text(format.tail(item.bytes, target))
      // An incomplete last batch is not reported if it may be an append in progress.
      if (item.isDamage || !isBeingWritten) yield { kind: 'problem', error: item.error }
      continue
    }
    count++
    try {
      const decodedItem =
        recordDecoder === undefined ? item : yield* withDecoded(item, recordDecoder)
      for (const piece of format.batch(decodedItem, target, options)) yield text(piece)
    } catch (error) {
      if (!isDataError(error)) throw error
      // The records cannot be printed, so the batch's header is printed alone, marked as invalid.
      if (skipDamaged && !asKafka) {
        yield* textPieces(
          format.batch({ ...item, valid: false }, target, { ...options, deep: false }),
        )
      }
      // If the batch has a wrong checksum, `dumpLog` reports that next, and it explains this error
      // too. Without `skipDamaged` the dump ends before that report, so the error is reported here
      // as a corrupt batch.
      if (item.valid) yield { kind: 'problem', error }
      if (!skipDamaged) {
        if (!item.valid)
          yield { kind: 'problem', error: new CorruptBatchError(error.message, error) }
        return
      }
    }
  }
  if (count === 0 && options.range === undefined) yield text(format.empty(target))
}

function* textPieces(pieces: Iterable<DumpText>): Generator<DumpPiece, void, void> {
  for (const piece of pieces) yield text(piece)
}

function* dumpEntryFile(
  fs: FileSystem,
  target: DumpTarget,
  format: DumpFormat,
  options: FileDumpOptions,
): Generator<DumpPiece, void, void> {
  let count = 0
  const unused = unusedSlots(fs, target)
  for (const entry of dumpEntries(fs, target, options)) {
    count++
    yield text(format.entry(entry, target, options))
  }
  if (count === 0) yield text(format.empty(target))
  if (unused > 0) yield text(format.unused(unused, target))
  if (options.checkIndexes) yield* indexProblems(fs, target)
}

const INDEX_TYPE: Readonly<Partial<Record<DumpKind, IndexType>>> = {
  'offset-index': 'offset',
  'time-index': 'time',
  'txn-index': 'txn',
}

function* indexProblems(fs: FileSystem, target: DumpTarget): Generator<DumpPiece, void, void> {
  const type = INDEX_TYPE[target.kind]
  const name = parseFileName(target.name)
  if (type === undefined || name?.baseOffset === undefined) return
  const segment = segmentPaths(dirname(target.path), name.baseOffset, name.suffix)
  if (!fs.exists(segment.log)) return
  const { problems } = checkIndexes(fs, segment, segmentIndexes(fs, segment, [type]))
  for (const { file, message } of problems) {
    yield { kind: 'problem', error: new CorruptIndexError(message, { file }) }
  }
}

function unusedSlots(fs: FileSystem, { kind, path }: DumpTarget): number {
  if (kind !== 'offset-index' && kind !== 'time-index') return 0
  const { slots, used } = indexUse(fs, path, kind)
  return slots - used
}

function text(value: DumpText): DumpPiece {
  return { kind: 'text', text: value }
}
