import { basename, dirname, resolve } from 'node:path'
import { METADATA_TOPIC } from '../../internal-topics/metadata/log.ts'
import {
  CorruptBatchError,
  CorruptIndexError,
  type KafkatsError,
  StorageIoError,
} from '../../base/errors.ts'
import { isDataError } from '../../base/machine-failure.ts'
import { type FileSystem, parseFileName, parsePartitionFolder } from '../../storage/index.ts'
import type { IndexType } from '../../sources/locate/segment-index.ts'
import { dumpEntries, indexUse } from './entries.ts'
import type { DumpFormat, DumpFormatOptions, DumpText } from './format.ts'
import { checkIndexes } from '../verify/indexes.ts'
import { segmentIndexes } from './index-entries.ts'
import { dumpLog } from './log.ts'
import { segmentFiles } from '../../sources/locate/segment-files.ts'
import type { DumpKind, DumpTarget } from '../../sources/locate/file-target.ts'
import type { FileRange } from './range.ts'
import { type DumpPause, withDecoded } from './decoding.ts'
import type { RecordDecoder } from '../../formats/decode/record-decoder.ts'

/** The topic whose records a file holds: snapshots of KRaft hold metadata, for others the directory decides. */
export function topicOf(target: DumpTarget): string {
  if (target.kind === 'kraft-snapshot') return METADATA_TOPIC
  const folder = basename(dirname(resolve(target.path)))
  return parsePartitionFolder(folder)?.topic ?? folder
}

export function hasBatches({ kind }: DumpTarget): boolean {
  return kind === 'log' || kind === 'kraft-snapshot'
}

export interface FileDumpOptions extends DumpFormatOptions {
  /** As Kafka's tool does: batches with a wrong checksum are shown, and those zero slots of an index that it shows. */
  readonly asKafka: boolean
  readonly skipDamaged: boolean
  readonly maxBytes?: number | undefined
  /** See `LogDumpOptions`. */
  readonly isBaseGuessed?: boolean | undefined
  readonly range?: FileRange | undefined
  /** Decodes keys and values. */
  readonly recordDecoder?: RecordDecoder | undefined
  /** Another process is appending to the log: an incomplete last batch is not damage. */
  readonly isBeingWritten: boolean
  /** Compare the entries of an index with the log beside it, if there is one, as Kafka's tool does. */
  readonly checkIndexes: boolean
}

/** Text to print, or damage to report. */
export type DumpOutput =
  | { readonly kind: 'text'; readonly text: string }
  | { readonly kind: 'problem'; readonly error: KafkatsError }

/** The same as a format returns it: bytes are valid until the next piece is requested. */
export type DumpPiece =
  | DumpPause
  | { readonly kind: 'text'; readonly text: DumpText }
  | { readonly kind: 'problem'; readonly error: KafkatsError }

/** {@link dumpPieces} with strings only. */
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
 * All of a file in a format. Damage comes as a `problem` in its place, after everything that precedes it; it comes last
 * unless the options ask to continue. Throws StorageIoError if the file cannot be read.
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
      yield* dumpOthers(fs, target, format, options)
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
      if (item.isDamage || !isBeingWritten) yield { kind: 'problem', error: item.error }
      continue
    }
    count++
    try {
      const shown = recordDecoder === undefined ? item : yield* withDecoded(item, recordDecoder)
      for (const piece of format.batch(shown, target, options)) yield text(piece)
    } catch (error) {
      if (!isDataError(error)) throw error
      if (skipDamaged && !asKafka) {
        yield* shallow(format.batch({ ...item, valid: false }, target, { ...options, deep: false }))
      }
      // The checksum was wrong, which is reported next and explains this error, too.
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

function* shallow(pieces: Iterable<DumpText>): Generator<DumpPiece, void, void> {
  for (const piece of pieces) yield text(piece)
}

function* dumpOthers(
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
  const segment = segmentFiles(dirname(target.path), name.baseOffset, name.suffix)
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
