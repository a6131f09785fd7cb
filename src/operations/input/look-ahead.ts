import { isSlower } from './is-slower.ts'
import { sizeOfRecordBody } from '../../records/record.ts'
import type { ParsedRecord, RecordGroups } from './record.ts'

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
  isSought: (record: ParsedRecord) => boolean,
  maxBytes: number,
): Promise<{ readonly isFound: boolean | undefined; readonly groups: RecordGroups }> {
  const held: ParsedRecord[] = []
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
      for (const record of group.value) {
        held.push(copyOf(record))
        bytes += sizeOfRecordBody(0, 0, record) + RECORD_OBJECT_BYTES
        if (isSought(record)) isFound = true
      }
      next = input.next()
      // It is awaited only after the held records were used.
      next.catch(() => undefined)
    }
  } catch (error) {
    failure = { error }
    isFound ??= false
  }
  function* heldGroup(): Generator<ParsedRecord, void, void> {
    yield* held.splice(0)
  }
  async function* groups(): RecordGroups {
    yield heldGroup()
    if (failure !== undefined) throw failure.error
    const group = await next
    if (group.done !== true) yield group.value
    yield* input
  }
  return { isFound, groups: groups() }
}

/** A reader uses the bytes of a record again for the next one. */
function copyOf({ key, value, headers, timestamp, partition }: ParsedRecord): ParsedRecord {
  return {
    key: key && Buffer.from(key),
    value: value && Buffer.from(value),
    headers: headers.map((each) => ({
      key: Buffer.from(each.key),
      value: each.value && Buffer.from(each.value),
    })),
    timestamp,
    partition,
  }
}
