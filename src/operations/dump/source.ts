import { dirname, resolve } from 'node:path'
import { ifReadable } from '../../base/machine-failure.ts'
import { dataRootOf, type FileSystem, hasLiveWriter, LOG_SUFFIX } from '../../storage/index.ts'
import { type DumpTarget, dumpTargetsIn, needDumpTarget } from '../../sources/locate/file-target.ts'
import { partitionsAt, type Source } from '../../sources/locate/source.ts'
import { type DecoderChoice, withDecoder } from '../../sources/read/decoder-choice.ts'
import { dumpPieces, type FileDumpOptions, topicOf } from './file.ts'
import type { DumpFormat } from './format.ts'
import { type Dumped, type DumpItem, dumpWhileChanging, orFailure } from './changing-files.ts'
import { type ResolvedPath, resolvePath } from '../../sources/locate/resolve-path.ts'
import { type ListedPartition, PartitionDeletedError } from '../../sources/locate/live-partition.ts'
import { segmentEndOf } from '../../sources/scan/segment-probes.ts'
import type { Batch } from '../../records/batch.ts'
import { NotAPartitionError } from '../../base/errors.ts'
import { isDamage } from '../../sources/read/damage.ts'
import { namedFormat, namedTarget } from './named-files.ts'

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
): Generator<Dumped, void, void> {
  const { fs, logTargets } = source
  let count = 0
  function* pieces(
    on: FileSystem,
    target: DumpTarget,
    range: BatchRange = {},
  ): Generator<Dumped, void, void> {
    if (count++ > 0) yield { kind: 'text', text: separator }
    const folder = dirname(resolve(target.path))
    const isBeingWritten = hasLiveWriter(fs, folder, dataRootOf(fs, folder))
    const encodings = withDecoder(options.encodings, decoder, topicOf(namedTarget(source, target)))
    yield* dumpPieces(on, target, namedFormat(source, format), {
      ...options,
      ...range,
      encodings,
      isBeingWritten,
    })
  }
  function* ofPath(path: string | ResolvedPath): Generator<Dumped, void, void> {
    const found = typeof path === 'string' ? resolvePath(path, fs) : path
    if (found.kind === 'file') return yield* pieces(fs, needDumpTarget(found))
    const before = count
    const partitions = found.kind === 'partition' ? [found] : found.partitions
    for (const target of found.kind === 'partition' ? [] : dumpTargetsIn(fs, found.shown))
      yield* orFailure(() => pieces(fs, target))
    for (const partition of partitions)
      yield* dumpWhileChanging(partition, filesToDump(pieces), (text) => source.note(text))
    if (count === before && partitions.every(({ hasLog }) => !hasLog))
      throw new NotAPartitionError(`${found.shown} holds no file that can be dumped`, {
        file: found.shown,
      })
  }
  const isThere = (path: string | ResolvedPath): boolean => fs.exists(shownOf(path))
  const existing = new Set(logTargets.filter(isThere))
  for (const path of logTargets) {
    for (const piece of orFailure(() => ofPath(path))) {
      const isDeleted = piece.kind === 'problem' && existing.has(path) && !isThere(path)
      if (isDeleted && !isDamage(piece.error))
        source.note(new PartitionDeletedError({ shown: shownOf(path) }).message)
      else yield piece
    }
  }
  // A path that cannot be resolved was reported above.
  const chosen = ifReadable(() => source.chosen)
  if (chosen !== undefined) ifReadable(() => source.reportLacks('files'))
  for (const found of chosen ?? [])
    for (const each of found.kind === 'file' ? [] : partitionsAt(found)) source.losses.check(each)
}

function shownOf(path: string | ResolvedPath): string {
  return typeof path === 'string' ? path : path.shown
}

type BatchRange = Pick<FileDumpOptions, 'fromOffset' | 'onBatch'>

/** The files of a partition in the order of their names, and no batch twice. The cleaner moves batches into a file with an earlier name. */
function filesToDump(
  pieces: (fs: FileSystem, target: DumpTarget, range?: BatchRange) => Iterable<Dumped>,
): (listed: ListedPartition) => readonly DumpItem[] {
  let lastName = ''
  let nextOffset = 0n
  let isFirstListing = true
  const onBatch = ({ lastOffset }: Batch): void => void (nextOffset = lastOffset + 1n)
  return ({ fs, dir, shown }) => {
    const all = dumpTargetsIn(fs, shown)
    const isLog = ({ name }: DumpTarget): boolean => name.endsWith(LOG_SUFFIX)
    const begun = all.findLast((target) => isLog(target) && target.name <= lastName)
    const end =
      begun?.baseOffset === undefined ? undefined : segmentEndOf(fs, dir, begun.baseOffset)
    const fromOffset = isFirstListing ? undefined : nextOffset
    isFirstListing = false
    return all
      .filter(
        (target) =>
          target.name > lastName || (target === begun && (end?.nextOffset ?? 0n) > nextOffset),
      )
      .map((target) => ({
        name: target.name,
        pieces: () => {
          if (target.name > lastName) lastName = target.name
          return pieces(fs, target, isLog(target) ? { fromOffset, onBatch } : {})
        },
        again: () => pieces(fs, target),
      }))
  }
}
