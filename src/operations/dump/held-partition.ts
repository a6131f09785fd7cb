import { KafkatsError } from '../../base/errors.ts'
import { messageOf } from '../../base/platform/system-errors.ts'
import { HeldTopics, type NeededFiles } from '../../sources/locate/held-topics.ts'
import {
  type ListedPartition,
  PartitionDeletedError,
  TopicReplacedError,
} from '../../sources/locate/live-partition.ts'
import {
  type PartitionPath,
  type ResolvedPath,
  withTopicId,
} from '../../sources/locate/resolve-path.ts'
import { partitionsAt, type Source } from '../../sources/locate/source.ts'
import type { DumpPiece } from './file.ts'

/** A path or a file that could not be read. The others still are. */
export interface DumpFailure {
  readonly kind: 'problem'
  readonly error: unknown
}

export type Dumped = DumpPiece | DumpFailure

/** A file, or the files of a segment. */
export interface DumpItem {
  readonly name: string
  readonly pieces: () => Iterable<Dumped>
  /** The same once more, to be looked at and not shown. Without it, the item has made sure of its problems by itself. */
  readonly again?: () => Iterable<Dumped>
}

type Target = string | ResolvedPath

export function withTopicIds(path: Target): Target {
  if (typeof path === 'string' || path.kind === 'file') return path
  if (path.kind === 'partition') return withTopicId(path)
  return { ...path, partitions: path.partitions.map(withTopicId) }
}

export function heldPartitionsOf(paths: readonly Target[]): HeldTopics {
  return HeldTopics.of(
    paths.flatMap((path) =>
      typeof path === 'string' || path.kind === 'file' ? [] : partitionsAt(path),
    ),
  )
}

interface HeldDump {
  readonly source: Source
  readonly held: HeldTopics
  readonly partition: PartitionPath
  readonly needed?: NeededFiles
}

/**
 * Dumps the items of a partition from its held files. A broker still appends to the last ones, so a problem of a changed file counts only
 * if a second look finds it too. A truncation ends the dump of the partition.
 */
export function* dumpHeld(
  { source, held, partition, needed }: HeldDump,
  itemsOf: (listed: ListedPartition) => readonly DumpItem[],
): Generator<Dumped, void, void> {
  try {
    const listed = held.begin(partition, needed)
    const { fs } = listed
    for (const { name, pieces, again } of itemsOf(listed)) {
      let confirmed: ReadonlySet<string> | undefined
      for (const piece of orFailure(pieces)) {
        const isInDoubt = piece.kind === 'problem' && again && fs.hasChangedAmong([name])
        if (isInDoubt && !(confirmed ??= problemsOf(again)).has(keyOf(piece))) continue
        if (piece.kind !== 'problem' || !fs.isOutdated) yield piece
      }
      if (fs.isOutdated) break
    }
    const text = `a broker has changed ${partition.shown} while it was read; its later files are left out`
    if (fs.isOutdated) source.omissions.add({ cause: 'overtaken', text })
  } catch (error) {
    // A topic that is newer than the dump is no part of it, whatever its name.
    const isGone = error instanceof PartitionDeletedError || error instanceof TopicReplacedError
    if (isGone)
      held.reportDeleted(partition, new PartitionDeletedError(partition), source.omissions)
    else yield { kind: 'problem', error }
  }
  held.release(partition)
}

function problemsOf(pieces: () => Iterable<Dumped>): ReadonlySet<string> {
  const keys = new Set<string>()
  for (const piece of orFailure(pieces)) if (piece.kind === 'problem') keys.add(keyOf(piece))
  return keys
}

function keyOf({ error }: DumpFailure): string {
  return `${error instanceof KafkatsError ? error.position : ''} ${messageOf(error)}`
}

export function* orFailure<T>(work: () => Iterable<T>): Generator<T | DumpFailure, void, void> {
  try {
    yield* work()
  } catch (error) {
    yield { kind: 'problem', error }
  }
}
