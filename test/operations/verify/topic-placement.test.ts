import { cpSync, readdirSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it } from 'vitest'
import Info from '../../../src/commands/info.ts'
import { verify } from '../../../src/operations/index.ts'
import { copyFixture } from '../../support/fixtures.ts'
import { unpackedFixture } from '../../support/dirs/unpacked.ts'
import { runCommand } from '../../support/run-command.ts'

async function errorsOf(paths: string[], options: object): Promise<string[]> {
  const { findings } = await verify(paths, options)
  return findings
    .filter(({ severity }) => severity === 'error' || severity === 'fatal')
    .map(({ code }) => code)
}

it('a lost partition is an error of its topic, and of no other', async () => {
  const logDir = copyFixture('broker-4.1.0')
  rmSync(join(logDir, 'keyed-1'), { recursive: true })
  expect(await errorsOf([logDir], { topic: 'keyed' })).toEqual(['K26-partition-lost'])
  expect(await errorsOf([logDir], { topic: 'payments' })).toEqual([])
  expect((await runCommand(Info, [logDir, '--topic=keyed'])).exitStatus).toBe(3)
})

it('so is a partition on two disks of a node', async () => {
  const node = copyFixture(unpackedFixture('directories/jbod'))
  const disks = ['data-0', 'data-1'].flatMap((name) =>
    readdirSync(join(node, name)).map((dir) => join(node, name, dir)),
  )
  const [from = '', to = ''] = disks
  expect(await errorsOf(disks, { topic: 'orders' })).toEqual([])
  cpSync(join(from, 'orders-0'), join(to, 'orders-0'), { recursive: true })
  expect(await errorsOf(disks, { topic: 'orders' })).toEqual(['K15-duplicate-partition'])
})
