import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { diskFileSystem } from '../../../src/storage/files/disk.ts'
import { isZero, usedSlots } from '../../../src/storage/files/zeros.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'

const SIZE = 600_000
const path = join(temporaryDir(), 'index')

function usedOf(bytes: Buffer, slots: number, entryBytes: number): number {
  writeFileSync(path, bytes)
  const file = diskFileSystem.open(path, 'read')
  try {
    return usedSlots(file, slots, entryBytes)
  } finally {
    file.close()
  }
}

test.each([8, 12])('the used slots of %i bytes end with the last byte that is not zero', (size) => {
  // The file is read from its end: 4 KiB, and then 256 KiB at a time in parts of 4 KiB.
  const edges = [1, SIZE - 4096 - 262_144, SIZE - 8192, SIZE - 4096, SIZE - 2]
  for (const last of edges.flatMap((edge) => [edge - 1, edge, edge + 1])) {
    const bytes = Buffer.alloc(SIZE)
    bytes[last >> 1] = bytes[last] = 1
    expect(usedOf(bytes, SIZE / size, size), `byte ${last}`).toBe(Math.floor(last / size) + 1)
  }
})

test('zeros, the bytes of a partial slot and what a file has lost are not used', () => {
  expect(usedOf(Buffer.alloc(0), 0, 8)).toBe(0)
  expect(usedOf(Buffer.alloc(SIZE), SIZE / 8, 8)).toBe(0)
  expect(usedOf(Buffer.alloc(20).fill(1, 16), 2, 8)).toBe(0)
  expect(usedOf(Buffer.alloc(16, 1), SIZE / 8, 8)).toBe(2)
})

test('a mount that reports every file as one hole hides no bytes', () => {
  writeFileSync(
    path,
    Buffer.alloc(SIZE)
      .fill(1, 0, 8000)
      .fill(1, SIZE - 1),
  )
  const file = diskFileSystem.open(path, 'read')
  onTestFinished(() => file.close())
  file.dataRanges = () => []
  expect(isZero(file, 8000, SIZE - 1)).toBe(true)
  expect(isZero(file, 8000, SIZE)).toBe(false)
  expect(usedSlots(file, 10_000, 8)).toBe(1000)
})
