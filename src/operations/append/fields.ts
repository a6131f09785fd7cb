import { COLUMNS } from '../export/row.ts'

/** Fields that an append uses. */
const USED = ['timestamp', 'key', 'value', 'headers', 'keyEncoding', 'valueEncoding', 'partition']

const KNOWN: ReadonlySet<string> = new Set([...USED, ...COLUMNS])

/** Whether an exported record has a field of this name. */
export function isRecordField(name: string): boolean {
  return KNOWN.has(name)
}

/** The names that are not fields of a record. */
export function unknownFields(names: readonly string[]): string[] {
  return names.filter((name) => !KNOWN.has(name))
}

/**
 * The directory name of the partition that a record was exported from, by its columns `topic` and `partition`; undefined if they
 * do not tell. An export of before had the name itself as `partition`.
 */
export function partitionNameOf(topic: unknown, partition: unknown): string | undefined {
  if (partition === undefined) return undefined
  if (typeof topic !== 'string') return typeof partition === 'string' ? partition : undefined
  if (partition === null || partition === '') return topic
  const isNumber = typeof partition === 'number' || typeof partition === 'bigint'
  if (isNumber) return `${topic}-${partition}`
  if (typeof partition !== 'string') return undefined
  return /^\d+$/.test(partition) ? `${topic}-${partition}` : partition
}

/**
 * Why a record with these fields cannot be meant, undefined if it can: a misspelt `value` would become a null, which
 * deletes the key from a compacted topic.
 */
export function problemWithFields(names: readonly string[]): string | undefined {
  for (const name of unknownFields(names)) {
    const meant = USED.find((used) => !names.includes(used) && isNearly(name, used))
    if (meant !== undefined) return `"${name}" is not a field of a record; is "${meant}" meant?`
  }
  if (names.includes('key') || names.includes('value')) return undefined
  return 'it has neither "key" nor "value"'
}

/** Equal but for case and punctuation, or for one letter that is missing, added, wrong, or swapped with the next. */
function isNearly(name: string, known: string): boolean {
  const [a, b] = [plain(name), plain(known)]
  if (a === b) return true
  if (Math.min(a.length, b.length) < 3 || Math.abs(a.length - b.length) > 1) return false
  let start = 0
  while (start < a.length && a[start] === b[start]) start++
  const [restA, restB] = [a.slice(start), b.slice(start)]
  return (
    restA.slice(1) === restB ||
    restA === restB.slice(1) ||
    restA.slice(1) === restB.slice(1) ||
    (restA.slice(2) === restB.slice(2) && restA[0] === restB[1] && restA[1] === restB[0])
  )
}

function plain(name: string): string {
  return name.toLowerCase().replace(/[^a-z]/g, '')
}
