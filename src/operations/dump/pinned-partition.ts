/**
 * Dumps a partition that a running broker may change, for the commands `dump` and `dump-index`. The
 * partition's files are pinned, which means kept open so that they stay readable after the broker
 * deletes or replaces them (sources/scan/pinned-files.ts). A change by the broker must not be
 * reported as damage.
 */
import { KafkatsError } from '../../base/errors.ts'
import { messageOf } from '../../base/platform/system-errors.ts'
import { PinnedTopics, type NeededFiles } from '../../sources/locate/partition/pinned-topics.ts'
import {
  type ListedPartition,
  PartitionDeletedError,
  TopicReplacedError,
} from '../../sources/locate/partition/live-partition.ts'
import {
  type PartitionPath,
  type ResolvedPath,
  withTopicId,
} from '../../sources/locate/resolve-path.ts'
import { partitionsAt, type Source } from '../../sources/locate/source.ts'
import type { DumpPiece } from './file.ts'

/** The error of a path or file that could not be read. The dump continues with the other files. */
export interface DumpFailure {
  readonly kind: 'problem'
  readonly error: unknown
}

export type DumpEvent = DumpPiece | DumpFailure

/**
 * A part of a partition that is dumped as a unit: one file, or the files of one segment. `name` is
 * the file that is checked for changes, and `pieces` yields the output.
 */
export interface DumpItem {
  readonly name: string
  readonly pieces: () => Iterable<DumpEvent>
  /**
   * Repeats the dump to confirm a problem, and its text is discarded. If this is absent, the item
   * has confirmed its problems itself.
   */
  readonly reread?: () => Iterable<DumpEvent>
}

/** A resolved path, or the path as a string if it has not been resolved. */
type LogPath = string | ResolvedPath

/**
 * Records the present topic id in each partition at a path, so that a topic that is later replaced
 * under the same name is noticed.
 */
export function pathWithTopicIds(path: LogPath): LogPath {
  if (typeof path === 'string' || path.kind === 'file') return path
  if (path.kind === 'partition') return withTopicId(path)
  return { ...path, partitions: path.partitions.map(withTopicId) }
}

/**
 * Returns the object that pins the files of all partitions at these paths. The caller closes it.
 */
export function pinnedPartitionsOf(paths: readonly LogPath[]): PinnedTopics {
  return PinnedTopics.of(
    paths.flatMap((path) =>
      typeof path === 'string' || path.kind === 'file' ? [] : partitionsAt(path),
    ),
  )
}

interface PinnedDump {
  readonly source: Source
  readonly pinned: PinnedTopics
  readonly partition: PartitionPath
  readonly needed?: NeededFiles
}

/**
 * Pins the files of a partition, dumps the items that `itemsOf` makes of them, and releases the
 * files. A broker may still append to the newest files, so a problem in a changed file is reported
 * only if a second read finds it too. If the broker truncates the log, the dump of the partition
 * ends, and the source records an omission, which marks the output as incomplete
 * (sources/omission.ts).
 */
export function* dumpPinned(
  { source, pinned, partition, needed }: PinnedDump,
  itemsOf: (listed: ListedPartition) => readonly DumpItem[],
): Generator<DumpEvent, void, void> {
  try {
    const listed = pinned.begin(partition, needed)
    const { fs } = listed
    for (const { name, pieces, reread } of itemsOf(listed)) {
      let confirmedProblems: ReadonlySet<string> | undefined
      for (const piece of orFailure(pieces)) {
        // A problem in a file that has changed since it was pinned counts only if a second read
        // finds it too. The second read is made at most once for each item.
        const isInDoubt = piece.kind === 'problem' && reread && fs.hasChangedAmong([name])
        if (isInDoubt && !(confirmedProblems ??= problemsOf(reread)).has(keyOf(piece))) continue
        // `isOutdated` means that the pinned files no longer show the log, as after a truncation. A
        // problem is then no evidence of damage.
        if (piece.kind !== 'problem' || !fs.isOutdated) yield piece
      }
      if (fs.isOutdated) break
    }
    const text = `a broker has changed ${partition.displayPath} while it was read; its later files are left out`
    if (fs.isOutdated) source.omissions.add({ cause: 'overtaken', text })
  } catch (error) {
    // A topic that was created after the dump began is not part of it, even if it has the same
    // name. A replaced topic therefore counts as deleted.
    const isGone = error instanceof PartitionDeletedError || error instanceof TopicReplacedError
    if (isGone)
      pinned.reportDeleted(partition, new PartitionDeletedError(partition), source.omissions)
    else yield { kind: 'problem', error }
  }
  pinned.release(partition)
}

function problemsOf(pieces: () => Iterable<DumpEvent>): ReadonlySet<string> {
  const keys = new Set<string>()
  for (const piece of orFailure(pieces)) if (piece.kind === 'problem') keys.add(keyOf(piece))
  return keys
}

function keyOf({ error }: DumpFailure): string {
  return `${error instanceof KafkatsError ? error.position : ''} ${messageOf(error)}`
}

/** Yields the items of `work`. If it throws, the error is yielded as a last item instead. */
export function* orFailure<T>(work: () => Iterable<T>): Generator<T | DumpFailure, void, void> {
  try {
    yield* work()
  } catch (error) {
    yield { kind: 'problem', error }
  }
}
