import { mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import * as fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import Copy from '../../../src/commands/copy.ts'
import Read from '../../../src/commands/read.ts'
import Recover from '../../../src/commands/recover.ts'
import Transactions from '../../../src/commands/transactions.ts'
import { resolvePath, type PartitionPath } from '../../../src/sources/locate/resolve-path.ts'
import { decidedBatches } from '../../../src/sources/outcomes/decided-batches.ts'
import { OpenTransactions } from '../../../src/sources/outcomes/open-transactions.ts'
import { diskFileSystem, logFileName, snapshotFileName } from '../../../src/storage/index.ts'
import { copyFixture, FIXTURES } from '../../support/fixtures.ts'
import { committedOffsets, hole, makeHoles } from '../../support/dirs/holes.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { part, SEED } from '../../support/part.ts'
import { newTarget, recordsIn } from '../../support/restore.ts'
import { runCommand } from '../../support/run-command.ts'
import { succeeds } from '../../support/succeeds.ts'
import { verified } from '../../support/verified.ts'

const PAYMENTS = 'broker-4.1.0/payments-0'
const COMMITTED = committedOffsets(join(FIXTURES, PAYMENTS))
const without = (first: number, last: number) => COMMITTED.filter((at) => at < first || at > last)
const newPartition = () => join(temporaryDir(), 'payments-0')

async function read(...argv: string[]) {
  const flags = ['--isolation', 'read_committed', '--template', '%o\\n']
  const { stdout, stderr, exitStatus } = await runCommand(Read, [...argv, ...flags])
  const offsets = stdout.split('\n').slice(0, -1).map(Number)
  return { offsets, notes: stderr.replace(/\s+/g, ' '), exitStatus }
}

function remove(dir: string, pattern: RegExp): string {
  for (const name of readdirSync(dir)) if (pattern.test(name)) rmSync(join(dir, name))
  return dir
}

/** Offsets 56 to 99 are lost, with the commit of producer 9 from offset 44 and the abort of producer 10 from 48. */
function withZeroedPage(): string {
  const dir = copyFixture(PAYMENTS)
  const file = join(dir, logFileName(20n))
  writeFileSync(file, readFileSync(file).fill(0, 4096, 8192))
  return dir
}

const problemsIn = (path: string) =>
  verified([path]).findings.filter(({ severity }) => severity !== 'info')

test.each(part(await fc.sample(hole, { seed: SEED, numRuns: 40 }), 20))(
  'read, copy and both repairs give the committed records that survived %j',
  async (made) => {
    const dir = copyFixture(PAYMENTS)
    const expected = makeHoles(dir, [made])
    const [saved, copy] = [newPartition(), newPartition()]
    expect((await read(dir, '--skip-damaged')).offsets).toEqual(expected)
    await succeeds(Recover, dir, '--salvage', saved)
    expect(committedOffsets(saved)).toEqual(expected)
    expect(problemsIn(saved)).toEqual([])
    await runCommand(Copy, [dir, copy, '--skip-damaged'])
    expect(committedOffsets(copy)).toEqual(expected)
    await runCommand(Recover, [dir, '--from', copyFixture(dir), '--accept-loss'])
    expect(committedOffsets(dir)).toEqual(expected)
    expect(problemsIn(dir).filter(({ code }) => !/^(N8|I1)/.test(code))).toEqual([])
  },
)

describe('a page with two markers is zeroed', () => {
  const expected = without(56, 99)

  test('a reader that stops at the damage has the right records before it', async () => {
    const offsets = expected.filter((at) => at < 56)
    expect(await read(withZeroedPage())).toMatchObject({ offsets, exitStatus: 3 })
  })

  test('a reader may begin inside a transaction', async () => {
    const dir = withZeroedPage()
    const rest = expected.filter((at) => at >= 46)
    expect((await read(dir, '--skip-damaged', '--offset', '46')).offsets).toEqual(rest)
    expect((await read(dir, '--skip-damaged', '--last', `${rest.length}`)).offsets).toEqual(rest)
  })

  test('a salvage lists the markers that it adds', async () => {
    const output = await succeeds(
      Recover,
      withZeroedPage(),
      '--salvage',
      newPartition(),
      '--dry-run',
    )
    expect(output).toContain(
      '56: commit for producer 9, from offset 44\n  65: abort for producer 10',
    )
  })

  test('a restore sends the committed records', async () => {
    const [dir, target] = [withZeroedPage(), await newTarget()]
    await target.restore(dir, '--skip-damaged')
    const records = await recordsIn(dir, '--skip-damaged')
    expect(records).toHaveLength(expected.length)
    expect(await target.values('payments')).toEqual(records.map(({ value }) => value))
  })

  test('the replay of groups gets the markers', () => {
    const partition = resolvePath(withZeroedPage(), diskFileSystem) as PartitionPath
    const open = new OpenTransactions()
    const ended = Array.from(decidedBatches(partition, []), (batch) => open.observe(batch))
    const outcomeAt = (offset: bigint) => ended.find((it) => it?.firstOffset === offset)?.outcome
    expect([44n, 48n].map(outcomeAt)).toEqual(['commit', 'abort'])
  })

  test.each<[string, (index: string) => void]>([
    ['missing', (index) => rmSync(index)],
    ['empty', (index) => writeFileSync(index, '')],
    ['zeroed', (index) => writeFileSync(index, readFileSync(index).fill(0))],
  ])('an index that is %s beside intact aborts proves no commit', async (_, harm) => {
    const dir = withZeroedPage()
    harm(join(dir, '00000000000000000020.txnindex'))
    const { offsets, notes } = await read(dir, '--skip-damaged')
    expect(offsets).toEqual(without(44, 99))
    expect(notes).toMatch(/offsets 44 to 55 are in doubt.*offsets 48 to 51 are in doubt/)
    expect((await read(dir, '--offset', '120')).notes).not.toContain('in doubt')
  })
})

describe('a segment is lost', () => {
  test('if it has left indexes, and none of aborts, its transactions are named and delivered', async () => {
    const { offsets, notes } = await read(remove(copyFixture(PAYMENTS), /2640\.log/))
    expect(offsets).toEqual(COMMITTED)
    expect(notes).toMatch(/in doubt.*counts as committed/)
  })

  test('a replica that is found after the loss was accepted replaces the added markers', async () => {
    const dir = remove(join(copyFixture('broker-4.1.0'), 'payments-0'), /0020\./)
    const accept = () => runCommand(Recover, [dir, '--from', copyFixture(dir), '--accept-loss'])
    expect((await accept()).output).toContain('in doubt')
    expect((await accept()).output).not.toContain('gets a marker')
    expect(committedOffsets(dir)).toEqual(without(0, 171))
    await succeeds(Recover, dir, '--from', join(FIXTURES, PAYMENTS))
    expect(committedOffsets(dir)).toEqual(COMMITTED)
  })

  test('"transactions" takes the outcomes from its index', async () => {
    const dir = remove(copyFixture(PAYMENTS), /0020\.log/)
    const { stdout } = await runCommand(Transactions, [dir, '--all'])
    expect(stdout.match(/lost\W+commit/g)).toHaveLength(2)
  })

  test('without its indexes, a salvage names what is missing and in doubt, and can take its place', async () => {
    const logDir = copyFixture('broker-4.1.0')
    const [dir, saved] = [remove(join(logDir, 'payments-0'), /0020\./), newPartition()]
    const output = await succeeds(Recover, dir, '--salvage', saved)
    expect(output).toContain('Missing offsets:\n  20 to 171\n')
    expect(output).toMatch(/in doubt.*\n {2}0 to 1\d of producer \d+: counts as aborted/)
    expect(committedOffsets(saved)).toEqual(without(0, 171))
    rmSync(dir, { recursive: true })
    diskFileSystem.rename(saved, dir)
    expect(problemsIn(dir)).toEqual([])
  })
})

test('a read begins at an earlier state if a directory has the name of a snapshot', async () => {
  const dir = remove(copyFixture(PAYMENTS), /0172\.snapshot/)
  mkdirSync(join(dir, snapshotFileName(172n)))
  const offsets = COMMITTED.filter((at) => at >= 172)
  expect(await read(dir, '--offset', '172')).toMatchObject({ offsets, exitStatus: 0 })
})

test('a damaged producer id opens no transaction', async () => {
  const dir = copyFixture(PAYMENTS)
  const file = join(dir, logFileName(20n))
  const producerIdOf44 = 2467 + 43
  writeFileSync(file, readFileSync(file).fill(7, producerIdOf44, producerIdOf44 + 8))
  expect((await read(dir, '--skip-damaged')).offsets).toEqual(without(44, 47))
})

test('the last marker of a segment without aborts was a commit', async () => {
  const dir = copyFixture(PAYMENTS)
  const file = join(dir, logFileName(2640n))
  writeFileSync(file, readFileSync(file).fill(0, 140))
  const { offsets, notes } = await read(dir, '--skip-damaged')
  expect(offsets).toEqual(COMMITTED)
  expect(notes).not.toContain('in doubt')
})
