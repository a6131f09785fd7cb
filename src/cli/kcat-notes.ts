import { isBlankLine } from '../formats/input/lines.ts'
import { isEmptyLine, type RecordGroups, takenRows } from '../formats/input/record.ts'
import type { ReadEvent } from '../sources/read/record-pass.ts'
import type { OtherTools } from './other-tools.ts'

/** The differences from kcat that show only in the records. Each is noted at the first record that it concerns. */

/** Notes that kcat hashes keys in another way, unless `-P` has chosen that way. */
export function noteOtherHash(tools: OtherTools): void {
  if (!tools.isKcat || tools.has('-P')) return
  tools.note(
    "keys go to the partitions that Kafka's Java producer chooses; --partitioner crc32 chooses those of kcat",
  )
}

/**
 * The records of lines. Empty ones are left out with `-P` and `-D` as by kcat, and with `-Z`, where they would delete the key of
 * `--key`. With `-K`, so are lines of blanks.
 *
 * @param isExact the user has asked for every byte, so `-K` alone leaves nothing out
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
    yield takenRows(group, hasKeys ? isBlankLine : isEmptyLine, takes)
}

/** What notes at the first transaction that kcat counts the last records in another way; undefined if there is nothing to note. */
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
