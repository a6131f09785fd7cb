/**
 * The work of the `dump` command. It finds the files at the paths that the user named (the
 * `Source`), applies the range, and dumps each file with operations/dump/file.ts. Files are pinned
 * (kept open) while they are dumped, so that a running broker cannot take them away. At the end it
 * records what the paths lack, such as lost offsets, as omissions that mark the output as
 * incomplete (sources/omission.ts).
 */
import { dirname, resolve } from 'node:path'
import { weaklyMemoized } from '../../base/collections/memoized.ts'
import { logDirOf, type FileSystem, hasLiveWriter } from '../../storage/index.ts'
import {
  type DumpTarget,
  dumpTargetsIn,
  requireDumpTarget,
} from '../../sources/locate/files/dump-target.ts'
import { partitionsAt, type Source } from '../../sources/locate/source.ts'
import { type DecoderChoice, withDecoder } from '../../read/print/decoder-choice.ts'
import { dumpPieces, type FileDumpOptions, hasBatches, topicOfFile } from './file.ts'
import type { DumpFormat } from './format.ts'
import {
  type DumpEvent,
  dumpPinned,
  pinnedPartitionsOf,
  orFailure,
  pathWithTopicIds,
} from './pinned-partition.ts'
import {
  type PartitionPath,
  type ResolvedPath,
  resolvePath,
} from '../../sources/locate/resolve-path.ts'
import type { NeededFiles } from '../../sources/locate/partition/pinned-topics.ts'
import type { ListedPartition } from '../../sources/locate/partition/live-partition.ts'
import { PinnedFiles } from '../../sources/scan/pinned-files.ts'
import { NotAPartitionError } from '../../base/errors.ts'
import { withDisplayPaths, displayTarget } from './display-paths.ts'
import { type DumpRange, isCutOff, RangeSearch } from './range.ts'
import type { DecodersOf } from '../../formats/decode/decoding.ts'
import { RecordDecoder } from '../../formats/decode/record-decoder.ts'
import { findUnusedSpace } from '../../sources/losses/preallocated.ts'
import { reportMissing } from '../../sources/losses/loss-report.ts'
import { survey } from '../../sources/locate/survey.ts'
import { readOrOmit } from '../../sources/omission.ts'

export interface SourceDumpOptions extends Omit<
  FileDumpOptions,
  'isBeingWritten' | keyof PerFileOptions
> {
  readonly decoder: DecoderChoice
  readonly decodersOf?: DecodersOf | undefined
  /**
   * The range of offsets and times to dump. If it is given, only the batches that overlap it are
   * printed, and files without batches are left out.
   */
  readonly range?: DumpRange | undefined
  /** The text that is printed between two files. */
  readonly separator: string
}

/** The options that differ from file to file. */
type PerFileOptions = Pick<FileDumpOptions, 'range' | 'recordDecoder'>
type FilePieces = (target: DumpTarget, part?: PerFileOptions) => Generator<DumpEvent, void, void>

/**
 * The files to dump from one directory, and the search that locates the range in them. `search` is
 * undefined if there is no range.
 */
interface DumpPlan {
  readonly targets: readonly DumpTarget[]
  readonly search: RangeSearch | undefined
}

/**
 * Yields all files of a source in the given format. A path or file that cannot be read is yielded
 * as a problem, and the dump continues.
 */
