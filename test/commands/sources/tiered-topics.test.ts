import { cpSync, readFileSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, it } from 'vitest'
import Adopt from '../../../src/commands/adopt.ts'
import Append from '../../../src/commands/append.ts'
import Compact from '../../../src/commands/compact.ts'
import Copy from '../../../src/commands/copy.ts'
import Groups from '../../../src/commands/groups.ts'
import Info from '../../../src/commands/info.ts'
import Offsets from '../../../src/commands/offsets.ts'
import Read from '../../../src/commands/read.ts'
import Recover from '../../../src/commands/recover.ts'
import Reindex from '../../../src/commands/reindex.ts'
import Retain from '../../../src/commands/retain.ts'
import Topics from '../../../src/commands/topics.ts'
import Transactions from '../../../src/commands/transactions.ts'
import Truncate from '../../../src/commands/truncate.ts'
import Verify from '../../../src/commands/verify.ts'
import { dirState } from '../../support/dirs/state.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { unpackedFixture } from '../../support/dirs/unpacked.ts'
import { runCommand } from '../../support/run-command.ts'
import { served } from '../../support/server/served.ts'

/** The log directory of a broker with tiered storage, without its bucket. Of `orders-0`, offsets 0 to 439 are only remote. */
const tieredLogDir = (): string =>
  join(unpackedFixture('tiered/aiven-plain'), 'aiven-plain/broker-1')
const ROOT = tieredLogDir()
const ORDERS = join(ROOT, 'orders-0')
const REMOTE = 'offsets 0 to 439 of orders-0 are only in remote storage'

describe('reading a tiered partition without its bucket', () => {
  it.each([[[]], [['--timestamp', '0']], [['--last', '500']], [['--last', '5', '--key', 'none']]])(
    'read %j prints what is here, and fails for the rest',
    async (flags) => {
      const part = await runCommand(Read, [ORDERS, ...flags, '--skip-damaged'])
      expect(part.stderr.split(REMOTE)).toHaveLength(2)
      expect(part.exitStatus).toBe(0)
      const { stdout, stderr, exitStatus } = await runCommand(Read, [ORDERS, ...flags])
      expect([exitStatus, stdout]).toEqual([2, part.stdout])
      expect(stderr).toContain(`Error: the source is incomplete: ${REMOTE}`)
      expect(stderr.split(REMOTE)).toHaveLength(2)
    },
  )

  it('read says nothing of them where the selection is local', async () => {
    for (const args of [
      [ORDERS, '--offset', '500'],
      [ORDERS, '--last', '5'],
      [join(ROOT, 'not-tiered-0')],
    ]) {
      expect((await runCommand(Read, args)).stderr).toBe('')
    }
  })

  it('read names the flag for a remote offset', async () => {
    const { stderr, exitStatus } = await runCommand(Read, [ORDERS, '--offset', '100'])
    expect(stderr).toMatch(/offset 100 is not on this disk[^]*--remote/)
    expect(exitStatus).toBe(1)
  })

  it('offsets and info show both starts, and offsets gives no answer for a time', async () => {
    const starts = { logStartOffset: 170, localLogStartOffset: 290 }
    const dir = join(ROOT, 'trimmed-0')
    expect(JSON.parse((await runCommand(Info, [dir, '--json'])).stdout)).toMatchObject({
      facts: starts,
    })
    const timed = await runCommand(Offsets, [dir, '--timestamp', '0', '--json'])
    expect(JSON.parse(timed.stdout)).toMatchObject({ ...starts, needsRemote: true })
    expect(timed.stdout).not.toContain('found')
    expect(timed.exitStatus).toBe(1)
    const earliest = await runCommand(Offsets, [dir, '--timestamp', 'earliest', '--json'])
    expect(JSON.parse(earliest.stdout)).toMatchObject({ found: { offset: 170 } })
  })

  it('topics counts remote offsets apart', async () => {
    const topics = JSON.parse((await runCommand(Topics, [ROOT, '--json'])).stdout) as object[]
    expect(topics[0]).toMatchObject({ topic: 'all-remote', records: 0, remoteOffsets: 150 })
    expect((await runCommand(Topics, [ROOT])).stdout).toMatch(
      /orders .* 267 local .*\n +733 remote/,
    )
  })

  it('groups takes remote offsets for records that are still there', async () => {
    const { stdout } = await runCommand(Groups, [
      ROOT,
      '--group',
      'billing',
      '--json',
      '--now',
      '0',
    ])
    expect(JSON.parse(stdout)).toMatchObject([
      {
        offsets: [
          { offset: 100, lag: 500, problem: null },
          { offset: 200, lag: 250, problem: null },
        ],
      },
    ])
  })

  it('transactions knows where one began in remote storage', async () => {
    const { stdout } = await runCommand(Transactions, [join(ROOT, 'payments-0')])
    expect(stdout).toMatch(/ 415 +642 +abort/)
  })

  it('verify says what it has not checked, and takes the log start for right', async () => {
    const { stdout, exitStatus } = await runCommand(Verify, [ROOT, '--fail-on', 'warning'])
    expect(stdout).toMatch(/only in remote storage were not checked\.\n[^]*\nIntact/)
    expect((await runCommand(Verify, [ROOT, '--verbose'])).stdout).not.toContain('K3-')
    expect(exitStatus).toBe(0)
  })

  it('copy, adopt and serve --read-only say what they lack', async () => {
    const to = temporaryDir()
    for (const run of [
      await runCommand(Copy, [ORDERS, join(to, 'copy'), '--skip-damaged']),
      await runCommand(Adopt, [ORDERS, '--into', join(to, 'new'), '--accept-loss']),
    ])
      expect([run.exitStatus, run.stderr]).toEqual([0, expect.stringContaining(REMOTE)])
    const adopted = await served({ dir: join(to, 'new') })
    expect(adopted.logs.logs.get('orders-0')?.log.logStartOffset).toBe(440n)
    const mounted = await served({ dir: ROOT, readOnly: true })
    expect(mounted.notes.join()).toMatch(/only in remote storage.*are not served/)
  })
})

