import * as fc from 'fast-check'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { pathIn } from '../../../src/storage/files/path-in.ts'

test('a path in a directory is what join makes of them, however the directory is spelled', async () => {
  const pieces = fc.array(fc.constantFrom('/', '/data', '.', '..', 'orders-0', '\n'))
  const name = fc.constantFrom('partition.metadata', '.lock', '..x')
  await fc.assert(
    fc.property(pieces, name, (parts, file) => {
      const dir = parts.join('')
      expect(pathIn(dir, file)).toBe(join(dir, file))
    }),
    { numRuns: 1000, examples: [[['/data', '/', '..'], '.lock']] },
  )
})
