import { isBlankLine } from '../formats/input/lines.ts'
import { isEmptyLine, type RecordGroups, filterRows } from '../formats/input/record-groups.ts'
import type { ReadEvent } from '../read/partition/listing-pass.ts'
import type { OtherTools } from './other-tools.ts'

/**
 * Handles the differences from kcat that depend on the records, for users who type kcat's flags.
 * Each difference is noted on stderr at the first record that it affects. cli/other-tools.ts has
 * the differences that the flags alone show.
 */

/**
 * Notes that kcat would hash keys differently, if the command line looks like kcat's. With `-P` no
 * note is needed, because that flag already chooses kcat's hash.
 */
export function noteOtherHash(tools: OtherTools): void {
  if (!tools.isKcat || tools.has('-P')) return
  tools.note(
    "keys go to the partitions that Kafka's Java producer chooses; --partitioner crc32 chooses those of kcat",
  )
}

/**
 * Removes the empty lines from the input of `append`, if the flags ask for that. `-P` and `-D`
 * leave them out as kcat does. So does `-Z`, because an empty line would become a tombstone for the
 * key of `--key`. `-K` also leaves out lines that have only blanks.
 *
 * @param isExact whether the user has asked for every byte with `--input lines`, in which case `-K`
 * alone leaves nothing out
 */
export async function* withoutEmptyLines(
  groups: RecordGroups,
  tools: OtherTools,
  isExact: boolean,
): RecordGroups {
  const hasKeys = tools.has('key-separator') && !isExact
  if (!hasKeys && !tools.has('-P empty-as-null delimiter')) return yield* groups
  const note = tools.has('delimiter')
    ? 'with -D empty records are left out, as in kcat; --input ndjson can hold empty values'
    : `with -Z empty lines are left out; a tombstone is a line "KEY:" with -K :, or --key KEY --value ''`
  const takes = (isEmpty: boolean): boolean => {
    if (isEmpty && !hasKeys && !tools.has('-P')) tools.note(note)
    return !isEmpty
  }
  for await (const group of groups)
    yield filterRows(group, hasKeys ? isBlankLine : isEmptyLine, takes)
}

/**
 * Returns a listener for a read with kcat's `-o -N`, or undefined for any other read. At the first
 * transactional batch, the listener notes that kcat counts the last N offsets, whereas we count
 * records.
 */
export function transactionNotes(tools: OtherTools): ((event: ReadEvent) => void) | undefined {
  if (!tools.has('-o') || !tools.has('last')) return undefined
  return (event) => {
    const isPassed = event.kind === 'passed' && event.hasTransaction === true
    if (isPassed || (event.kind === 'batch' && event.batch.isTransactional))
      tools.note(
        '-o -N counts records here and offsets in kcat, which include transaction markers; --offset begins at an offset',
      )
  }
}
