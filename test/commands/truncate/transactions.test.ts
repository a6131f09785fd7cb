import { dirname, join } from 'node:path'
import { describe, expect, it } from 'vitest'
import Append from '../../../src/commands/append.ts'
import DumpIndex from '../../../src/commands/dump-index.ts'
import Erase from '../../../src/commands/erase.ts'
import Offsets from '../../../src/commands/offsets.ts'
import Read from '../../../src/commands/read.ts'
import Reindex from '../../../src/commands/reindex.ts'
import Transactions from '../../../src/commands/transactions.ts'
import Truncate from '../../../src/commands/truncate.ts'
import { buildEndTransactionMarker } from '../../../src/records/batch-builder.ts'
import { Log } from '../../../src/storage/index.ts'
import { copyFixture } from '../../support/fixtures.ts'
import { runCommand, shellWords } from '../../support/run-command.ts'
import { succeeds } from '../../support/succeeds.ts'
import { verified } from '../../support/verified.ts'

/** Long after the producers of the fixture have expired. */
const LATER = 1_900_000_000_000n
const NOW = `--now=${LATER}`

async function stableOffsetOf(dir: string): Promise<number> {
  return (JSON.parse(await succeeds(Offsets, dir, '--json')) as { lastStableOffset: number })
    .lastStableOffset
}

function warningsOf(dir: string): string[] {
  return verified([dir]).findings.flatMap(({ code, severity }) => (severity === 'info' ? [] : code))
}

/** Truncates as Kafka does, which takes the open transactions of an older snapshot. */
async function reopenedByKafka({ hasGaps = false, isAborted = false } = {}): Promise<string> {
  const dir = copyFixture('broker-4.1.0/payments-0')
  if (hasGaps) await succeeds(Erase, dir, '--offset=100-200,1725-1740', '--no-backup')
  const log = Log.open(dir, { now: () => LATER })
  log.truncateTo(1762n)
  expect(log.lastStableOffset).toBe(1696n)
  for (const { producerId } of isAborted ? log.producerState.ongoingTransactions() : []) {
    const producer = { producerId, producerEpoch: 999, timestamp: LATER }
    const marker = buildEndTransactionMarker({ type: 'ABORT', coordinatorEpoch: 9 }, producer)
    log.appendAsLeader(marker, { origin: 'coordinator' })
  }
  log.close()
  return dir
}

it('truncate keeps the transactions of an old log decided, and other commands continue', async () => {
  const dir = join(copyFixture('broker-4.1.0'), 'payments-0')
  expect(await succeeds(Truncate, dir, '--to-epoch=2', NOW)).toContain(
    '800 records were removed, at offsets 1762 to 2641.',
  )
  expect(await stableOffsetOf(dir)).toBe(1762)
  await runCommand(Append, [dir, NOW], { stdin: 'next\n' })
  expect(
    await succeeds(Read, dir, '--isolation=read_committed', '--last=1', '--template=%o %s'),
  ).toBe('1762 next')
  await succeeds(DumpIndex, dir, '--check')
  expect(warningsOf(dirname(dir))).toEqual([])
})

it.each([2, 4])('truncate accepts the epoch %i, in which nothing was written', async (epoch) => {
  const dir = copyFixture('broker-4.1.0/keyed-0')
  expect((await runCommand(Truncate, [dir, '--to-epoch=5'])).stderr).toContain(
    'the latest one is 4',
  )
  expect(await succeeds(Truncate, dir, `--to-epoch=${epoch}`)).toContain(
    'ends at 87, so there is nothing',
  )
  if (epoch === 4) await succeeds(Truncate, dir, '--to-epoch=4')
})

describe.each([false, true])('in a log that Kafka has truncated (with gaps: %s)', (hasGaps) => {
  it('verify warns, and transactions advises reindex instead of an abort', async () => {
    const dir = await reopenedByKafka({ hasGaps })
    expect(warningsOf(dir)).toContain('S3-transaction-state')
    const codes = verified([dir]).findings.map(({ code }) => code)
    if (!hasGaps) expect(codes).toContain('S3-not-replayed')
    const advice = await succeeds(Transactions, dir)
    expect(advice).not.toContain('--abort')
    await succeeds(Reindex, ...shellWords(/kafkats reindex (.*)/.exec(advice)?.[1] ?? ''))
    expect([await stableOffsetOf(dir), warningsOf(dir)]).toEqual([1762, []])
  })

  it('verify warns of an abort over committed records, which reindex takes back', async () => {
    const dir = await reopenedByKafka({ hasGaps, isAborted: true })
    expect(warningsOf(dir)).toContain('X4-first-offset')
    await succeeds(Reindex, dir)
    expect(warningsOf(dir)).toEqual([])
  })

  it('append refuses that abort, and leaves the right state', async () => {
    const dir = await reopenedByKafka({ hasGaps })
    const [, id] = /held by producer (\d+)/.exec(await succeeds(Transactions, dir)) ?? []
    const run = await runCommand(Append, [dir, '--transactional', `--producer-id=${id}`, '--abort'])
    expect(run.stderr).toContain('has no open transaction to abort')
    expect([await stableOffsetOf(dir), warningsOf(dir)]).toEqual([1762, []])
  })
})

it('the abort that transactions advises runs as printed', async () => {
  const dir = join(copyFixture('broker-4.1.0'), 'payments-0')
  await succeeds(Truncate, dir, '--to-offset=1000', NOW)
  expect(await stableOffsetOf(dir)).toBe(992)
  const aborts = [...(await succeeds(Transactions, dir)).matchAll(/kafkats append (.*)/g)]
  for (const [, line = ''] of aborts) await succeeds(Append, ...shellWords(line))
  expect([await stableOffsetOf(dir), warningsOf(dir)]).toEqual([1000 + aborts.length, []])
})
