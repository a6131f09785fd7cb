import { readFileSync, renameSync, rmSync, truncateSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, it } from 'vitest'
import { parseJsonExact } from '../../src/render/json.ts'
import Transactions from '../../src/commands/transactions.ts'
import Truncate from '../../src/commands/truncate.ts'
import { expectedBatches, expectedDump } from '../support/expected.ts'
import { copyFixture, FIXTURES, partitionFixture } from '../support/fixtures.ts'
import { callJson, errorsOf } from '../support/protocol/json-requests.ts'
import { runCommand } from '../support/run-command.ts'
import { ID, openTransaction } from '../support/server/open-transaction.ts'
import { temporaryDir } from '../support/dirs/temporary.ts'
import { nth, storedBatches, writeReplica } from '../support/dirs/written-replicas.ts'

interface Completed {
  readonly producerId: number
  readonly firstOffset: number
  readonly lastOffset: number
  readonly outcome: string
}

interface Result {
  readonly lastStableOffset: number
  readonly open: readonly Record<string, unknown>[]
  readonly completed: readonly Completed[]
}

async function transactionsOf(dir: string): Promise<Result> {
  const run = await runCommand(Transactions, [dir, '--json'])
  expect(run.stderr).toBe('')
  expect(run.exitStatus).toBe(0)
  return parseJsonExact(run.stdout) as Result
}

describe.each(['broker-4.1.0/payments-0', 'crash/ledger-0'])('the transactions of %s', (path) => {
  const fixture = partitionFixture(path)

  it('end with the control records that Kafka reads', async () => {
    const { completed } = await transactionsOf(fixture.folder)
    const open = new Map<bigint, bigint>()
    const wanted: Completed[] = []
    for (const { v2, baseOffset, records } of expectedBatches(path)) {
      if (v2?.isTransactional !== true) continue
      const { producerId } = v2
      const first = open.get(producerId)
      if (!v2.isControl) open.set(producerId, first ?? baseOffset)
      else if (first !== undefined) {
        open.delete(producerId)
        const type = Buffer.from(records[0]?.key ?? '', 'base64').readInt16BE(2)
        wanted.push({
          producerId: Number(producerId),
          firstOffset: Number(first),
          lastOffset: Number(baseOffset),
          outcome: type === 1 ? 'commit' : 'abort',
        })
      }
    }
    expect(wanted.length).toBeGreaterThan(10)
    expect(completed).toEqual(wanted)
  })

  it('are aborted if a transaction index lists them', async () => {
    const { completed } = await transactionsOf(fixture.folder)
    const indexed = [...expectedDump(path)]
      .filter(([file]) => file.endsWith('.txnindex'))
      .flatMap(([, text]) => [
        ...text.matchAll(/producerId: (\d+) firstOffset: (\d+) lastOffset: (\d+)/g),
      ])
    expect(indexed.length).toBeGreaterThan(2)
    expect(completed.filter(({ outcome }) => outcome === 'abort')).toEqual(
      indexed.map(([, producerId, firstOffset, lastOffset]) => ({
        producerId: Number(producerId),
        firstOffset: Number(firstOffset),
        lastOffset: Number(lastOffset),
        outcome: 'abort',
      })),
    )
  })
})

describe('open transactions', () => {
  it('hold up readers of a running broker as soon as they have begun', async () => {
    const { broker, client, producer } = await openTransaction()
    const records = { $batch: { ...producer, baseSequence: 0, transactional: true } }
    const produced = await callJson(client, 'Produce', 9, {
      ...{ transactionalId: ID, acks: -1, timeoutMs: 1000 },
      topicData: [{ name: 'orders', partitionData: [{ index: 0, records }] }],
    })
    expect(errorsOf(produced).get('orders-0')).toBe(0)
    const run = await runCommand(Transactions, [join(broker.logs.root, 'orders-0')])
    expect(run.stdout).toContain(
      `held by producer ${producer.producerId}, whose transaction is open`,
    )
  })

  it('are those that Kafka had before it was killed', async () => {
    const before = JSON.parse(readFileSync(join(FIXTURES, 'crash/state-before.json'), 'utf8')) as {
      producers: Record<string, number>[]
    }
    const { open, lastStableOffset } = await transactionsOf(join(FIXTURES, 'crash/ledger-0'))
    expect(lastStableOffset).toBe(288)
    expect(open).toEqual(
      before.producers
        .map((producer) => ({
          producerId: producer['producerId'],
          producerEpoch: producer['producerEpoch'],
          firstOffset: producer['currentTxnStartOffset'],
          lastTimestamp: producer['lastTimestamp'],
          coordinator: null,
        }))
        .sort((a, b) => (a.firstOffset ?? 0) - (b.firstOffset ?? 0)),
    )
  })

  it('hold the last stable offset, which the text reports', async () => {
    const run = await runCommand(Transactions, [join(FIXTURES, 'crash/ledger-0')])
    expect(run.stdout.split('\nCompleted')[0]).toMatchInlineSnapshot(`
      "Last stable offset 288: held by producer 2, whose transaction is open
      since offset 288 of 2026-01-01T00:00:54.000Z.

      Open:
      producer  epoch  first offset  last written
      ────────  ─────  ────────────  ────────────────────────
             2      0           288  2026-01-01T00:00:57.004Z
             1      0           293  2026-01-01T00:01:00.004Z
      "
    `)
  })

  it('are not alone in holding it: the high watermark may have to pass the marker', async () => {
    const logDir = copyFixture('broker-4.1.0')
    const dir = join(logDir, 'payments-0')
    const { completed } = await transactionsOf(dir)
    const last = completed.at(-1)
    if (last === undefined) throw new Error('no transactions')
    const checkpoint = join(logDir, 'replication-offset-checkpoint')
    const text = readFileSync(checkpoint, 'utf8')
    writeFileSync(checkpoint, text.replace('payments 0 2642', `payments 0 ${last.lastOffset}`))
    rmSync(join(dir, '00000000000000002642.snapshot')) // so that the log is replayed
    const run = await runCommand(Transactions, [dir])
    expect(run.stdout).toContain(
      `Last stable offset ${last.firstOffset}: held by producer ${last.producerId}, whose transaction\nended at offset ${last.lastOffset}, above the high watermark.`,
    )
  })
})

