import { dirname, resolve } from 'node:path'
import { ifReadable } from '../../internal-topics/placement/directories.ts'
import { dataRootOf, type FileSystem, hasLiveWriter } from '../../storage/index.ts'
import { dumpTargets } from '../../sources/locate/file-target.ts'
import { findSegments, mapPaths, type SegmentFiles } from '../../sources/locate/segment-files.ts'
import type { IndexType, SegmentIndex } from '../../sources/locate/segment-index.ts'
import type { Source } from '../../sources/locate/source.ts'
import { type DecoderChoice, withDecoder } from '../../sources/read/decoder-choice.ts'
import { checkIndexes, type IndexCheck } from '../verify/indexes.ts'
import { dumpEntries } from './entries.ts'
import { dumpFile, type DumpPiece, dumpPieces, type FileDumpOptions, topicOf } from './file.ts'
import type { DumpFormat } from './format.ts'
import { segmentEntries, segmentIndexes } from './index-entries.ts'
import { type IndexRow, indexRows } from './index-rows.ts'

/** A path or a file that could not be read. The others still are. */
export interface DumpFailure {
  readonly kind: 'problem'
  readonly error: unknown
}

export interface SourceDumpOptions extends Omit<FileDumpOptions, 'isBeingWritten'> {
  readonly decoder: DecoderChoice
  /** What stands between two files. */
  readonly separator: string
}

/** All files of a source in a format. */
export function* dumpSource(
  source: Source,
  format: DumpFormat,
  { decoder, separator, ...options }: SourceDumpOptions,
): Generator<DumpPiece | DumpFailure, void, void> {
  const { fs, logPaths } = source
  let isFirst = true
  for (const path of logPaths) {
    for (const target of (yield* orFailure(() => dumpTargets(fs, path))) ?? []) {
      if (!isFirst) yield { kind: 'text', text: separator }
      isFirst = false
      const folder = dirname(resolve(target.path))
      const isBeingWritten = hasLiveWriter(fs, folder, dataRootOf(fs, folder))
      const encodings = withDecoder(options.encodings, decoder, topicOf(target))
      try {
        yield* dumpPieces(fs, target, format, { ...options, encodings, isBeingWritten })
      } catch (error) {
        yield { kind: 'problem', error }
      }
    }
  }
  // A path that cannot be resolved was reported above.
  ifReadable(() => source.checkChosenLogs())
}

/** The indexes of one segment. Each call of a function reads the files again, entry by entry. */
export interface IndexDump {
  readonly kind: 'indexes'
  /** The path of the log, and its size; undefined if it is absent. */
  readonly log: string
  readonly logBytes: number | undefined
  readonly indexes: readonly SegmentIndex[]
  /** Undefined if none was asked for. */
  readonly check: IndexCheck | undefined
  readonly rows: () => Iterable<IndexRow>
  readonly entries: (index: SegmentIndex) => ReturnType<typeof dumpEntries>
  /** With the slots that Kafka's tool shows. */
  readonly asKafka: (format: DumpFormat) => Iterable<DumpPiece>
}

export interface IndexDumpOptions {
  readonly types: readonly IndexType[]
  /** Check each entry against the log. */
  readonly check: boolean
}

/** The indexes of each segment of a source. */
export function* dumpIndexes(
  source: Source,
  options: IndexDumpOptions,
): Generator<IndexDump | DumpFailure, void, void> {
  for (const path of source.logPaths) {
    for (const found of (yield* orFailure(() => findSegments(source.fs, path))) ?? []) {
      const segment = mapPaths(found, (each) => source.shown(each))
      const dump = yield* orFailure(() => indexDumpOf(source.fs, segment, options))
      if (dump !== undefined) yield dump
    }
  }
}

export function indexDumpOf(
  fs: FileSystem,
  segment: SegmentFiles,
  { types, check }: IndexDumpOptions,
): IndexDump {
  const indexes = segmentIndexes(fs, segment, types)
  return {
    kind: 'indexes',
    log: segment.log,
    get logBytes() {
      return fs.stat(segment.log)?.size
    },
    indexes,
    check: check ? checkIndexes(fs, segment, indexes) : undefined,
    rows: () => indexRows(segmentEntries(fs, indexes)),
    entries: ({ target }) => dumpEntries(fs, target, { asKafka: false, allowOddBytes: true }),
    *asKafka(format) {
      for (const { target } of indexes.filter(({ exists }) => exists)) {
        yield* dumpFile(fs, target, format, {
          deep: false,
          printData: false,
          encodings: { key: 'utf8', value: 'utf8' },
          asKafka: true,
          skipDamaged: false,
          isBeingWritten: false,
          checkIndexes: check,
        })
      }
    },
  }
}

function* orFailure<T>(work: () => T): Generator<DumpFailure, T | undefined, void> {
  try {
    return work()
  } catch (error) {
    yield { kind: 'problem', error }
    return undefined
  }
}
