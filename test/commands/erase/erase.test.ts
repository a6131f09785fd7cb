import { cpSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, it } from 'vitest'
import Append from '../../../src/commands/append.ts'
import Epochs from '../../../src/commands/epochs.ts'
import Erase from '../../../src/commands/erase.ts'
import Offsets from '../../../src/commands/offsets.ts'
import Producers from '../../../src/commands/producers.ts'
import Read from '../../../src/commands/read.ts'
import Recover from '../../../src/commands/recover.ts'
import Restore from '../../../src/commands/restore.ts'
import Transactions from '../../../src/commands/transactions.ts'
import Verify from '../../../src/commands/verify.ts'
import { crc32c } from '../../../src/base/bytes/checksum.ts'
import { COMPRESSION_TYPES } from '../../../src/records/compression.ts'
import { copyFixture } from '../../support/fixtures.ts'
import { dirState } from '../../support/dirs/state.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { unpackedFixture } from '../../support/dirs/unpacked.ts'
import { runCommand } from '../../support/run-command.ts'

const FIRST_LOG = '00000000000000000000.log'

interface Row {
  readonly offset: number
  readonly key: string | null
}

async function recordsOf(dir: string, ...flags: string[]): Promise<Row[]> {
  const { stdout, exitStatus } = await runCommand(Read, [dir, '--format', 'ndjson', ...flags])
  expect(exitStatus).toBe(0)
  // A rewritten batch has another place in its file, and one of an old format gets the current one.
  return stdout.split('\n').flatMap((line) => {
    if (line === '') return []
    const { offset, timestamp, key, value, headers } = JSON.parse(line) as Row &
      Record<string, unknown>
    return { offset, timestamp, key, value, headers }
  })
}

/** All that an erasure must leave as it is. */
async function stateOf(dir: string): Promise<string[]> {
  const state: string[] = []
  for (const command of [Offsets, Epochs, Producers, Transactions]) {
    state.push((await runCommand(command, [dir, '--json'])).stdout)
  }
  return state
}

async function erase(
  dir: string,
  ...flags: string[]
): Promise<{ recordsErased: number; backup: string }> {
  const { stdout, exitStatus } = await runCommand(Erase, [dir, ...flags, '--json'])
  expect(exitStatus, stdout).toBe(0)
  return JSON.parse(stdout) as { recordsErased: number; backup: string }
}

async function expectIntact(dir: string): Promise<void> {
  const { stdout, exitStatus } = await runCommand(Verify, [dir, '--deep', '--fail-on', 'warning'])
  expect(exitStatus, stdout).toBe(0)
}

function filesOf(dir: string): Record<string, string> {
  const names = readdirSync(dir, { recursive: true, withFileTypes: true }).filter((it) =>
    it.isFile(),
  )
  return Object.fromEntries(
    names.map((it) => [it.name, readFileSync(join(it.parentPath, it.name), 'latin1')]),
  )
}

async function partitionOf(lines: readonly string[], ...flags: string[]): Promise<string> {
  const dir = join(temporaryDir(), 't-0')
  const stdin = lines.map((line) => `${line}\n`).join('')
  await runCommand(Append, [dir, '--key-separator', ':', ...flags], { stdin })
  return dir
}

