/** Loses the records of one segment at a time, in each way that a disk or a copy can. */
import { readdirSync, readFileSync, rmSync, truncateSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type * as operations from '../../src/operations/index.ts'
import { batchesIn } from '../../src/records/batches.ts'

type Operations = Pick<typeof operations, 'verify' | 'readRecords'>
type Change = (path: string) => void

const keep: Change = () => undefined
const remove: Change = (path) => rmSync(path)
const empty: Change = (path) => truncateSync(path)
const tear: Change = (path) => truncateSync(path, readFileSync(path).length >> 1)
const cut: Change = (path) => {
  const sizes = Array.from(batchesIn(readFileSync(path)), ({ sizeInBytes }) => sizeInBytes)
  truncateSync(
    path,
    sizes.slice(0, sizes.length >> 1).reduce((a, b) => a + b, 0),
  )
}

/** The columns of the table: what happens to the log, its indexes and its snapshot. */
const HARMS: readonly (readonly [Change, Change, Change, segments?: readonly number[]])[] = [
  [remove, keep, keep],
  [remove, remove, keep],
  [remove, remove, remove],
  [empty, keep, keep],
  [empty, empty, keep],
  [empty, empty, empty],
  [empty, remove, remove],
  [cut, keep, keep],
  [cut, remove, remove],
  [tear, keep, keep],
  [tear, remove, remove],
  [remove, remove, remove, [0, 2, 4]],
  [empty, empty, keep, [0, 1, 2]],
]

/** The numbers of the table's columns. */
export const COLUMNS = [...HARMS.keys()]

/** The names of a partition's segments without their suffix. */
export function stemsIn(dir: string): string[] {
  return readdirSync(dir)
    .flatMap((name) => /^\d+(?=\.log$)/.exec(name) ?? [])
    .sort()
}

/**
 * Two letters for each harm, for `verify` and for `read`: `L` if it reports a loss or damage, `?`
 * if it calls offsets possibly lost, `.` if it says neither, and `-` if no partition is left.
 */
export async function verdictsOn(
  dir: string,
  stem: string,
  build: Operations,
  columns = COLUMNS,
): Promise<string> {
  const stems = stemsIn(dir)
  const cells: string[] = []
  const harms = HARMS.filter((_, column) => columns.includes(column))
  for (const [ofLog, ofIndex, ofSnapshot, segments = [0]] of harms) {
    const harmed = segments.map((step) => stems[stems.indexOf(stem) + step])
    const saved = readdirSync(dir)
      .filter((name) => harmed.includes(name.split('.')[0]))
      .map((name) => [join(dir, name), readFileSync(join(dir, name))] as const)
    for (const [path] of saved) {
      const change = path.endsWith('.log') ? ofLog : path.endsWith('index') ? ofIndex : ofSnapshot
      change(path)
    }
    try {
      // By default, a gap that leaves a transaction undecided is refused before it is noted.
      cells.push(stemsIn(dir).length === 0 ? '--' : await cellOf(dir, build, 'read_uncommitted'))
    } finally {
      for (const [path, bytes] of saved) writeFileSync(path, bytes)
    }
  }
  return cells.join(' ')
}

export async function cellOf(
  dir: string,
  { verify, readRecords }: Operations,
  isolation?: 'read_uncommitted',
): Promise<string> {
  const letter = (isDamaged: boolean, texts: readonly string[]): string =>
    isDamaged ? 'L' : texts.some((text) => text.includes('possibly lost')) ? '?' : '.'
  const { ok, findings } = await verify(dir)
  const notes: string[] = []
  let isRejected = false
  const onNote = (text: string) => notes.push(text)
  try {
    for await (const record of readRecords(dir, { isolation, onNote })) void record
  } catch (error) {
    if (!/^KAFKATS_CORRUPT/.test((error as { code?: string }).code ?? '')) throw error
    isRejected = true
  }
  return (
    letter(
      !ok,
      findings.map(({ message }) => message),
    ) + letter(isRejected, notes)
  )
}