describe('changing a tiered partition', () => {
  it('is refused where Kafka would lose remote segments', async () => {
    const logDir = tieredLogDir()
    const dir = join(logDir, 'orders-0')
    const before = dirState(logDir)
    const runs = [
      await runCommand(Retain, [dir, '--config', 'retention.bytes=9000']),
      await runCommand(Retain, [dir, '--config', 'remote.storage.enable=false']),
      await runCommand(Compact, [dir, '--config', 'cleanup.policy=compact']),
      await runCommand(Truncate, [dir, '--to-offset', '100']),
      await runCommand(Adopt, [join(ROOT, 'not-tiered-0'), '--into', logDir]),
    ]
    for (const { stderr, exitStatus } of runs) {
      expect(stderr).toContain('tiered storage')
      expect(exitStatus).not.toBe(0)
    }
    expect(dirState(logDir)).toEqual(before)
  })

  it('is refused by the checkpoints alone, which the user can overrule', async () => {
    const logDir = tieredLogDir()
    rmSync(join(logDir, '__cluster_metadata-0'), { recursive: true })
    const args = [join(logDir, 'orders-0'), '--config', 'retention.bytes=9000']
    expect((await runCommand(Retain, args)).stderr).toContain('seems to have tiered storage')
    const overruled = await runCommand(Retain, [...args, '--config', 'remote.storage.enable=false'])
    expect(overruled.exitStatus).toBe(0)
  })

  it('keeps the snapshot at the first local offset of a lone copy that --config calls tiered', async () => {
    const dir = join(temporaryDir(), 'payments-0')
    cpSync(join(ROOT, 'payments-0'), dir, { recursive: true })
    const snapshot = join(dir, '00000000000000000533.snapshot')
    const before = readFileSync(snapshot)
    const args = [dir, '--config', 'remote.storage.enable=true']
    expect((await runCommand(Recover, args)).exitStatus).toBe(0)
    expect((await runCommand(Reindex, args)).exitStatus).toBe(0)
    expect((await runCommand(Append, args, { stdin: 'one\n' })).exitStatus).toBe(0)
    expect(readFileSync(snapshot)).toEqual(before)
  })

  it('is refused for a lone copy that --config calls tiered', async () => {
    const dir = join(temporaryDir(), 'orders-0')
    cpSync(ORDERS, dir, { recursive: true })
    const before = dirState(dir)
    const args = [dir, '--config', 'remote.storage.enable=true']
    const runs = [
      await runCommand(Truncate, [...args, '--to-offset', '100']),
      await runCommand(Retain, [...args, '--config', 'retention.bytes=9000']),
    ]
    for (const { stderr, exitStatus } of runs) {
      expect(stderr).toContain('tiered storage')
      expect(exitStatus).not.toBe(0)
    }
    expect(dirState(dir)).toEqual(before)
  })

  it('keeps the log start, the older epochs and the snapshot at the first local offset', async () => {
    const logDir = tieredLogDir()
    const dir = join(logDir, 'payments-0')
    const kept = (): Buffer[] =>
      [
        '00000000000000000533.snapshot',
        '00000000000000000533.txnindex',
        'leader-epoch-checkpoint',
      ].map((name) => readFileSync(join(dir, name)))
    const before = kept()
    rmSync(join(dir, '00000000000000000533.txnindex'))
    const runs = [
      await runCommand(Reindex, [dir]),
      await runCommand(Recover, [dir, '--recovery-point', '0']),
      await runCommand(Append, [dir], { stdin: 'one\n' }),
      await runCommand(Truncate, [dir, '--to-offset', '647']),
    ]
    expect(runs.map(({ exitStatus }) => exitStatus)).toEqual([0, 0, 0, 0])
    expect(kept()).toEqual(before)
    expect(readFileSync(join(logDir, 'log-start-offset-checkpoint'), 'utf8')).toContain(
      '\npayments 0 0\n',
    )
  })

  it('moves the log start into remote storage only as far as asked, and says what follows', async () => {
    const logDir = tieredLogDir()
    const { stdout } = await runCommand(Truncate, [
      join(logDir, 'orders-0'),
      '--before-offset',
      '100',
    ])
    expect(stdout).toContain('deletes the remote segments below offset 100')
    expect(readFileSync(join(logDir, 'log-start-offset-checkpoint'), 'utf8')).toContain(
      '\norders 0 100\n',
    )
  })
})