describe('erase', () => {
  it.each(COMPRESSION_TYPES)(
    'takes offsets from batches of %s, the first and the last too',
    async (codec) => {
      const dir = copyFixture(`broker-4.1.0/orders-${codec}-0`)
      const [before, state] = [await recordsOf(dir), await stateOf(dir)]
      const erased = await erase(
        dir,
        '--offset',
        '0,17',
        '--offset',
        '40-120',
        '--offset',
        '1990..5000',
      )
      const isGone = (n: number): boolean =>
        n === 0 || n === 17 || (n >= 40 && n <= 120) || n >= 1990
      expect(erased.recordsErased).toBe(93)
      expect(await recordsOf(dir)).toEqual(before.filter(({ offset }) => !isGone(offset)))
      expect(await stateOf(dir)).toEqual(state)
      await expectIntact(dir)
    },
  )

  it.each(['v0-none', 'v0-gzip', 'v1-none', 'v1-snappy'])(
    'keeps the log end of messages %s',
    async (name) => {
      const dir = copyFixture(`legacy/${name}-0`)
      const before = await recordsOf(dir)
      const last = before.at(-1)?.offset ?? 0
      await erase(dir, '--offset', `1,${last}`)
      expect(await recordsOf(dir)).toEqual(
        before.filter(({ offset }) => offset !== 1 && offset !== last),
      )
      expect((await runCommand(Offsets, [dir, '--json'])).stdout).toContain(
        `"logEndOffset": ${last + 1}`,
      )
      await expectIntact(dir)
    },
  )

  it('leaves transactions as they are, also if a broker replays the log', async () => {
    const dir = join(copyFixture('broker-4.1.0'), 'payments-0')
    const committed = ['--isolation', 'read_committed']
    const [before, state] = [await recordsOf(dir, ...committed), await stateOf(dir)]
    const isGone = ({ key, offset }: Row): boolean => key === 'customer-38' || offset <= 200
    await erase(dir, '--key', 'customer-38')
    await erase(dir, '--offset', '0-200')
    expect((await recordsOf(dir)).filter(isGone)).toEqual([])
    const after = await stateOf(dir)
    expect(after.slice(0, 3)).toEqual(state.slice(0, 3))
    // A transaction begins with the first batch that is left of it, and is not listed without one.
    const outcomes = (json = ''): string[] =>
      (JSON.parse(json) as { completed: { lastOffset: number; outcome: string }[] }).completed
        .filter(({ lastOffset }) => lastOffset > 250)
        .map(({ lastOffset, outcome }) => `${outcome} at ${lastOffset}`)
    expect(outcomes(after[3])).toEqual(outcomes(state[3]))
    await expectIntact(dir)
    await runCommand(Recover, [dir, '--recovery-point', '0'])
    expect(await recordsOf(dir, ...committed)).toEqual(before.filter((row) => !isGone(row)))
  })

  it('selects by all filters together, and leaves no byte of the records without a backup', async () => {
    const lines = [
      'a:{"id":1,"s":"secret"}',
      'b:{"id":1,"s":"plain"}',
      'a:{"id":2,"s":"plain"}',
      'a:{"id":1}',
    ]
    const dir = await partitionOf(lines)
    const flags = ['--key', 'a', '--where', 'id = 1', '--offset', '0-2', '--no-backup']
    const { stdout } = await runCommand(Erase, [dir, ...flags])
    expect(stdout).toMatch(
      /^1 record was erased, at offset 0\.\n[^]*Each replica .* needs the same command/,
    )
    expect((await recordsOf(dir)).map(({ offset }) => offset)).toEqual([1, 2, 3])
    expect(Object.values(filesOf(dir)).join()).not.toContain('secret')
    await runCommand(Append, [dir], { stdin: 'next\n' })
    expect((await recordsOf(dir)).at(-1)?.offset).toBe(4)
  })

  it('is undone by restore, and says that backups hold the records', async () => {
    const dir = copyFixture('broker-4.1.0/orders-lz4-0')
    const before = filesOf(dir)
    const planned = await runCommand(Erase, [dir, '--offset', '5,1999', '--dry-run'])
    expect(planned.stdout).toContain('The backup would still hold the records')
    const { stdout } = await runCommand(Erase, [dir, '--offset', '5,1999'])
    expect(stdout).toContain('The backup still holds the records')
    const [backup = ''] = readdirSync(dir).filter((name) => name.startsWith('kafkats-cut-'))
    const again = await runCommand(Erase, [dir, '--offset', '5'])
    expect(again.stdout).toContain(`were not searched: ${join(dir, backup)}`)
    expect((await runCommand(Restore, [join(dir, backup)])).exitStatus).toBe(0)
    expect(filesOf(dir)).toEqual(before)
  })

  it('is undone only after a later erasure in the same segment', async () => {
    const dir = copyFixture('broker-4.1.0/orders-lz4-0')
    const before = filesOf(dir)
    const first = await erase(dir, '--offset', '5')
    const second = await erase(dir, '--offset', '6-9')
    const erased = dirState(dir)
    const early = await runCommand(Restore, [first.backup])
    expect(early.stderr).toContain('the backup cannot be restored')
    expect(dirState(dir)).toEqual(erased)
    for (const { backup } of [second, first])
      expect((await runCommand(Restore, [backup])).exitStatus).toBe(0)
    expect(filesOf(dir)).toEqual(before)
  })

  it('takes a batch whose records cannot be decoded', async () => {
    const dir = await partitionOf(['k:poison'], '--compression', 'gzip')
    const batch = readFileSync(join(dir, FIRST_LOG)).fill(7, 61)
    batch.writeUInt32BE(crc32c(batch.subarray(21)), 17)
    writeFileSync(join(dir, FIRST_LOG), batch)
    await runCommand(Append, [dir], { stdin: 'good\n' })
    expect((await erase(dir, '--offset', '0')).recordsErased).toBe(1)
    expect(await recordsOf(dir)).toMatchObject([{ offset: 1, value: 'good' }])
  })

  it('rewrites a batch of several megabytes', async () => {
    const lines = Array.from({ length: 30 }, (_, i) => `k${i}:${'x'.repeat(100_000)}`)
    const large = ['--batch-size', '4MiB', '--config', 'max.message.bytes=5000000']
    const dir = await partitionOf(lines, ...large)
    expect((await erase(dir, '--key', 'k7')).recordsErased).toBe(1)
    expect((await runCommand(Read, [dir, '--count'])).stdout).toBe('29\n')
  })

  it('asks in a terminal', async () => {
    const dir = await partitionOf(['a:1', 'b:2'])
    const before = dirState(dir)
    const refused = await runCommand(Erase, [dir, '--key', 'a'], { terminal: true, stdin: 'n\n' })
    expect(refused.stderr).toMatch(/1 record would be erased, at offset 0\.[^]*Do it\?/)
    expect(refused.exitStatus).toBe(1)
    expect(dirState(dir)).toEqual(before)
    await runCommand(Erase, [dir, '--key', 'a', '--yes'], { terminal: true })
    expect(await recordsOf(dir)).toHaveLength(1)
  })
})

