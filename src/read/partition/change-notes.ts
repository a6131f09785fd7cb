/**
 * Builds the messages with which a pass over a partition reports that a running broker has changed
 * the log during the read. A note is only informative. An omission means that the answer lacks
 * records, and makes the command fail (sources/omission.ts).
 */
import type { OffsetSpan } from '../../sources/losses/missing-offsets.ts'
import type { PartitionName, ReadEvent } from './listing-pass.ts'

type Note = Extract<ReadEvent, { kind: 'note' }>

export function changeNote(text: string): Note {
  return { kind: 'note', text, isOfChange: true }
}

/**
 * Returns the event for records that a broker removed before they were read. For a read that
 * follows the log this is only a note, because such a read cannot promise every record. For any
 * other read it is an omission.
 */
export function removalEvent(note: Note, follow: boolean | undefined): ReadEvent {
  return follow === true ? note : { kind: 'omission', cause: 'overtaken', text: note.text }
}

/**
 * Returns the note for offsets that fell below the log start before they were read. `to` is
 * exclusive.
 */
export function deletedNote({ name }: Pick<PartitionName, 'name'>, { from, to }: OffsetSpan): Note {
  return changeNote(`offsets ${from} to ${to - 1n} of ${name} were deleted before they were read`)
}

/**
 * Returns the note for a compaction or a truncation that may have removed unread records from the
 * offset `from` on.
 */
export function removedNote({ name }: PartitionName, from: bigint): Note {
  return changeNote(
    `${name} was compacted or truncated while it was read; records from offset ${from} on may have been removed before they were read, so keys may be missing`,
  )
}
