import { join } from 'node:path'
import { expect, test } from 'vitest'
import Read from '../../../src/commands/read.ts'
import Recover from '../../../src/commands/recover.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { DAMAGES } from '../../support/fixtures.ts'
import { runCommand } from '../../support/run-command.ts'

async function recordsIn(dir: string): Promise<readonly string[]> {
  const { stdout } = await runCommand(Read, [
    dir,
    ...['--skip-damaged', '--control', '--template', '%o %k %s\\n'],
  ])
  return stdout.split('\n').filter((line) => line !== '')
}

test.each(DAMAGES)(
  'what recovery keeps of $name can be read and copied before it',
  async ({ before, after }) => {
    const kept = await recordsIn(after)
    expect(kept.length).toBeGreaterThan(100)
    expect(await recordsIn(before)).toEqual(expect.arrayContaining([...kept]))
    const dir = temporaryDir()
    await runCommand(Recover, [before, '--salvage', dir])
    expect(await recordsIn(join(dir, 'ledger-0'))).toEqual(expect.arrayContaining([...kept]))
  },
)
