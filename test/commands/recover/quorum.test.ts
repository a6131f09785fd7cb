import {
  appendFileSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
} from 'node:fs'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import Recover from '../../../src/commands/recover.ts'
import Restore from '../../../src/commands/restore.ts'
import {
  METADATA_DIR_NAME,
  readMetadataLog,
} from '../../../src/kafka/internal-topics/metadata/metadata-log.ts'
import { quorumOf } from '../../../src/kafka/internal-topics/metadata/quorum.ts'
import type { QuorumRevival } from '../../../src/operations/recover/quorum/run.ts'
import { diskFileSystem, lockLogDir, logFileName } from '../../../src/storage/index.ts'
import { dirBytes } from '../../support/dirs/repaired.ts'
import { setMeta } from '../../support/dirs/replicas.ts'
import { dirState } from '../../support/dirs/state.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { threeNodes } from '../../support/dirs/three-nodes.ts'
import { jbodNode } from '../../support/dirs/unpacked.ts'
import { flip, nth, storedBatches } from '../../support/dirs/written-replicas.ts'
import { runCommand } from '../../support/run-command.ts'
import { succeeds } from '../../support/succeeds.ts'
import { verified } from '../../support/verified.ts'

const FLAGS = ['--only-voter', '--broker-is-stopped']
const logOf = (logDir: string): string => join(logDir, METADATA_DIR_NAME)

function nodes(): Record<'top' | 'newest' | 'stale', string> {
  const top = threeNodes()
  return { top, newest: join(top, 'node-1'), stale: join(top, 'node-3') }
}

async function revive(logDir: string, ...flags: string[]): Promise<QuorumRevival> {
  const result = JSON.parse(
    await succeeds(Recover, logDir, ...FLAGS, ...flags, '--json'),
  ) as QuorumRevival
  const log = readMetadataLog(diskFileSystem, logDir)
  expect(log && quorumOf(log).voters).toEqual([result.quorum.voter])
  expect(log?.quorumState).toMatchObject({ leaderId: -1, leaderEpoch: result.quorum.epoch })
  expect(verified([logOf(logDir)]).findings).toEqual([])
  return result
}

/** Runs a repair that must change nothing, and returns its output. */
async function unchanged(status: number, logDir: string, ...flags: string[]): Promise<string> {
  const before = dirState(logDir)
  const { exitStatus, output } = await runCommand(Recover, [logDir, ...FLAGS, ...flags])
  expect(exitStatus, output).toBe(status)
  expect(dirState(logDir)).toEqual(before)
  return output
}

it('appends one voters record, and none the second time', async () => {
  const { newest } = nodes()
  expect(await unchanged(3, newest, '--dry-run')).toContain(
    'nodes 2 and 3 is not among these copies',
  )
  expect(await revive(newest)).toMatchObject({
    logEndOffset: 571,
    quorum: { epoch: 1004, voter: { id: 1, listeners: [{ port: 27321 }] }, mayLackLeader: [] },
  })
  expect(await unchanged(0, newest)).toContain('the only voter already')
})

it('takes a newer copy that is given after a first repair, and both are undone', async () => {
  const { top, stale } = nodes()
  const before = dirBytes(logOf(stale))
  const first = await revive(stale)
  const second = await revive(stale, '--from', top)
  expect(second).toMatchObject({ logEndOffset: 571, quorum: { warnings: [], losses: [] } })
  expect(second.quorum.epoch).toBeGreaterThan(first.quorum.epoch)
  expect(await unchanged(0, stale, '--from', top)).toContain('the only voter already')
  for (const { backup } of [second, first])
    await succeeds(Restore, backup ?? '', '--broker-is-stopped')
  expect(dirBytes(logOf(stale))).toEqual(before)
})

it('takes the best copy whole, names the strays, and is undone', async () => {
  const { top, stale } = nodes()
  const before = dirBytes(logOf(stale))
  const { backup, quorum } = await revive(stale, '--from', top)
  expect(quorum).toMatchObject({
    voter: { id: 3 },
    strays: [join(stale, 'gone-0'), join(stale, 'reborn-0')],
    warnings: [],
  })
  expect(readdirSync(logOf(stale))).not.toContain('00000000000000000418-0000000002.checkpoint')
  await succeeds(Restore, backup ?? '', '--broker-is-stopped')
  expect(dirBytes(logOf(stale))).toEqual(before)
})

it('is not undone once the log has grown', async () => {
  const { newest } = nodes()
  const { backup } = await revive(newest)
  appendFileSync(join(logOf(newest), logFileName(570n)), 'more')
  expect((await runCommand(Restore, [backup ?? ''])).stderr).toContain('was written to')
})

it('fills a lost directory from a bare copy, above the epoch of its elections', async () => {
  const { newest, stale } = nodes()
  const bare = join(temporaryDir(), 'copy')
  renameSync(logOf(newest), bare)
  const state = join(bare, 'quorum-state')
  writeFileSync(state, readFileSync(state, 'utf8').replace(/"leaderEpoch":\d+/, '"leaderEpoch":70'))
  rmSync(logOf(stale), { recursive: true })
  await unchanged(3, stale, '--from', bare, '--dry-run')
  const { quorum } = await revive(stale, '--from', bare)
  expect(quorum.epoch).toBe(1070)
  expect(quorum.mayLackLeader).toContain('orders-0')
})

it('needs --accept-loss for metadata that is older than the partitions', async () => {
  const { newest, stale } = nodes()
  rmSync(logOf(newest), { recursive: true })
  expect(await unchanged(3, newest, '--from', stale)).toContain('--accept-loss')
  const { quorum } = await revive(newest, '--from', stale, '--accept-loss')
  expect(quorum.newerThanMetadata).toEqual(
    expect.arrayContaining([join(newest, 'late-0'), join(newest, 'forked-0')]),
  )
})

it('cuts a torn batch', async () => {
  const { stale } = nodes()
  appendFileSync(join(logOf(stale), logFileName(431n)), Buffer.alloc(20))
  expect(await revive(stale)).toMatchObject({ logEndOffset: 449 })
})

it.each([3, -5, -1])('stops if batch %i of the best copy is damaged', async (n) => {
  const { newest, stale } = nodes()
  flip(nth(storedBatches(logOf(newest)).slice(n), 0))
  expect(await unchanged(3, stale, '--from', newest, '--accept-loss')).toContain('is damaged')
})

it('refuses another cluster, a node that is no controller, and a static quorum', async () => {
  const { newest, stale } = nodes()
  setMeta(newest, { 'cluster.id': 'other', 'node.id': 7 })
  expect(await unchanged(2, stale, '--from', newest)).toContain('not of one cluster')
  expect(await unchanged(2, newest)).toContain('format --standalone')
  expect(await unchanged(2, jbodNode().first)).toContain('controller.quorum.voters')
})

it('refuses the copy of a node that is running', async () => {
  const { newest, stale } = nodes()
  const lock = lockLogDir(diskFileSystem, newest, {})
  onTestFinished(() => lock.release())
  expect(await unchanged(1, stale, '--from', newest)).toContain(newest)
})
