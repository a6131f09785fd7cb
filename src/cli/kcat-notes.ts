/**
 * Handles the differences from kcat that depend on the records, for users who type kcat's flags.
 * Each difference is noted on stderr at the first record that it affects. cli/other-tools.ts has
 * the differences that the flags alone show.
 *
 * `tools.has` takes a list of flags that are separated by blanks, and returns whether the user has
 * typed any one of them. In that list, a flag of kcat that is only an alias has its dash (`-P`, its
 * producer mode), and a flag of ours has its long name without dashes. kcat's `-Z` is our
 * `--empty-as-null`, `-D` is `--delimiter`, and `-K` is `--key-separator`.
 */
import { isBlankLine } from '../formats/input/lines.ts'
import { isEmptyLine, type RecordGroups, filterRows } from '../formats/input/record-groups.ts'
import type { ReadEvent } from '../read/partition/listing-pass.ts'
import type { OtherTools } from './other-tools.ts'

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
 * Removes the empty lines from the input of `append`, if the flags ask for that. `-P` and
 * `--delimiter` leave them out as kcat does. So does `--empty-as-null`, because an empty line would
 * become a tombstone for the key of `--key`. `--key-separator` also leaves out lines that have only
 * blanks.
 *
 * @param isExact whether the user has asked for every byte with `--input lines`, in which case
 * `--key-separator` alone leaves nothing out
 */
export async function* withoutEmptyLines(
  groups: RecordGroups,
  tools: OtherTools,
  isExact: boolean,
): RecordGroups {
  const splitsKeys = tools.has('key-separator') && !isExact
  // Without keys, and with none of -P, --empty-as-null and --delimiter, every line is a record.
  if (!splitsKeys && !tools.has('-P empty-as-null delimiter')) return yield* groups
  const note = tools.has('delimiter')
    ? 'with -D empty records are left out, as in kcat; --input ndjson can hold empty values'
    : `with -Z empty lines are left out; a tombstone is a line "KEY:" with -K :, or --key KEY --value ''`
  const keepsLines = (isEmpty: boolean): boolean => {
    // The note is only for --delimiter and --empty-as-null. With -P or --key-separator, lines are
    // left out silently.
    if (isEmpty && !splitsKeys && !tools.has('-P')) tools.note(note)
    return !isEmpty
  }
  for await (const group of groups)
    yield filterRows(group, splitsKeys ? isBlankLine : isEmptyLine, keepsLines)
}

/**
 * Returns a listener for a read with kcat's `-o -N`, or undefined for any other read. At the first
 * transactional batch, the listener notes that kcat counts the last N offsets, whereas we count
 * records.
 */
export function transactionNotes(tools: OtherTools): ((event: ReadEvent) => void) | undefined {
  // The alias -o becomes our --last only if its value is -N (cli/flags/spellings.ts).
  if (!tools.has('-o') || !tools.has('last')) return undefined
  return (event) => {
    // A `passed` event stands for batches that the read does not deliver one by one, because none
    // of their records is selected or a worker has read them.
    const hasPassedTransaction = event.kind === 'passed' && event.hasTransaction === true
    if (hasPassedTransaction || (event.kind === 'batch' && event.batch.isTransactional))
      tools.note(
        '-o -N counts records here and offsets in kcat, which include transaction markers; --offset begins at an offset',
      )
  }
}
