import { isSlower } from './is-slower.ts'
import { sizeOfRecordBody } from '../../records/record.ts'
import type { InputRecord } from '../../records/input-table.ts'
import type { RecordGroups } from './record.ts'
import { TableFiller } from './table-filler.ts'

/** A pipe may never end, so its records are held back no longer than this. */
const MAX_HELD_MS = 3000
/** An estimate of the memory that a record takes beside its bytes. */
const RECORD_OBJECT_BYTES = 128

/**
 * Searches the beginning of an input that can be read only once.
 * @returns all records again, and whether one is sought; undefined if the search ended before the input did
 */
export async function lookAhead(
  input: RecordGroups,
  isSought: (partition: string | undefined) => boolean,
  maxBytes: number,
): Promise<{ readonly isFound: boolean | undefined; readonly groups: RecordGroups }> {
  const held: InputRecord[] = []
  const endMs = performance.now() + MAX_HELD_MS
  let next = input.next()
  let isFound: boolean | undefined
  let failure: { readonly error: unknown } | undefined
  try {
    let bytes = 0
    while (
      isFound === undefined &&
      !(await isSlower(next, Math.max(0, endMs - performance.now())))
    ) {
      const group = await next
      if (group.done === true) isFound = false
      if (group.done === true || bytes >= maxBytes) break
      for (const { table, start, end } of group.value) {
        for (let row = start; row < end; row++) {
          const record = table.recordAt(row)
          held.push({ ...record, place: table.placeOf(row) })
          bytes += sizeOfRecordBody(0, 0, record) + RECORD_OBJECT_BYTES
          if (isSought(record.partition)) isFound = true
        }
      }
      next = input.next()
      // It is awaited only after the held records were used.
      next.catch(() => undefined)
    }
  } catch (error) {
    failure = { error }
    isFound ??= false
  }
  async function* groups(): RecordGroups {
    yield new TableFiller().rowsOf(held.splice(0))
    if (failure !== undefined) throw failure.error
    const group = await next
    if (group.done !== true) yield group.value
    yield* input
  }
  return { isFound, groups: groups() }
}