describe('erase changes nothing', () => {
  const logDir = copyFixture('broker-4.1.0')
  const damaged = join(logDir, 'orders-none-0')
  writeFileSync(
    join(damaged, FIRST_LOG),
    readFileSync(join(damaged, FIRST_LOG)).fill(0, 9000, 9004),
  )
  cpSync(join(logDir, 'keyed-0', FIRST_LOG), join(logDir, 'keyed-1', `${FIRST_LOG}.deleted`))
  const before = dirState(logDir)

  it.each<readonly [string, readonly string[], number, string]>([
    ['keyed-0', ['--offset', '1', '--dry-run'], 0, '1 record would be erased'],
    ['keyed-0', [], 2, 'no records are selected'],
    ['keyed-0', ['--key', 'nobody'], 0, 'matches, so nothing was changed'],
    ['keyed-1', ['--offset', '99999'], 0, `may still be in ${FIRST_LOG}.deleted`],
    ['keyed-0', ['--offset', '9-3'], 2, 'ends before it begins'],
    ['keyed-0', ['--offset', 'x'], 2, 'is not an offset'],
    ['__cluster_metadata-0', ['--offset', '3'], 2, 'is the metadata log'],
    ['orders-none-0', ['--offset', '1'], 3, FIRST_LOG],
  ])('in %s with %j', async (name, flags, status, words) => {
    const { output, exitStatus } = await runCommand(Erase, [join(logDir, name), ...flags])
    expect(output).toContain(words)
    expect(exitStatus).toBe(status)
    expect(dirState(logDir)).toEqual(before)
  })

  it('if recovery would remove valid records, unless that is accepted', async () => {
    const dir = copyFixture('damaged/flip-mid-segment/before/ledger-0')
    const state = dirState(dir)
    const refused = await runCommand(Erase, [dir, '--offset', '1', '--no-backup', '--yes'])
    expect(refused.stderr).toContain('--accept-loss')
    expect(refused.exitStatus).not.toBe(0)
    expect(dirState(dir)).toEqual(state)
    expect((await erase(dir, '--offset', '1', '--accept-loss')).recordsErased).toBe(1)
  })

  it('in a tiered topic', async () => {
    const dir = join(unpackedFixture('tiered/aiven-plain'), 'aiven-plain/broker-1/orders-0')
    const { stderr, exitStatus } = await runCommand(Erase, [dir, '--offset', '500'])
    expect(stderr).toContain('has tiered storage, so nothing was changed')
    expect(exitStatus).toBe(2)
  })
})
