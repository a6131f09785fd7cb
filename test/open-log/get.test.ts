import { expect, test, vi } from 'vitest'
import type { RecordLog } from '../../src/index.ts'
import { diskFileSystem, type FileSystem } from '../../src/storage/index.ts'
import { newDir, opened } from './opened.ts'

/** Each batch has an entry, so that a small log has an index of several pages. */
const DENSE = { sync: false, config: { 'index.interval.bytes': '0' } }

/** Appends batches with so many records each, and returns their values. */
async function fill(log: RecordLog, counts: readonly number[], padding: string) {
  const values: string[] = []
  for (const length of counts) {
    const batch = Array.from({ length }, (_, n) => `${values.length + n}${padding}`)
    await log.append(batch.map((value) => ({ value })))
    values.push(...batch)
  }
  return values
}

async function valuesByGet(log: RecordLog) {
  const values = []
  for (let offset = 0n; offset < log.logEndOffset; offset++)
    values.push(String((await log.get(offset))?.value))
  return values
}

/** The disk, which counts the reads of each kind of file. */
function countingDisk() {
  const reads: Record<string, number> = {}
  const fs: FileSystem = {
    ...diskFileSystem,
    open(path, mode) {
      const file = diskFileSystem.open(path, mode)
      const read = file.read.bind(file)
      const kind = path.slice(path.lastIndexOf('.') + 1)
      file.read = vi.fn<typeof read>((...args) => {
        reads[kind] = (reads[kind] ?? 0) + 1
        return read(...args)
      })
      return file
    },
  }
  return { fs, reads }
}

test.each([
  ['small batches', Array<number>(300).fill(1), 100],
  ['large batches', Array<number>(6).fill(200), 100],
  ['large records', Array<number>(6).fill(3), 9000],
])('get reads the log once for a record of %s', async (_, counts, size) => {
  const { fs, reads } = countingDisk()
  const { log } = await opened(newDir(), { sync: false }, fs)
  const values = await fill(log, counts, 'x'.repeat(size))
  expect(await valuesByGet(log)).toEqual(values)
  // The index has no entry for the first batch, so a walk finds the second one.
  const later = values.length - 2 * (counts[0] ?? 0)
  reads['log'] = 0
  for (let n = 1; n <= later; n++) await log.get(values.length - n)
  expect(reads['log']).toBe(later)
})

test('get finds each record among batches of mixed sizes', async () => {
  const { log } = await opened(newDir(), { sync: false })
  const counts = [1, 200, 1, 1, 30, 30, 200, 200, 2, 45, 200, 1]
  const values = await fill(log, counts, 'x'.repeat(100))
  expect(await valuesByGet(log)).toEqual(values)
})

test('get keeps the pages of the index, but not beyond a truncation', async () => {
  const { fs, reads } = countingDisk()
  const { log } = await opened(newDir(), DENSE, fs)
  const readsOf = async (values: readonly string[]) => {
    reads['log'] = reads['index'] = 0
    for (let n = 0; n < 500; n++) {
      const offset = 2 + ((n * 997) % (values.length - 2))
      expect(String((await log.get(offset))?.value)).toBe(values[offset])
    }
    return [reads['log'], reads['index']]
  }
  const old = await fill(log, Array<number>(3000).fill(1), 'old')
  expect(await readsOf(old)).toEqual([500, 2])
  expect(await readsOf(old)).toEqual([500, 0])
  await log.truncate({ toOffset: 500 })
  const renewed = await fill(log, Array<number>(2500).fill(1), 'longer than before')
  expect(await readsOf([...old.slice(0, 500), ...renewed])).toEqual([500, 2])
})
