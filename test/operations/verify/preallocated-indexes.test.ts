import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, it } from 'vitest'
import { isZero, usedSlots } from '../../../src/storage/files/zeros.ts'
import { diskFileSystem, OverlayFileSystem, PartitionWriter } from '../../../src/storage/index.ts'
import { CountingFileSystem } from '../../support/counting-file-system.ts'
import { asRunning, sizedLog } from '../../support/dirs/sized-log.ts'
import { EXHAUSTIVE } from '../../support/part.ts'
import { verified } from '../../support/verified.ts'
import { needLinux } from '../../support/linux.ts'

const INDEX = '00000000000000000000.index'

describe('a preallocated index', () => {
  it('costs the same at ten times the size', () => {
    needLinux()
    const [small, large] = [1_200_000, 12_000_000].map((indexBytes) => {
      const dir = asRunning(sizedLog({ batches: 20 }), indexBytes)
      const before = readFileSync(join(dir, INDEX))
      const disk = new CountingFileSystem()
      verified([dir], { fileSystem: disk.fs })
      verified([dir], { fileSystem: new OverlayFileSystem(disk.fs) })
      PartitionWriter.open(dir, { fs: disk.fs, keepCutsFor: 'append' }).discard()
      expect(readFileSync(join(dir, INDEX)).equals(before)).toBe(true)
      return disk.bytesRead
    })
    expect(large).toBe(small)
  })

  it.each([4095, 4096, 5_000_003, 10_485_743])('shows a stray byte at %i', (position) => {
    const dir = asRunning(sizedLog({ batches: 20 }))
    const file = diskFileSystem.open(join(dir, INDEX), 'read-write')
    try {
      // These zeros are no hole.
      file.write(Buffer.alloc(10_000), 7_000_000)
      expect(isZero(file, 1000, file.size())).toBe(true)
      file.write(Buffer.of(1), position)
      expect(isZero(file, 1000, file.size())).toBe(false)
      expect(usedSlots(file, file.size() / 8, 8)).toBe(Math.floor(position / 8) + 1)
    } finally {
      file.close()
    }
    // Verify takes a second for the million entries before a late byte.
    if (position > 10_000 && !EXHAUSTIVE) return
    const errors = verified([dir]).findings.filter(({ severity }) => severity !== 'info')
    expect(errors.map((each) => each.file)).toContain(file.path)
  })
})
