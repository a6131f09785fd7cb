import { mkdirSync, writeFileSync } from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import os from 'node:os'
import { dirname, join } from 'node:path'
import { afterEach, expect, test, vi } from 'vitest'
import { allowedWorkers } from '../../../../src/sources/read/pieces/worker-count.ts'
import { temporaryFolder } from '../../../support/folders/temporary.ts'

afterEach(() => {
  vi.restoreAllMocks()
  syncBuiltinESMExports()
})

const FULL = { 'memory.max': '4000000000', 'memory.current': '4000000000' }

test.each<[Record<string, string>, number, number]>([
  [{}, 64e9, 8],
  [{}, 450e6, 2],
  [{ 'cpu.max': '400000 100000' }, 64e9, 3],
  [{ 'cpu.max': '50000 100000' }, 64e9, 0],
  [{ 'memory.max': 'max', 'memory.current': '4000000000' }, 64e9, 8],
  [FULL, 64e9, 0],
  [
    { ...FULL, 'memory.stat': 'file 900000000\ninactive_file 500000000\nactive_file 100000000' },
    64e9,
    3,
  ],
  [
    {
      'memory/memory.limit_in_bytes': '1000000000',
      'memory/memory.usage_in_bytes': '900000000',
      'memory/memory.stat': 'inactive_file 0\ntotal_inactive_file 300000000',
    },
    64e9,
    2,
  ],
])('the limits %j and %d free bytes allow %d workers on 64 cores', (files, freeBytes, workers) => {
  vi.spyOn(os, 'availableParallelism').mockReturnValue(64)
  vi.spyOn(os, 'freemem').mockReturnValue(freeBytes)
  syncBuiltinESMExports()
  const root = temporaryFolder()
  for (const [name, text] of Object.entries(files)) {
    const path = join(root, 'sys/fs/cgroup', name)
    mkdirSync(dirname(path), { recursive: true })
    writeFileSync(path, `${text}\n`)
  }
  expect(allowedWorkers(undefined, root)).toBe(workers)
  expect(allowedWorkers(12, root)).toBe(11)
})
