import { cpSync, readFileSync, rmSync, truncateSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it } from 'vitest'
import Erase from '../../src/commands/erase.ts'
import Info from '../../src/commands/info.ts'
import Mirror from '../../src/commands/mirror.ts'
import Recover from '../../src/commands/recover.ts'
import Truncate from '../../src/commands/truncate.ts'
import Verify from '../../src/commands/verify.ts'
import { batchesIn } from '../../src/records/batches.ts'
import { diskFileSystem, logFileName, segmentBases } from '../../src/storage/index.ts'
import { copyFixture } from '../support/fixtures.ts'
import { temporaryDir } from '../support/dirs/temporary.ts'
import { logBytes, removeSegment } from '../support/dirs/written-replicas.ts'
import { adminOf } from '../support/follower.ts'
import { addressOf, produce, source } from '../support/mirrored.ts'
import { part } from '../support/part.ts'
import { logDirWith } from '../support/readers.ts'
import { recordsIn } from '../support/restore.ts'
import { runCommand, shellWords } from '../support/run-command.ts'
import { succeeds } from '../support/succeeds.ts'

const original = logDirWith(temporaryDir(), ['payments-0'])

/** A mirror of a topic with transactions, in small segments. */
async function mirrored(...flags: string[]) {
  const served = copyFixture(original)
  let broker = await source({ dir: served })
  const logDir = temporaryDir()
  const night = () =>
    runCommand(Mirror, [logDir, '--bootstrap-server', addressOf(broker), '--once', ...flags])
  await night()
  const dir = join(logDir, 'payments-0')
  const bases = segmentBases(diskFileSystem, dir)
  const baseOf = (at: number): bigint => bases.at(at) ?? expect.unreachable()
  return {
    ...{ root: logDir, dir, night, baseOf },
    produce: (batches: number) => produce(broker, 'payments', batches),
    logOf: (at: number) => join(dir, logFileName(baseOf(at))),
    /** Runs a repair on the cluster's partition. */
    repair: async (command: Parameters<typeof succeeds>[0], ...argv: string[]) => {
      await broker.close()
      await succeeds(command, join(served, 'payments-0'), '--yes', '--no-backup', ...argv)
      broker = await source({ dir: served })
    },
    createAgain: async () => {
      const admin = await adminOf(addressOf(broker))
      await admin.deleteTopics({ topics: ['payments'] })
      await admin.createTopics({ topics: [{ topic: 'payments' }] })
    },
    deleteBefore: async (offset: bigint) => {
      const admin = await adminOf(addressOf(broker))
      await admin.fetchTopicOffsets('payments')
      const partitions = [{ partition: 0, offset: String(offset) }]
      await admin.deleteTopicRecords({ topic: 'payments', partitions })
    },
  }
}

type Mirrored = Awaited<ReturnType<typeof mirrored>>

async function stateOf(logDir: string) {
  const { mirror, notes } = JSON.parse((await runCommand(Info, [logDir, '--json'])).stdout) as {
    mirror: { topics: { lastGapTimestamp: number | null; lostOffsets?: unknown }[] }
    notes: string[]
  }
  return { ...mirror.topics[0], notes: notes.join('\n') }
}

const HARMS: [string, (mirror: Mirrored) => void][] = [
  ['its first log', ({ logOf }) => rmSync(logOf(0))],
  ['two middle segments', ({ logOf }) => [2, 3].forEach((at) => removeSegment(logOf(at)))],
  [
    'the end of a middle segment',
    ({ logOf }) => truncateSync(logOf(1), [...batchesIn(readFileSync(logOf(1)))][0]?.sizeInBytes),
  ],
  [
    'the contents of a segment and its indexes',
    ({ logOf }) =>
      ['log', 'index', 'timeindex'].forEach((kind) => truncateSync(logOf(2).replace(/log$/, kind))),
  ],
  ['its last log', ({ logOf }) => rmSync(logOf(-1))],
  ['a directory', ({ dir }) => rmSync(dir, { recursive: true })],
]

it.each(part(HARMS, 2))('a mirror that has lost %s copies it again', async (_, harm) => {
  const mirror = await mirrored('--keep=forever')
  const { root: logDir, dir, night } = mirror
  const [bytes, records] = [logBytes(dir), await recordsIn(dir)]
  harm(mirror)
  const { exitStatus, stderr } = await night()
  expect(stderr).toContain('and copies them again')
  expect(exitStatus).toBe(0)
  expect(logBytes(dir)).toEqual(bytes)
  expect(await recordsIn(dir)).toEqual(records)
  await succeeds(Verify, logDir, '--fail-on=warning')
  expect(await stateOf(logDir)).toMatchObject({ lastGapTimestamp: null })
  expect(await night()).toMatchObject({ exitStatus: 0, stderr: '' })
})

