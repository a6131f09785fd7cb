import { basename, dirname } from 'node:path'
import { bestEffort, ifIntact } from '../../base/machine-failure.ts'
import type { FileSystem } from '../../storage/index.ts'
import {
  findSegments,
  mapPaths,
  type SegmentFiles,
  segmentsIn,
} from '../../sources/locate/segment-files.ts'
import type { IndexType, SegmentIndex } from '../../sources/locate/segment-index.ts'
import { partitionsAt, type Source } from '../../sources/locate/source.ts'
import { checkIndexes, type IndexCheck } from '../verify/indexes.ts'
import { dumpEntries } from './entries.ts'
import { dumpFile, type DumpPiece } from './file.ts'
import type { DumpFormat } from './format.ts'
import { segmentEntries, segmentIndexes } from './index-entries.ts'
import { believedHeaders } from '../../sources/scan/believed-headers.ts'
import { type IndexMap, mapIndexes } from './index-map.ts'
import { type IndexRow, indexRows } from './index-rows.ts'
import {
  type Dumped,
  dumpHeld,
  type DumpItem,
  heldPartitionsOf,
  orFailure,
} from './held-partition.ts'
import { type ResolvedPath, resolvePath, shownOn } from '../../sources/locate/resolve-path.ts'
import type { ListedPartition } from '../../sources/locate/live-partition.ts'
import { usedSizeOf } from '../../sources/locate/used-sizes.ts'
import { namedFormat, namedTarget } from './named-files.ts'
import { survey } from '../../sources/locate/survey.ts'
import { readOrOmit } from '../../sources/omission.ts'

/** The indexes of one segment. Each call of a function reads the files again, entry by entry. */
export interface IndexDump {
  readonly kind: 'indexes'
  /** The path of the log, and its size without preallocated space; undefined if it is absent. */
  readonly log: string
  readonly logBytes: number | undefined
  readonly indexes: readonly SegmentIndex[]
  /** Undefined if none was asked for. */
  readonly check: IndexCheck | undefined
  readonly rows: () => Iterable<IndexRow>
  /** Where the entries point, if the log is cut into so many cells. */
  readonly map: (cells: number) => IndexMap
  readonly entries: (index: SegmentIndex) => ReturnType<typeof dumpEntries>
  /** With the slots that Kafka's tool shows. */
  readonly asKafka: (format: DumpFormat) => Iterable<DumpPiece>
}

export interface IndexDumpOptions {
  readonly types: readonly IndexType[]
  /** Check each entry against the log. */
  readonly check: boolean
}

/** The indexes of each segment of a source, as `render` shows them. */
export function* dumpIndexes(
  source: Source,
  options: IndexDumpOptions,
  render: (dump: IndexDump) => Iterable<Dumped>,
): Generator<Dumped, void, void> {
  const { fs, logTargets } = source
  const held = heldPartitionsOf(logTargets)
  const dumpOf = (on: FileSystem, files: SegmentFiles): IndexDump =>
    indexDumpOf(
      on,
      mapPaths(files, (each) => shownOn(fs, each)),
      options,
    )
  const renderNamed = (dump: IndexDump): Iterable<Dumped> =>
    render(source.mounts === undefined ? dump : namedDump(source, dump))
  function* ofPath(target: string | ResolvedPath): Generator<Dumped, void, void> {
    const found = typeof target === 'string' ? ifIntact(() => resolvePath(target, fs)) : target
    const path = typeof target === 'string' ? target : target.shown
    const partitions = found === undefined || found.kind === 'file' ? [] : partitionsAt(found)
    if (partitions.some(({ hasLog }) => hasLog)) {
      for (const partition of partitions)
        yield* dumpHeld({ source, held, partition }, segmentsToDump(dumpOf, renderNamed))
    } else
      for (const files of findSegments(fs, path))
        yield* orFailure(() => renderNamed(dumpOf(fs, files)))
  }
  try {
    for (const path of logTargets) yield* orFailure(() => ofPath(path))
  } finally {
    held.close()
  }
  // A path that cannot be resolved was reported above.
  readOrOmit(source.omissions.add, () => survey(source, 'logs'))
}

/** A dump with the paths that the user named. */
function namedDump(source: Source, dump: IndexDump): IndexDump {
  const { log, indexes, check } = dump
  return {
    ...dump,
    log: source.shown(log),
    indexes: indexes.map((index) => ({ ...index, target: namedTarget(source, index.target) })),
    check: check && {
      ...check,
      problems: check.problems.map((each) => ({
        ...each,
        file: source.shown(each.file),
        message: source.shown(each.message),
      })),
    },
    entries: (index) => dump.entries(indexes.find(({ type }) => type === index.type) ?? index),
    asKafka: (format) => dump.asKafka(namedFormat(source, format)),
  }
}

/** The segments of a partition in order. One that a broker has changed during its check is checked once more before it is shown. */
function segmentsToDump(
  dumpOf: (fs: FileSystem, files: SegmentFiles) => IndexDump,
  render: (dump: IndexDump) => Iterable<Dumped>,
): (listed: ListedPartition) => readonly DumpItem[] {
  return ({ fs, shown }) =>
    segmentsIn(fs, shown).map((files) => ({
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

export function indexDumpOf(
  fs: FileSystem,
  segment: SegmentFiles,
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
      // The offset index only saves reading the batches.
      const hidden = types.includes('offset')
        ? []
        : (bestEffort(() => segmentIndexes(fs, segment, ['offset'])) ?? [])
      const mapped = {
        logBytes: usedBytes(),
        rows: () => indexRows(segmentEntries(fs, [...indexes, ...hidden])),
        headers: () => believedHeaders(fs, segment.log),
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
