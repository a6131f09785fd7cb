import { cpSync, readdirSync, rmSync, statSync, truncateSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { beforeEach, describe, expect, it } from 'vitest'
import { crc32c } from '../../../src/base/bytes/checksum.ts'
import { shellQuoted } from '../../../src/base/text/shell-quoted.ts'
import { groups, recover } from '../../../src/operations/index.ts'
import type { RepairResult } from '../../../src/operations/repair/result.ts'
import { copyFixture } from '../../support/fixtures.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import {
  alter,
  flip,
  logsOf,
  nth,
  type StoredBatch,
  storedBatches,
  writeReplica,
} from '../../support/dirs/written-replicas.ts'
import { part, skipUnlessTaken } from '../../support/part.ts'
import { runLine } from '../../support/readers.ts'

async function succeeds(line: string): Promise<string> {
  const { exitStatus, stdout, output } = await runLine(line)
  expect(exitStatus, output).toBe(0)
  return stdout
}

async function followHints(text: string): Promise<void> {
  const hints = [...text.matchAll(/"kafkats ((?:groups|append) .*)"/g)]
  expect(hints, text).not.toEqual([])
  for (const [, line = ''] of hints) await succeeds(line)
}

const committedIn = (dir: string) =>
  succeeds(`read ${shellQuoted(dir)} --isolation read_committed --count`)

/** A log directory in which a power loss has torn the last batch of a partition. */
function torn(name: string) {
  const logDir = copyFixture('broker-4.1.0')
  const dir = join(logDir, name)
  const { path } = nth(storedBatches(dir), -1)
  truncateSync(path, statSync(path).size - 20)
  rmSync(join(logDir, '.kafka_cleanshutdown'))
  return { logDir, dir }
}

/** Removes what only a clean stop would have left of the log's end. */
function forgetEnd(logDir: string, dir: string): void {
  rmSync(
    join(
      dir,
      nth(
        readdirSync(dir).filter((name) => name.endsWith('.snapshot')),
        -1,
      ),
    ),
  )
  for (const name of ['recovery-point', 'replication'])
    rmSync(join(logDir, `${name}-offset-checkpoint`))
}

describe.each([
  'recover DIR --accept-loss',
  'retain DIR --config retention.ms=-1 --accept-loss',
  'erase DIR --offset 0 --accept-loss',
  'truncate DIR --before-offset 1 --accept-loss',
])('%s', (line) => {
  beforeEach(() => skipUnlessTaken(2))

  it('names a group beyond the end of a torn log, and the command moves it', async () => {
    const { logDir, dir } = torn('orders-none-0')
    const text = await succeeds(line.replace('DIR', shellQuoted(dir)))
    expect(text).toContain('the group billing-kip848 is at offset 2000')
    await followHints(text)
    const { offsets = [] } =
      (await groups(logDir)).find((it) => it.groupId === 'billing-kip848') ?? {}
    expect(offsets.find(({ topic }) => topic === 'orders-none')?.offset).toBe(1975n)
  })

  it('names a transaction whose marker is torn', async () => {
    const text = await succeeds(
      `${line.replace('DIR', shellQuoted(torn('payments-0').dir))} --json`,
    )
    expect(JSON.parse(text)).toMatchObject({
      transactionsLeftOpen: [{ firstOffset: 2624, outcome: 'commit', losesRecords: false }],
    })
    expect(text).toContain('cannot pass offset 2624')
  })
})

it.each<[string, (logDir: string, dir: string) => void]>([
  ['a snapshot', () => undefined],
  ['the coordinator', forgetEnd],
  [
    'the coordinator, if not a byte of the marker is left',
    (logDir, dir) => {
      const last = nth(logsOf(dir), -1)
      truncateSync(last, statSync(last).size - 58)
      forgetEnd(logDir, dir)
    },
  ],
])('commits again what was committed according to %s', async (_, change) => {
  const before = await committedIn(copyFixture('broker-4.1.0/payments-0'))
  const { logDir, dir } = torn('payments-0')
  change(logDir, dir)
  await followHints(await succeeds(`recover ${shellQuoted(dir)} --accept-loss`))
  expect(await committedIn(dir)).toBe(before)
  expect(await succeeds(`recover ${shellQuoted(dir)}`)).not.toContain('transaction')
})