it.each([0, 2])(
  'records what the cluster no longer has of segment %i, and fails once',
  async (at) => {
    const {
      root: logDir,
      dir,
      night,
      baseOf,
      logOf,
      deleteBefore,
    } = await mirrored('--keep=forever')
    const [other, records] = [join(temporaryDir(), 'payments-0'), await recordsIn(dir)]
    cpSync(dir, other, { recursive: true })
    await deleteBefore(baseOf(at + 1))
    rmSync(logOf(at))
    rmSync(logOf(at + 1))
    const [firstOffset, lastOffset] = [Number(baseOf(at)), Number(baseOf(at + 1)) - 1]
    const text = `has lost offsets ${firstOffset} to ${lastOffset} of payments-0, and could not`

    const { exitStatus, stderr } = await night()
    expect(stderr).toContain(text)
    expect(exitStatus).toBe(3)
    expect((await night()).exitStatus).toBe(0)
    const state = await stateOf(logDir)
    expect(state.lostOffsets).toMatchObject([{ partition: 0, firstOffset, lastOffset }])
    expect(state.lastGapTimestamp).toBeTypeOf('number')
    expect(state.notes).toContain(text)
    expect(state.notes).not.toContain('that the cluster has deleted')

    const hint = shellWords(/"kafkats recover ([^"]+)"/.exec(stderr)?.[1] ?? '')
    await succeeds(Recover, ...hint.map((word) => (word === 'COPY' ? other : word)))
    expect(await recordsIn(dir)).toEqual(records)
  },
)

it('fails once for what a lost directory had kept, and does not blame the cluster', async () => {
  const { root: logDir, dir, night, baseOf, deleteBefore } = await mirrored('--keep=forever')
  await deleteBefore(baseOf(2))
  rmSync(dir, { recursive: true })
  const { exitStatus, stderr } = await night()
  expect(stderr).toContain(`what it had kept of offsets 0 to ${baseOf(2) - 1n}`)
  expect(stderr).not.toContain('before they were copied')
  expect(exitStatus).toBe(3)
  expect(await night()).toMatchObject({ exitStatus: 0, stderr: '' })
  expect((await stateOf(logDir)).notes).toContain('lacks records of payments')
})

it.each([
  ['forever', 3],
  ['0', 0],
])('a lost directory of a compacted topic with --keep %s gives %i', async (keep, status) => {
  const broker = await source({ topics: { t: { config: { 'cleanup.policy': 'compact' } } } })
  await broker.seed('t', [{ key: 'k', value: 'v' }])
  const logDir = temporaryDir()
  const argv = [logDir, '--bootstrap-server', addressOf(broker), '--once', '--keep', keep]
  await succeeds(Mirror, ...argv)
  rmSync(join(logDir, 't-0'), { recursive: true })
  expect((await runCommand(Mirror, argv)).exitStatus).toBe(status)
  expect(await recordsIn(join(logDir, 't-0'))).toHaveLength(1)
  await succeeds(Mirror, ...argv)
})

it('records no loss of what a replica would have deleted', async () => {
  const { root: logDir, night, baseOf, logOf, deleteBefore } = await mirrored('--keep=0')
  await deleteBefore(baseOf(2) + 1n)
  rmSync(logOf(2))
  expect((await night()).exitStatus).toBe(0)
  await succeeds(Verify, logDir)
  expect(await stateOf(logDir)).toMatchObject({ lastGapTimestamp: null })
})

it.each([[[1]], [[-2, -1]]])('fails once if the cluster has fewer records in %j', async (lost) => {
  const { root: logDir, night, baseOf, logOf, repair } = await mirrored('--keep=forever')
  const first = baseOf(lost[0] ?? 0)
  await repair(Erase, `--offset=${first}-${first + 9n}`)
  for (const at of lost) rmSync(logOf(at))
  const { exitStatus, stderr } = await night()
  expect([exitStatus, stderr]).toEqual([3, expect.stringContaining('has compacted away')])
  expect((await night()).exitStatus).toBe(0)
  await succeeds(Verify, logDir)
  expect(await stateOf(logDir)).toMatchObject({ mayLackTombstones: false })
})

it('takes no records of another history for the lost ones', async () => {
  const { night, baseOf, logOf, repair, produce } = await mirrored('--keep=forever')
  await repair(Truncate, `--to-offset=${baseOf(1)}`)
  produce(100)
  rmSync(logOf(1))
  const { exitStatus, stderr } = await night()
  expect(stderr).toContain(
    `lost offsets ${baseOf(1)} to ${baseOf(2) - 1n} of payments-0, and could`,
  )
  expect(exitStatus).toBe(3)
})

it('fills no lost segment from a topic that was since created again', async () => {
  const mirror = await mirrored('--keep=forever')
  const { night, baseOf, logOf } = mirror
  rmSync(logOf(1))
  await mirror.createAgain()
  mirror.produce(Number(baseOf(2)))
  const { exitStatus, stderr } = await night()
  expect(stderr).not.toContain('copies them again')
  expect(stderr).toContain(
    `has lost offsets ${baseOf(1)} to ${baseOf(2) - 1n} of payments-0, and could not`,
  )
  expect(exitStatus).toBe(3)
})
