import { mkdirSync, readdirSync, symlinkSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it } from 'vitest'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { served } from '../../support/server/served.ts'

it('links that are named like partitions are offline, and nothing is written where they lead', async () => {
  const dir = temporaryDir()
  const outside = temporaryDir()
  mkdirSync(join(dir, 'orders-0'))
  symlinkSync(outside, join(dir, 'pay-0'))
  symlinkSync('nowhere', join(dir, 'mail-0'))
  const { logs } = await served({ dir })
  expect([...logs.logs.keys()]).toEqual(['orders-0'])
  expect([...logs.offline.keys()].sort()).toEqual(['mail-0', 'pay-0'])
  expect(readdirSync(outside)).toEqual([])
})
