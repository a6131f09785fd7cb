/**
 * Makes the input of `append` from whole values: the texts of `--value`, or with `--input whole`
 * the content of each file.
 */
import { decodeBytes } from '../../formats/encoding.ts'
import type { Input } from '../../formats/input/input.ts'
import type { RecordGroups } from '../../formats/input/record-groups.ts'
import { TableFiller } from '../../formats/input/table-filler.ts'
import type { FieldNotation } from '../../formats/input/field-notation.ts'

/** Yields one record without a key for each value. A null value makes a tombstone. */
export async function* valueRecords(values: readonly (Uint8Array | null)[]): RecordGroups {
  const records = values.map((value, i) => ({
    key: null,
    value,
    place: { unit: 'value', line: i + 1 } as const,
  }))
  yield await Promise.resolve(new TableFiller().rowsOf(records))
}

/**
 * Yields one record without a key for each input, whose whole content is the value.
 * @param namesFiles whether an error of schema encoding should name the file, as is useful if there
 * are several
 * @param takesEmpty is called with the name of an empty input, and returns whether it still becomes
 * a record
 */
export async function* wholeRecords(
  inputs: Iterable<Input>,
  { encodings, nullMarker }: FieldNotation,
  namesFiles: boolean,
  takesEmpty: (name: string) => boolean,
): RecordGroups {
  const filler = new TableFiller()
  for (const input of inputs) {
    const text = await input.whole()
    const value = nullMarker?.equals(text) ? null : decodeBytes(text, encodings.value, input.name)
    if (value?.length === 0 && !takesEmpty(input.name)) continue
    const place = { file: input.name, line: 1 }
    yield filler.rowsOf([{ key: null, value, place, origin: namesFiles ? place : undefined }])
  }
}