describe('completed transactions', () => {
  const payments = join(FIXTURES, 'broker-4.1.0/payments-0')

  it('are shown up to 20, or all', async () => {
    const { completed } = await transactionsOf(payments)
    const few = await runCommand(Transactions, [payments])
    expect(few.stdout).toContain(`the last 20 of ${completed.length} (--all shows them all)`)
    expect(few.stdout.match(/(commit|abort)\n/g)?.length).toBe(20)
    const all = await runCommand(Transactions, [payments, '--all'])
    expect(all.stdout.match(/(commit|abort)\n/g)?.length).toBe(completed.length)
  })

  it('may be none', async () => {
    const run = await runCommand(Transactions, [join(FIXTURES, 'legacy/v1-gzip-0')])
    expect(run.stdout).toMatchInlineSnapshot(`
      "Last stable offset 200: this is the log end, so no transaction is open.

      No open transactions.

      No completed transactions.
      "
    `)
  })

  it('of a log directory are left out, which is said, or shown for the partitions that have any', async () => {
    const logDir = join(FIXTURES, 'broker-4.1.0')
    const overview = await runCommand(Transactions, [logDir])
    expect(overview.stdout).toContain('\nCompleted transactions are left out: --all lists them.\n')
    const { stdout } = await runCommand(Transactions, [logDir, '--all'])
    expect(stdout.match(/^==> .* <==$/gm)).toEqual([
      '==> payments-0 <==',
      '==> __consumer_offsets-0 <==',
    ])
    expect(stdout).toContain('\n\n15 partitions have no transactions.\n')
    const none = [join(FIXTURES, 'broker-4.1.0/keyed-0'), join(FIXTURES, 'broker-4.1.0/keyed-1')]
    expect((await runCommand(Transactions, [...none, '--all'])).stdout).toBe(
      '2 partitions have no transactions.\n',
    )
    expect((await runCommand(Transactions, none)).stdout).not.toContain('--all')
  })

  it.each([
    [7, 6, 'abort'],
    [17, 34, 'commit'],
  ])('include one whose marker is lost with the log end: batch %i', async (at, first, outcome) => {
    const options = { segmentBytes: 100_000, batches: at + 3 }
    const dir = writeReplica(join(temporaryDir(), 'orders-0'), options)
    const { path, position } = nth(storedBatches(dir), at)
    truncateSync(path, position)
    const { stdout, exitStatus } = await runCommand(Transactions, [dir])
    expect(stdout).toMatch(new RegExp(`${first} +lost +${outcome}\n`))
    // A broker that loads this log has the transaction open.
    expect(stdout).toContain(`Last stable offset ${first}: held by producer 7`)
    expect(exitStatus).toBe(3)
  })

  it('come before a torn end, which is noted', async () => {
    const run = await runCommand(Transactions, [
      join(FIXTURES, 'damaged/torn-tail/before/ledger-0'),
    ])
    expect(run.stdout).toContain('Completed')
    expect(run.stderr).toContain('Note: the log ends before its file does')
    expect(run.exitStatus).toBe(0)
  })
})

describe('an open transaction beside __transaction_state', () => {
  /** The last marker of payments-0 is gone, and `__transaction_state` ends at an offset. */
  async function withoutMarker(end: number): Promise<string> {
    const logDir = temporaryDir()
    for (const name of ['payments-0', '__transaction_state-0']) {
      renameSync(copyFixture(`broker-4.1.0/${name}`), join(logDir, name))
    }
    writeFileSync(join(logDir, 'replication-offset-checkpoint'), '')
    await runCommand(Truncate, [join(logDir, 'payments-0'), '--to-offset', '2641', '--no-backup'])
    const state = join(logDir, '__transaction_state-0')
    await runCommand(Truncate, [state, '--to-offset', String(end), '--no-backup'])
    return join(logDir, 'payments-0')
  }

  it.each([
    [730, 'CompleteCommit', true],
    [728, 'PrepareCommit', false],
  ])('hangs if the coordinator has ended it: state up to %s', async (end, state, isHanging) => {
    const dir = await withoutMarker(end)
    const { open } = await transactionsOf(dir)
    expect(open).toMatchObject([
      { producerId: 10, coordinator: { transactionalId: 'pay-2', state, isHanging } },
    ])
    const { stdout } = await runCommand(Transactions, [dir])
    expect(stdout.includes('so it hangs')).toBe(isHanging)
  })
})
