import {
  type ListedPartition,
  LivePartition,
  PartitionDeletedError,
} from '../../sources/locate/live-partition.ts'
import type { PartitionPath } from '../../sources/locate/resolve-path.ts'
import type { DumpPiece } from './file.ts'
import { messageOf } from '../../base/platform/system-errors.ts'

/** A path or a file that could not be read. The others still are. */
export interface DumpFailure {
  readonly kind: 'problem'
  readonly error: unknown
}

export type Dumped = DumpPiece | DumpFailure

/** A file, or the files of a segment. */
export interface DumpItem {
  readonly shown: string
  /** The file that has to be there, by its name. */
  readonly name: string
  readonly pieces: () => Iterable<Dumped>
}

/**
 * Dumps items of a partition that a broker may be changing. A problem that a change has caused becomes a note, and the dump
 * continues with a new listing.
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
    for (const { shown, name, pieces } of items) {
      if (live.mustRepeat(listed)) return false
      const hasChanged = (): boolean => listed.fs.hasChangedAmong([name])
      for (const piece of orFailure(pieces)) {
        if (
          piece.kind === 'problem' &&
          live.mustRepeat(listed, `${shown} ${messageOf(piece.error)}`, hasChanged)
        )
          return false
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

export function* orFailure<T>(work: () => Iterable<T>): Generator<T | DumpFailure, void, void> {
  try {
    yield* work()
  } catch (error) {
    yield { kind: 'problem', error }
  }
}
