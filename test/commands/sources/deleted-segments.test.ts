import { readdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it } from 'vitest'
import Copy from '../../../src/commands/copy.ts'
import Export from '../../../src/commands/export.ts'
import Read from '../../../src/commands/read.ts'
import Verify from '../../../src/commands/verify.ts'
import { logFileName } from '../../../src/storage/index.ts'
import { copyFixture } from '../../support/fixtures.ts'
import { dirState } from '../../support/dirs/state.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { succeeds } from '../../support/succeeds.ts'

/** Does what retention does before `file.delete.delay.ms` has passed. */
function deleteBelow(logDir: string, topic: string, offset: number): void {
  const dir = join(logDir, `${topic}-0`)
  for (const name of readdirSync(dir))
    if (Number.parseInt(name) < offset) renameSync(join(dir, name), join(dir, `${name}.deleted`))
  writeFileSync(join(logDir, 'log-start-offset-checkpoint'), `0\n1\n${topic} 0 ${offset}\n`)
  writeFileSync(join(dir, 'leader-epoch-checkpoint'), `0\n1\n9 ${offset}\n`)
}

it('reads, exports and copies a renamed segment below the log start', async () => {
  const logDir = copyFixture('broker-4.1.0')
  const file = join(logDir, 'orders-none-0', logFileName(450n))
  const records = await succeeds(Read, file, '--json')
  deleteBelow(logDir, 'orders-none', 2000)
  const before = dirState(logDir)
  expect(await succeeds(Read, `${file}.deleted`, '--json')).toBe(records)
  const [exported, copy] = [join(temporaryDir(), 'out.ndjson'), join(temporaryDir(), 'orders-0')]
  await succeeds(Export, `${file}.deleted`, '--output', exported)
  expect(readFileSync(exported, 'utf8').trim().split('\n')).toHaveLength(450)
  await succeeds(Copy, `${file}.deleted`, copy)
  expect(await succeeds(Read, copy, '--json')).toBe(records)
  await succeeds(Verify, copy, '--fail-on=warning')
  expect(dirState(logDir)).toEqual(before)
})

it('learns from later segments how transactions have ended', async () => {
  const logDir = copyFixture('broker-4.1.0')
  const files = [0n, 20n, 790n, 938n].map((base) => join(logDir, 'payments-0', logFileName(base)))
  const flags = ['--isolation', 'read_committed', '--json']
  const records = await succeeds(Read, ...files, ...flags)
  deleteBelow(logDir, 'payments', 2642)
  expect(await succeeds(Read, ...files.map((file) => `${file}.deleted`), ...flags)).toBe(records)
})

it('reads the named file, and not the segment that has replaced it', async () => {
  const file = join(copyFixture('broker-4.1.0/orders-none-0'), logFileName(0n))
  renameSync(file, `${file}.deleted`)
  writeFileSync(file, '')
  expect(await succeeds(Read, `${file}.deleted`, '--count')).toBe('450\n')
})
