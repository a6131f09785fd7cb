import {
  type ListedPartition,
  LivePartition,
  PartitionDeletedError,
} from '../../sources/locate/live-partition.ts'
import type { PartitionPath } from '../../sources/locate/resolve-path.ts'
import type { DumpPiece } from './file.ts'
import { messageOf } from '../../base/platform/system-errors.ts'
import { KafkatsError } from '../../base/errors.ts'

/** A path or a file that could not be read. The others still are. */
export interface DumpFailure {
  readonly kind: 'problem'
  readonly error: unknown
}

export type Dumped = DumpPiece | DumpFailure

/** A file, or the files of a segment. */
export interface DumpItem {
  /** The file that has to be there, by its name. */
  readonly name: string
  readonly pieces: () => Iterable<Dumped>
  /** The same once more, to be looked at and not shown. Without it, the item has made sure of its problems by itself. */
  readonly again?: () => Iterable<Dumped>
}

/**
 * Dumps items of a partition that a broker may be changing. A problem of a changed file counts if a second look finds it
 * too. Any other becomes a note, and the dump continues with a new listing.
 *
 * @param itemsOf gives what is still to be dumped of a listing, so it has to remember which items it has begun
 */
export function* dumpWhileChanging(
  partition: PartitionPath,
  itemsOf: (listed: ListedPartition) => readonly DumpItem[],
  onNote: (text: string) => void,
): Generator<Dumped, void, void> {
  const live = new LivePartition(partition)
  function* isDone(listed: ListedPartition): Generator<Dumped, boolean, void> {
    let items: readonly DumpItem[]
    try {
      items = itemsOf(listed)
    } catch (error) {
      if (live.mustRepeatAfter(listed, error)) return false
      throw error
    }
    for (const { name, pieces, again } of items) {
      if (live.mustRepeat(listed)) return false
      let confirmed: ReadonlySet<string> | undefined
      for (const piece of orFailure(pieces)) {
        if (piece.kind === 'problem') {
          if (again !== undefined && listed.fs.hasChangedAmong([name])) {
            confirmed ??= problemsOf(again)
            if (!confirmed.has(keyOf(piece))) listed.fs.outdate()
          }
          if (live.mustRepeat(listed)) return false
        }
        yield piece
      }
    }
    return !live.mustRepeat(listed)
  }
  try {
    for (let count = 0; !(yield* isDone(live.listed)); count++) {
      if (count === 0)
        onNote(
          `a broker has changed ${partition.shown} while it was read; what it removed is left out`,
        )
    }
  } catch (error) {
    if (error instanceof PartitionDeletedError) onNote(error.message)
    else yield { kind: 'problem', error }
  }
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
