/**
 * The work of the `dump-index` command. It goes through the segments at the paths that the user
 * named, and hands the indexes of each to a renderer (render/dump/index-text.ts or
 * render/dump/index-ndjson.ts). On request it also checks their entries against the `.log` file.
 */
import { basename, dirname } from 'node:path'
import { bestEffort, ifIntact } from '../../base/machine-failure.ts'
import type { FileSystem } from '../../storage/index.ts'
import {
  findSegments,
  mapPaths,
  type SegmentPaths,
  segmentPathsIn,
} from '../../sources/locate/files/segment-paths.ts'
import type { IndexType, SegmentIndex } from '../../sources/locate/files/segment-index.ts'
import { partitionsAt, type Source } from '../../sources/locate/source.ts'
import { checkIndexes, type IndexCheck } from '../verify/indexes.ts'
import { dumpEntries } from '../dump/entries.ts'
import { dumpFile, type DumpPiece } from '../dump/file.ts'
import type { DumpFormat } from '../dump/format.ts'
import { segmentEntries, segmentIndexes } from '../dump/index-entries.ts'
import { uncheckedHeaders } from '../../sources/scan/unchecked-headers.ts'
import { type IndexMap, mapIndexes } from './map.ts'
import { type IndexRow, indexRows } from './rows.ts'
import {
  type DumpEvent,
  dumpPinned,
  type DumpItem,
  pinnedPartitionsOf,
  orFailure,
} from '../dump/pinned-partition.ts'
import { type ResolvedPath, resolvePath, toDisplayText } from '../../sources/locate/resolve-path.ts'
import type { ListedPartition } from '../../sources/locate/partition/live-partition.ts'
import { usedSizeOf } from '../../sources/locate/partition/used-sizes.ts'
import { withDisplayPaths, displayTarget } from '../dump/display-paths.ts'
import { survey } from '../../sources/locate/survey.ts'
import { readOrOmit } from '../../sources/omission.ts'

/**
 * The indexes of one segment, with the views of them that a renderer can ask for. Each call of one
 * of its functions reads the files again, entry by entry.
 */
export interface IndexDump {
  readonly kind: 'indexes'
  /** The path of the segment's `.log` file. */
  readonly log: string
  /** The size of the `.log` file without preallocated space, or undefined if the file is absent. */
  readonly logBytes: number | undefined
  readonly indexes: readonly SegmentIndex[]
  /**
   * The result of checking the entries against the `.log` file, or undefined if no check was
   * requested.
   */
  readonly check: IndexCheck | undefined
  /** Returns the entries of all selected indexes, merged by offset. */
  readonly rows: () => Iterable<IndexRow>
  /**
   * Divides the `.log` file into `cells` equal parts, and counts the entries that point into each.
   */
  readonly map: (cells: number) => IndexMap
  /** Returns the entries in use in one index. */
  readonly entries: (index: SegmentIndex) => ReturnType<typeof dumpEntries>
  /** Dumps each existing index in `format`, with the slots that kafka-dump-log.sh would print. */
  readonly asKafka: (format: DumpFormat) => Iterable<DumpPiece>
}

export interface IndexDumpOptions {
  readonly types: readonly IndexType[]
  /** Whether to check each entry against the `.log` file. */
  readonly check: boolean
}

/**
 * Yields the output of `render` for each segment of a source. A path or segment that cannot be read
 * is yielded as a problem, and the dump continues. The files of a partition are kept open while it
 * is dumped, so that a running broker cannot take them away (operations/dump/pinned-partition.ts).
 */