it('advises no marker if nothing tells whether the transaction had ended', async () => {
  const { logDir, dir } = torn('payments-0')
  forgetEnd(logDir, dir)
  const alone = join(temporaryDir(), 'payments-0')
  cpSync(dir, alone, { recursive: true })
  const text = await succeeds(`recover ${shellQuoted(alone)}`)
  expect(text).toContain('--abort-hanging')
  expect(text).not.toContain('kafkats append')
})

it('aborts the transactions of which a truncation leaves only a part', async () => {
  const dir = copyFixture('broker-4.1.0/payments-0')
  const text = await succeeds(`truncate ${shellQuoted(dir)} --to-offset 1000`)
  expect(text).not.toContain('--commit')
  await followHints(text)
  expect(JSON.parse(await succeeds(`offsets ${shellQuoted(dir)} --json`))).toMatchObject({
    lastStableOffset: 1002,
    logEndOffset: 1002,
  })
})

it('names a group beyond a partition that is rebuilt from an older copy', async () => {
  const [logDir, older] = [copyFixture('broker-4.1.0'), copyFixture('broker-4.1.0')]
  await succeeds(
    `truncate ${shellQuoted(join(older, 'orders-none-0'))} --to-offset 450 --no-backup`,
  )
  rmSync(join(logDir, 'orders-none-0'), { recursive: true })
  const result = await recover(join(logDir, 'orders-none-0'), { from: older, acceptLoss: true })
  expect((result as RepairResult).findings.map(({ message }) => message).join()).toContain(
    'billing-kip848 is at offset 2000, beyond the new log end 450',
  )
})

it('names a group beyond the end that undoing a repair brings back', async () => {
  const { dir } = torn('orders-none-0')
  const from = shellQuoted(copyFixture('broker-4.1.0'))
  const text = await succeeds(`recover ${shellQuoted(dir)} --from ${from} --json`)
  const { backup } = JSON.parse(text) as { backup: string }
  expect(await succeeds(`restore ${shellQuoted(backup)}`)).toContain('is at offset 2000, beyond')
})

describe('a truncation that removes a damaged marker', () => {
  const model = writeReplica(join(temporaryDir(), 'events-0'), {
    segmentBytes: 2000,
    batches: 40,
  })
  const MARKER_BYTES = 78

  /** Harms the marker that is the `n`th batch, and truncates between it and its records. */
  async function leftOpen(n: number, harm: (marker: StoredBatch) => void) {
    const dir = join(copyFixture(dirname(model)), 'events-0')
    const batches = storedBatches(dir)
    harm(nth(batches, n))
    const { offset } = nth(batches, n - 2)
    const text = await succeeds(`truncate ${shellQuoted(dir)} --to-offset ${offset} --json`)
    return (JSON.parse(text) as RepairResult).transactionsLeftOpen
  }

  it.each([
    [7, 'abort'],
    [17, 'commit'],
  ])('tells that batch %i was a marker to %s, whichever byte is wrong', async (n, outcome) => {
    const [offset, size, type] = [7, 8, 69]
    const all = Array.from({ length: MARKER_BYTES }, (_, at) => at)
    for (const at of new Set([offset, size, type, ...part(all, 10)])) {
      expect(await leftOpen(n, (marker) => flip(marker, at)), `byte ${at}`).toMatchObject([
        { outcome, losesRecords: false },
      ])
    }
  })

  it('names the transaction if the marker has a right checksum and cannot be read', async () => {
    const withoutVersion = (bytes: Buffer): void => {
      bytes.writeInt16BE(-1, 66)
      bytes.writeUInt32BE(crc32c(bytes.subarray(21, MARKER_BYTES)), 17)
    }
    expect(await leftOpen(17, (marker) => alter(marker, withoutVersion))).toMatchObject([
      { producerId: 7, outcome: null },
    ])
  })

  it('names the transaction if nothing tells whether it had ended', async () => {
    const found = await leftOpen(37, (marker) => {
      const dir = dirname(marker.path)
      for (const name of readdirSync(dir).filter((each) => each.endsWith('.snapshot')))
        rmSync(join(dir, name))
      alter(marker, (bytes) => bytes.fill(0, 17, MARKER_BYTES))
    })
    expect(found).toMatchObject([{ producerId: 7, outcome: null }])
  })
})