export function* dumpSource(
  source: Source,
  format: DumpFormat,
  { decoder, decodersOf, range, separator, ...options }: SourceDumpOptions,
): Generator<DumpEvent, void, void> {
  const { fs } = source
  const logTargets = source.logTargets.map(pathWithTopicIds)
  const pinned = pinnedPartitionsOf(logTargets)
  const namedFiles = new PinnedFiles(fs)
  let dumpedFileCount = 0
  /** Whether `maxBytes` has cut off a file that has more batches in the range. */
  let isLimited = false
  /**
   * For each partition directory, the lowest offset at which a lost record could have been in the
   * range.
   */
  const lossesFromByDir = new Map<string, bigint>()
  /**
   * Yields the output of one file (its pieces: text, problems and pauses), after the separator.
   * `part` has the options that differ from file to file.
   */
  function* dumpOneFile(
    fileFs: FileSystem,
    target: DumpTarget,
    part: PerFileOptions = {},
  ): Generator<DumpEvent, void, void> {
    const partitionDir = dirname(resolve(target.path))
    const isBeingWritten = hasLiveWriter(fs, partitionDir, logDirOf(fs, partitionDir))
    const namedTarget = displayTarget(source, target)
    const encodings = withDecoder(options.encodings, decoder, topicOfFile(namedTarget))
    const all = dumpPieces(fileFs, target, withDisplayPaths(source, format), {
      ...options,
      ...part,
      encodings,
      isBaseGuessed: namedTarget.baseOffset === undefined,
      isBeingWritten,
    })
    try {
      // With a range, look ahead by two pieces. A file that yields only its heading has no batch in
      // the range, and is left out.
      const first = range === undefined ? [] : [all.next().value, all.next().value]
      if (first.includes(undefined)) return
      if (dumpedFileCount++ > 0) yield { kind: 'text', text: separator }
      for (const part of [first, all]) {
        for (const piece of part) {
          // Zeros at the end of a preallocated segment are unused space, and not damage.
          const space =
            piece?.kind === 'problem' &&
            findUnusedSpace({ fs: fileFs, dir: partitionDir }, piece.error)
          if (space) {
            if (space.note !== undefined) source.note(space.note)
          } else if (piece !== undefined) yield piece
        }
      }
    } finally {
      all.return()
    }
  }
  function planOf({ fs, dir }: PartitionPath, targets: readonly DumpTarget[]): DumpPlan {
    return { targets, search: range && new RangeSearch(fs, dir, targets, range) }
  }
  const planOfListing = weaklyMemoized((listed: ListedPartition) =>
    planOf(listed, dumpTargetsIn(listed.fs, listed.displayPath)),
  )
  /**
   * Returns the function that dumps a file of this partition. It leaves out files that are outside
   * the range, and calls `dumpOneFile` for the others.
   */
  function fileDumperOf(partition: PartitionPath, { targets, search }: DumpPlan): FilePieces {
    if (search !== undefined) lossesFromByDir.set(partition.dir, search.lossesFrom)
    const recordDecoder =
      decodersOf && new RecordDecoder(partition, decodersOf({ partitionDir: partition }))
    return function* (target, part): Generator<DumpEvent, void, void> {
      // The offsets in a KRaft snapshot are not those of the log beside it.
      if (search !== undefined && target.kind !== 'log' && targets.length > 1) return
      const found = hasBatches(target) ? search?.rangeIn(target) : undefined
      if (search !== undefined && found === undefined) return
      if (found !== undefined && options.maxBytes !== undefined)
        isLimited ||= isCutOff(partition.fs, target, found, options.maxBytes)
      yield* dumpOneFile(partition.fs, target, { range: found, recordDecoder, ...part })
      const note = recordDecoder?.takeNote()
      if (note !== undefined) source.note(note)
    }
  }
  /**
   * Names the files of a partition that must be pinned: all of them, or only those that the range
   * concerns.
   */
  const needed: NeededFiles = (listed) => {
    const { targets, search } = planOfListing(listed)
    if (search === undefined) return [...listed.fs.filesOf({}), ...targets.map(({ name }) => name)]
    return listed.fs.filesOf({ from: search.lossesFrom, to: range?.endOffset })
  }
  function* dumpPath(path: string | ResolvedPath): Generator<DumpEvent, void, void> {
    const found = typeof path === 'string' ? resolvePath(path, fs) : path
    if (found.kind === 'file') {
      const target = requireDumpTarget(found)
      if (range !== undefined && !hasBatches(target))
        source.note(`${found.displayPath} is left out, because a range selects only batches`)
      const partition = { ...found.partition, fs: namedFiles }
      return yield* fileDumperOf(partition, planOf(partition, [target]))(target)
    }
    const before = dumpedFileCount
    const partitions = found.kind === 'partition' ? [found] : found.partitions
    if (found.kind === 'data-root' && range === undefined)
      for (const target of dumpTargetsIn(fs, found.displayPath))
        yield* orFailure(() => dumpOneFile(fs, target))
    for (const partition of partitions)
      yield* dumpPinned({ source, pinned, partition, needed }, (listed) => {
        const plan = planOfListing(listed)
        const piecesOf = fileDumperOf(listed, plan)
        return plan.targets.map((target) => ({
          name: target.name,
          pieces: () => piecesOf(target),
          // The second read only confirms damage, so it does not decode the records.
          reread: () => piecesOf(target, { recordDecoder: undefined }),
        }))
      })
    if (dumpedFileCount === before && partitions.every(({ hasLog }) => !hasLog))
      throw new NotAPartitionError(`${found.displayPath} holds no file that can be dumped`, {
        file: found.displayPath,
      })
  }
  let hasProblem = false
  try {
    namedFiles.pin(
      logTargets.flatMap((it) => (typeof it !== 'string' && it.kind === 'file' ? it.path : [])),
    )
    for (const path of logTargets) {
      for (const piece of orFailure(() => dumpPath(path))) {
        hasProblem ||= piece.kind === 'problem'
        yield piece
      }
    }
  } finally {
    pinned.close()
    namedFiles.release()
  }
  if (isLimited) {
    source.note(
      'batches of this range lie beyond --max-bytes, which counts from the start of each file; --until-offset limits a range',
    )
  } else if (range !== undefined && dumpedFileCount === 0 && !hasProblem)
    source.note('no batch is in this range')
  // The survey records which files the named paths lack. `source.chosen` holds the resolved paths
  // that the command reads. A path that cannot be resolved was already reported above.
  const chosen = readOrOmit(source.omissions.add, () => source.chosen)
  if (chosen !== undefined) readOrOmit(source.omissions.add, () => survey(source, 'files'))
  for (const found of chosen ?? [])
    for (const each of found.kind === 'file' ? [] : partitionsAt(found))
      reportMissing(source.omissions, each, (missing) =>
        missing.within({ from: lossesFromByDir.get(each.dir), to: range?.endOffset }),
      )
}