export function* dumpIndexes(
  source: Source,
  options: IndexDumpOptions,
  render: (dump: IndexDump) => Iterable<DumpEvent>,
): Generator<DumpEvent, void, void> {
  const { fs, logTargets } = source
  const pinned = pinnedPartitionsOf(logTargets)
  const dumpOf = (segmentFs: FileSystem, files: SegmentPaths): IndexDump =>
    indexDumpOf(
      segmentFs,
      mapPaths(files, (each) => toDisplayText(fs, each)),
      options,
    )
  const renderNamed = (dump: IndexDump): Iterable<DumpEvent> =>
    render(source.mounts === undefined ? dump : withDisplayNames(source, dump))
  function* dumpPath(target: string | ResolvedPath): Generator<DumpEvent, void, void> {
    const found = typeof target === 'string' ? ifIntact(() => resolvePath(target, fs)) : target
    const path = typeof target === 'string' ? target : target.displayPath
    const partitions = found === undefined || found.kind === 'file' ? [] : partitionsAt(found)
    if (partitions.some(({ hasLog }) => hasLog)) {
      for (const partition of partitions)
        yield* dumpPinned({ source, pinned, partition }, segmentsToDump(dumpOf, renderNamed))
    } else
      for (const files of findSegments(fs, path))
        yield* orFailure(() => renderNamed(dumpOf(fs, files)))
  }
  try {
    for (const path of logTargets) yield* orFailure(() => dumpPath(path))
  } finally {
    pinned.close()
  }
  // The survey records which logs the named paths lack, as omissions that mark the output as
  // incomplete (sources/omission.ts). A path that cannot be resolved was already reported above.
  readOrOmit(source.omissions.add, () => survey(source, 'logs'))
}

/**
 * Returns the dump with the paths as the user gave them, in place of the paths under which streams,
 * archives and buckets are mounted.
 */
function withDisplayNames(source: Source, dump: IndexDump): IndexDump {
  const { log, indexes, check } = dump
  return {
    ...dump,
    log: source.toDisplayText(log),
    indexes: indexes.map((index) => ({ ...index, target: displayTarget(source, index.target) })),
    check: check && {
      ...check,
      problems: check.problems.map((each) => ({
        ...each,
        file: source.toDisplayText(each.file),
        message: source.toDisplayText(each.message),
      })),
    },
    entries: (index) => dump.entries(indexes.find(({ type }) => type === index.type) ?? index),
    asKafka: (format) => dump.asKafka(withDisplayPaths(source, format)),
  }
}

/**
 * Returns a function that lists the segments of a partition in order, as items to dump. If the
 * check of a segment finds problems and a broker has changed its files meanwhile, the segment is
 * checked again before it is rendered.
 */
function segmentsToDump(
  dumpOf: (fs: FileSystem, files: SegmentPaths) => IndexDump,
  render: (dump: IndexDump) => Iterable<DumpEvent>,
): (listed: ListedPartition) => readonly DumpItem[] {
  return ({ fs, displayPath }) =>
    segmentPathsIn(fs, displayPath).map((files) => ({
      name: basename(files.log),
      pieces: () => {
        const dump = dumpOf(fs, files)
        const names = [files.log, files.offsetIndex, files.timeIndex].map((path) => basename(path))
        const isInDoubt = (dump.check?.problemCount ?? 0) > 0 && fs.hasChangedAmong(names)
        const checked = isInDoubt ? dumpOf(fs, files) : dump
        return fs.isOutdated ? [] : render(checked)
      },
    }))
}

/** Describes the indexes of one segment, and checks them at once if `check` is set. */
export function indexDumpOf(
  fs: FileSystem,
  segment: SegmentPaths,
  { types, check }: IndexDumpOptions,
): IndexDump {
  const indexes = segmentIndexes(fs, segment, types)
  const usedBytes = (): number =>
    usedSizeOf({ fs, dir: dirname(segment.log) }, basename(segment.log))
  return {
    kind: 'indexes',
    log: segment.log,
    get logBytes() {
      return fs.exists(segment.log) ? usedBytes() : undefined
    },
    indexes,
    check: check ? checkIndexes(fs, segment, indexes) : undefined,
    rows: () => indexRows(segmentEntries(fs, indexes)),
    map(cells) {
      // The map uses the offset index even if the user has not selected it. That only saves reading
      // the batches, so a failure to open it is ignored.
      const unselected = types.includes('offset')
        ? []
        : (bestEffort(() => segmentIndexes(fs, segment, ['offset'])) ?? [])
      const mapped = {
        logBytes: usedBytes(),
        rows: () => indexRows(segmentEntries(fs, [...indexes, ...unselected])),
        headers: () => uncheckedHeaders(fs, segment.log),
      }
      return mapIndexes(mapped, cells)
    },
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
