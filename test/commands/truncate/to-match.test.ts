import { cpSync, readdirSync, rmSync, truncateSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { describe, expect, test } from 'vitest'
import Diff from '../../../src/commands/diff.ts'
import Truncate from '../../../src/commands/truncate.ts'
import { batchesOf } from '../../support/dirs/log-difference.ts'
import { dirBytes, restored } from '../../support/dirs/repaired.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { threeNodes } from '../../support/dirs/three-nodes.ts'
import {
  alter,
  flip,
  logsOf,
  nth,
  removeSegment,
  storedBatches,
  writeReplica,
} from '../../support/dirs/written-replicas.ts'
import {
  appended,
  type DirectoryOptions,
  type ReplicaHistory,
  writeHistory,
} from '../../support/leader-histories.ts'
import { zipEntriesOf, zipOf } from '../../support/remote/made-zip.ts'
import { runCommand, shellWords } from '../../support/run-command.ts'

const [ID, OTHER_ID] = ['ckmGzLGRTFqDZNZ2RXHV2A', 'MkU3OEVBNTcwNTJENDM2Qg']

/** Offsets 0 to 9 are common. The old leader went on to 15 in epoch 0, and the new one to 13. */
const COMMON = appended([], 0, [2, 2, 2, 2, 2])
const OLD = { batches: appended(COMMON, 0, [2, 2, 2]) }
const NEW = { batches: appended(COMMON, 1, [2, 2]) }

function replica(history: ReplicaHistory, options?: DirectoryOptions, name = 'orders-0'): string {
  return writeHistory(join(temporaryDir(), name), history, options)
}

function endAt(dir: string): bigint {
  return ([...batchesOf(dir)].at(-1)?.lastOffset ?? -1n) + 1n
}

async function match(dir: string, leader: string, status = 0, ...flags: string[]): Promise<string> {
  const before = dirBytes(dir)
  const { exitStatus, output } = await runCommand(Truncate, [dir, '--to-match', leader, ...flags])
  expect(exitStatus, output).toBe(status)
  if (status !== 0) expect(dirBytes(dir)).toEqual(before)
  return output.replaceAll(/\s+/g, ' ')
}

async function printedByDiff(...paths: string[]): Promise<string[][]> {
  const { stdout } = await runCommand(Diff, paths)
  const lines = stdout.split('\n').filter((line) => line.startsWith('kafkats truncate'))
  return lines.map((line) => shellWords(line).slice(2))
}

test("the command that diff prints makes Kafka's old leader match, and a second run finds nothing", async () => {
  const disks = threeNodes()
  const [old, leader] = [join(disks, 'node-3/forked-0'), join(disks, 'node-1/forked-0')]
  const command = [old, '--to-match', leader, '--broker-is-stopped']
  expect(await printedByDiff(leader, old)).toEqual([command])
  expect(await printedByDiff(dirname(old), dirname(leader), '--topic=forked')).toEqual([command])
  expect(await printedByDiff(disks, '--topic=forked')).toEqual([command])
  const before = dirBytes(leader)
  expect(await match(old, disks, 0, '--dry-run')).toContain('60 records would be removed')
  expect(endAt(old)).toBe(170n)
  expect(await match(old, leader, 0, '--broker-is-stopped')).toContain('at offset 110')
  expect(endAt(old)).toBe(110n)
  expect(await match(old, dirname(leader), 0, '--broker-is-stopped')).toMatch(
    /nothing had to change.*nothing has diverged/,
  )
  expect(await printedByDiff(old, leader)).toEqual([])
  expect(dirBytes(leader)).toEqual(before)
})

test('keeps a backup, and leaves the marker of an open transaction to the leader', async () => {
  const dir = writeReplica(join(temporaryDir(), 'orders-0'), { segmentBytes: 2000 })
  const options = { segmentBytes: 3000, divergesAt: 45 }
  const leader = writeReplica(join(temporaryDir(), 'orders-0'), options)
  const before = dirBytes(dir)
  const byOffset = [dir, `--to-offset=${nth([...batchesOf(dir)], 45).baseOffset}`, '--dry-run']
  expect((await runCommand(Truncate, byOffset)).output).toContain('--producer-id 7')
  const output = await match(dir, leader)
  expect(storedBatches(dir)).toHaveLength(45)
  expect(output).not.toContain('--producer-id')
  const backup = readdirSync(dir).find((name) => name.startsWith('kafkats-cut-')) ?? ''
  expect(restored(dir, join(dir, backup))).toEqual(before)
})

test('--to-epoch names it if it has nothing to remove', async () => {
  const { stdout } = await runCommand(Truncate, [replica(OLD), '--to-epoch=0'])
  expect(stdout).toContain('--to-match')
})

describe('the leader', () => {
  test('may be in an archive', async () => {
    const [dir, archive] = [replica(OLD), join(temporaryDir(), 'leader.zip')]
    writeFileSync(archive, zipOf(zipEntriesOf(dirname(replica(NEW))), 'deflated'))
    await match(dir, archive)
    expect(endAt(dir)).toBe(10n)
  })

  test.each(['saved', 'orders-0.bak', 'leader-1'])('may be a copy named %s', async (name) => {
    const dir = replica(OLD, { topicId: ID })
    await match(dir, replica(NEW, { topicId: ID }, name))
    expect(endAt(dir)).toBe(10n)
  })

  test('of a renamed copy is found by its topic id, unless several partitions have it', async () => {
    const dir = replica(OLD, { topicId: ID }, 'saved')
    const logDir = dirname(replica(NEW, { topicId: ID }))
    writeHistory(join(logDir, 'audit-0'), OLD, { topicId: OTHER_ID })
    await match(dir, logDir)
    expect(endAt(dir)).toBe(10n)
    writeHistory(join(logDir, 'orders-1'), NEW, { topicId: ID })
    expect(await match(dir, logDir, 2)).toContain('nothing tells which partition')
  })

  const unrelated = (epoch: number): ReplicaHistory => ({
    batches: appended([], epoch, [3, 3], 'unrelated'),
  })

  test.each([
    [NEW, OTHER_ID, 'orders-0', `it has topic id ${OTHER_ID}`],
    [NEW, ID, 'orders-1', 'it is partition 1, not 0'],
    [unrelated(4), undefined, 'audit-0', 'it is of topic audit, not orders, and they have no'],
    [unrelated(0), undefined, 'saved', 'it has other records in the same leader epoch'],
  ])('is refused if it is another partition (%#)', async (history, topicId, name, why) => {
    const leader = replica(history, { topicId }, name)
    expect(await match(replica(OLD, { topicId: ID }), leader, 2)).toContain(why)
  })

  test('is refused if it is the log itself, a file, or a directory without the partition', async () => {
    const dir = replica(OLD)
    expect(await match(dir, dirname(dir), 2)).toContain('its own leader')
    expect(await match(dir, nth(logsOf(replica(NEW)), 0), 2)).toContain('is a file')
    expect(await match(dir, dirname(replica(NEW, {}, 'orders-1')), 2)).toContain('no partition 0')
  })

  test.each([
    ['an old one', OLD, 10n],
    ['empty', { batches: [] }, 0n],
  ])('needs --accept-loss if it is %s', async (_, history, end) => {
    const [dir, leader] = [replica(NEW), replica(history)]
    expect(await match(dir, leader, 2, '--yes')).toContain('if the two are swapped')
    await match(dir, leader, 0, '--accept-loss')
    expect(endAt(dir)).toBe(end)
  })

  test('may have only older records once it is elected', async () => {
    const dir = replica(NEW)
    await match(dir, replica({ ...OLD, electedIn: 2 }))
    expect(endAt(dir)).toBe(10n)
  })

  test('that has deleted the divergence proves nothing about the records before its start', async () => {
    const [dir, leader] = [replica(OLD), replica({ ...NEW, startOffset: 12n })]
    expect(await match(dir, leader)).toContain('begins only at offset 12')
    expect(endAt(dir)).toBe(12n)
    expect(await match(dir, leader)).not.toContain('nothing has diverged')
  })

  test('may begin above the log end', async () => {
    const dir = replica({ batches: COMMON })
    const output = await match(dir, replica({ ...NEW, startOffset: 12n }))
    expect(output).toContain('begins only at offset 12')
    expect(endAt(dir)).toBe(10n)
  })
})

describe('within one epoch', () => {
  test('a longer log has not diverged, so it is truncated only with --accept-loss', async () => {
    const [dir, leader] = [replica(OLD), replica({ batches: COMMON })]
    expect(await printedByDiff(dir, leader)).toEqual([])
    expect(await match(dir, leader, 2, '--yes')).toContain('is only behind it')
    expect(await match(leader, dir)).toContain('nothing has diverged')
    expect(await match(dir, leader, 0, '--accept-loss')).toContain('has nothing from offset 10 on')
    expect(endAt(dir)).toBe(10n)
  })

  test('other records are removed, and diff leaves the choice of the leader open', async () => {
    const [dir, leader] = [replica(OLD), replica({ batches: appended(COMMON, 0, [2, 2, 2], 'x') })]
    expect(await printedByDiff(dir, leader)).toEqual([
      [dir, '--to-match', leader],
      [leader, '--to-match', dir],
    ])
    expect(await match(dir, leader)).toContain('a broker would not notice')
    expect(endAt(dir)).toBe(10n)
  })

  test('an empty log has not diverged', async () => {
    expect(await match(replica({ batches: [] }), replica(OLD))).toContain('nothing has diverged')
  })
})

describe('a damaged leader', () => {
  const HARMS: Record<string, (dir: string) => void> = {
    'a flipped bit': (dir) => flip(nth(storedBatches(dir), -1)),
    'a batch that is cut short': (dir) => {
      const { path, position } = nth(storedBatches(dir), -1)
      truncateSync(path, position + 30)
    },
    'a lost segment': (dir) => removeSegment(nth(logsOf(dir), -1)),
  }

  test.each(Object.keys(HARMS))('does not take the only intact copy with it: %s', async (harm) => {
    const dir = writeReplica(join(temporaryDir(), 'orders-0'), { segmentBytes: 2000 })
    const logDir = temporaryDir()
    cpSync(dirname(dir), logDir, { recursive: true })
    HARMS[harm]?.(join(logDir, 'orders-0'))
    expect(await match(dir, logDir, 3, '--accept-loss')).toContain('is damaged at offset')
  })

  test('serves if its checkpoint says where the epoch ended, and not without one', async () => {
    const [dir, leader] = [replica(OLD), replica(NEW)]
    flip(nth(storedBatches(leader), COMMON.length))
    expect(await match(dir, leader, 0, '--dry-run')).toContain('at offsets 10 to 15')
    rmSync(join(leader, 'leader-epoch-checkpoint'))
    expect(await match(dir, leader, 3)).toContain('is damaged at offset 10')
  })

  test('has not diverged by a flipped bit in an epoch', async () => {
    const [dir, leader] = [replica(OLD), replica(OLD)]
    alter(nth(storedBatches(leader), -1), (bytes) => bytes.writeInt32BE(64, 12))
    expect(await match(dir, leader)).toContain('nothing has diverged')
  })
})
