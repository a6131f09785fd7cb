import { readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, it } from 'vitest'
import Adopt from '../../../src/commands/adopt.ts'
import Copy from '../../../src/commands/copy.ts'
import Offsets from '../../../src/commands/offsets.ts'
import Read from '../../../src/commands/read.ts'
import Recover from '../../../src/commands/recover.ts'
import Reindex from '../../../src/commands/reindex.ts'
import Truncate from '../../../src/commands/truncate.ts'
import Verify from '../../../src/commands/verify.ts'
import { Log, LogManager, openLog } from '../../../src/index.ts'
import { partOfLogDir } from '../../support/dirs/partial-log-dir.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { runCommand } from '../../support/run-command.ts'

const NAME = 'log-start-offset-checkpoint'
const BLANK = {
  missing: (path: string) => rmSync(path),
  empty: (path: string) => writeFileSync(path, ''),
  'cut after its first line': (path: string) => writeFileSync(path, '0\n'),
}
const DAMAGED = {
  junk: (path: string) => writeFileSync(path, 'junk\n'),
  'a word for a number': (path: string) => writeFileSync(path, '0\n1\ntrimmed 0 x\n'),
}

/** DeleteRecords has removed 137 of the 400 records of `trimmed-0`. */
function harmed(harm: (path: string) => void) {
  const logDir = partOfLogDir('trimmed-0', 'keyed-0')
  harm(join(logDir, NAME))
  return { logDir, dir: join(logDir, 'trimmed-0') }
}

async function countIn(...words: string[]): Promise<number> {
  const { stdout, stderr, exitStatus } = await runCommand(Read, [...words, '--count'])
  expect(exitStatus, stderr).toBe(0)
  return Number(stdout)
}

describe.each(Object.entries({ ...BLANK, ...DAMAGED }))('log starts that are %s', (_, harm) => {
  it('bring no deleted record back to a reader', async () => {
    const { logDir, dir } = harmed(harm)
    expect([await countIn(dir), await countIn(logDir, '--topic=trimmed')]).toEqual([263, 263])
    const { stdout } = await runCommand(Offsets, [dir, '--json'])
    expect(JSON.parse(stdout)).toMatchObject({ logStartOffset: 137 })
    const log = await openLog(dir, { readOnly: true, onNote: () => undefined })
    expect(log.logStartOffset).toBe(137n)
    await log.close()
    const logs = LogManager.open(logDir, { readOnly: true, configOf: () => ({}) })
    expect(logs.logs.get('trimmed-0')?.log.logStartOffset).toBe(137n)
    logs.close()
  })

  it('bring none back in a copy', async () => {
    const { dir } = harmed(harm)
    const [copy, adopted] = [join(temporaryDir(), 'trimmed-0'), join(temporaryDir(), 'new')]
    await runCommand(Copy, [dir, copy])
    await runCommand(Adopt, [dir, '--into', adopted])
    expect([await countIn(copy), await countIn(join(adopted, 'trimmed-0'))]).toEqual([263, 263])
  })

  it('fail verify until reindex has run', async () => {
    const { logDir, dir } = harmed(harm)
    for (const path of [logDir, dir]) {
      const { exitStatus, output } = await runCommand(Verify, [path])
      expect([exitStatus, output]).toEqual([3, expect.stringContaining('K44-log-start-lost')])
    }
    expect((await runCommand(Reindex, [logDir])).exitStatus).toBe(0)
    expect((await runCommand(Verify, [logDir])).exitStatus).toBe(0)
  })
})

describe.each(Object.entries(BLANK))('a checkpoint that is %s', (_, harm) => {
  it('gets all log starts when one of them moves', async () => {
    const { logDir, dir } = harmed(harm)
    const log = Log.open(dir, { readOnly: true })
    expect(log.logStartOffset).toBe(137n)
    log.close()
    await runCommand(Truncate, [join(logDir, 'keyed-0'), '--before-offset=1', '--yes'])
    const lines = readFileSync(join(logDir, NAME), 'utf8').trim().split('\n')
    expect(lines.slice(2).sort()).toEqual(['keyed 0 1', 'trimmed 0 137'])
  })

  it('fails recover, but only where records were deleted', async () => {
    const { logDir, dir } = harmed(harm)
    for (const path of [logDir, dir]) expect((await runCommand(Recover, [path])).exitStatus).toBe(3)
    rmSync(dir, { recursive: true })
    expect((await runCommand(Verify, [join(logDir, 'keyed-0')])).exitStatus).toBe(0)
  })
})
