import { join } from 'node:path'
import { expect, it } from 'vitest'
import Export from '../../src/commands/export.ts'
import { FIXTURES } from '../support/fixtures.ts'
import { temporaryFolder } from '../support/folders/temporary.ts'
import { runCommand } from '../support/run-command.ts'

it('--resume of a complete file says that earlier partitions get no new records', async () => {
  const dirs = ['keyed-0', 'keyed-1'].map((name) => join(FIXTURES, 'broker-4.1.0', name))
  const argv = [...dirs, '-o', join(temporaryFolder(), 'out.ndjson'), '--resume']
  expect((await runCommand(Export, argv)).stderr).not.toContain('continues in')
  expect((await runCommand(Export, argv)).stderr).toContain('--resume continues in keyed-1')
})
