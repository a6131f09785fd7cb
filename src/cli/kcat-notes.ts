import type { PartitionerFactory } from '../operations/append/partitioner.ts'
import { isEmptyLine, type RecordGroups, takenRows } from '../formats/input/record.ts'
import type { ReadEvent } from '../sources/read/record-pass.ts'
import type { OtherTools } from './other-tools.ts'

/** The differences from kcat that show only in the records. Each is noted at the first record that it concerns. */

/** The same partitioner, which notes that kcat hashes keys in another way. */
export function notingKeys(create: PartitionerFactory, tools: OtherTools): PartitionerFactory {
  if (!tools.isKcat || tools.has('partitioner partition')) return create
  return (options) => {
    const partitioner = create(options)
    let isDue = options.partitions > 1
    return {
      partitionFor: (table, row, hasRoom) => {
        if (isDue && table.hasKey(row)) {
          isDue = false
          tools.noteOnce(
            "keys go to the partitions that Kafka's Java producer chooses; --partitioner crc32 chooses those of kcat",
          )
        }
        return partitioner.partitionFor(table, row, hasRoom)
      },
    }
  }
}

/** The records of lines. With `-D` an empty line is left out as by kcat, and also with `-Z`, where it would delete the key of `--key`. */
export async function* notingEmptyLines(groups: RecordGroups, tools: OtherTools): RecordGroups {
  const skips = tools.has('empty-as-null delimiter')
  const note = tools.has('delimiter')
    ? 'with -D empty records are left out, as in kcat; --input ndjson can hold empty values'
    : skips
      ? `with -Z empty lines are left out; a tombstone is a line "KEY:" with -K :, or --key KEY --value ''`
      : 'an empty line becomes a record; -Z leaves it out as kcat does, but also makes empty keys and values null'
  const takes = (isEmpty: boolean): boolean => {
    if (isEmpty) tools.noteOnce(note)
    return !isEmpty || !skips
  }
  if (!skips && !tools.has('-P -l')) return yield* groups
  for await (const group of groups) yield takenRows(group, isEmptyLine, takes)
}

/** What notes at the first transaction that kcat counts the last records in another way; undefined if there is nothing to note. */
export function transactionNotes(tools: OtherTools): ((event: ReadEvent) => void) | undefined {
  if (!tools.has('-o') || !tools.has('last')) return undefined
  return (event) => {
    const isPassed = event.kind === 'passed' && event.hasTransaction === true
    if (isPassed || (event.kind === 'batch' && event.batch.isTransactional))
      tools.noteOnce(
        '-o -N counts records here and offsets in kcat, which include transaction markers; --offset begins at an offset',
      )
  }
}
