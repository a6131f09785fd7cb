import { appendFileSync, copyFileSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, it } from 'vitest'
import Read from '../../../src/commands/read.ts'
import Recover from '../../../src/commands/recover.ts'
import { StorageIoError } from '../../../src/base/errors.ts'
import { PartitionWalk, readOnlyContext } from '../../../src/sources/scan/partition-walk.ts'
import { diskFileSystem, snapshotFileName } from '../../../src/storage/index.ts'
import { copyFixture } from '../../support/fixtures.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { alter, flip, logsOf, nth, storedBatches } from '../../support/dirs/written-replicas.ts'
import { rowsIn } from '../../support/repair-model/reads.ts'
import { SmallLog } from '../../support/repair-model/small-log.ts'
import { runCommand } from '../../support/run-command.ts'
import { verified } from '../../support/verified.ts'

/** The log is closed after each record. */
async function logOf(epochs: number[]) {
  const log = SmallLog.empty(join(temporaryDir(), 'data'), false)
  for (const epoch of epochs) {
    log.model.epoch = epoch
    await log.append(1)
  }
  return log
}

async function read(dir: string, ...flags: string[]) {
  const { exitStatus, stdout } = await runCommand(Read, [dir, '--json', ...flags])
  return { exitStatus, offsets: rowsIn(stdout).map(({ offset }) => offset) }
}

const faultsOfLog = (dir: string) =>
  verified([dir]).findings.flatMap(({ code }) => (code.startsWith('L') ? code : []))

describe('an older snapshot does not speak against the last batch', () => {
  it('after a seek', async () => {
    const { dir } = await logOf([0, 0])
    expect(await read(dir, '--last=1')).toEqual({ exitStatus: 0, offsets: [1] })
    rmSync(join(dir, snapshotFileName(2n)))
    expect(await read(dir, '--last=1')).toEqual({ exitStatus: 0, offsets: [1] })
  })

  it('after a gap', async () => {
    const log = await logOf([0, 0, 0, 0])
    const older = log.copyTo(join(temporaryDir(), 'older'))
    await log.erase()
    copyFileSync(join(older.dir, snapshotFileName(3n)), join(log.dir, snapshotFileName(3n)))
    expect(await read(log.dir)).toEqual({ exitStatus: 0, offsets: [0, 1, 3] })
    expect(faultsOfLog(log.dir)).toEqual([])
  })

  it('after damage', async () => {
    const { dir } = await logOf([0, 0, 0, 0])
    rmSync(join(dir, snapshotFileName(4n)))
    flip(nth(storedBatches(dir), 2))
    expect((await read(dir, '--skip-damaged')).offsets).toEqual([0, 1, 3])
    expect(faultsOfLog(dir)).toEqual(['L4-crc-mismatch'])
    const saved = join(temporaryDir(), 'saved')
    await runCommand(Recover, [dir, '--salvage', saved])
    expect((await read(saved)).offsets).toEqual([0, 1, 3])
  })

  it('where a new leader has continued after a truncation inside a batch', async () => {
    const { dir } = await logOf([0, 1])
    alter(nth(storedBatches(dir), 1), (bytes) => bytes.writeBigInt64BE(2n))
    writeFileSync(join(dir, 'leader-epoch-checkpoint'), '0\n2\n0 0\n1 2\n')
    expect(await read(dir)).toEqual({ exitStatus: 0, offsets: [0, 2] })
  })
})

it('a false offset of the last batch is found and corrected wherever the read begins', async () => {
  for (const dir of [(await logOf([0, 0, 0])).dir, copyFixture('broker-4.1.0/orders-none-0')]) {
    const last = nth(storedBatches(dir), -1)
    const starts = [0n, last.offset - 1n, last.offset].map((offset) => `--offset=${offset}`)
    const right = []
    for (const start of starts) right.push((await read(dir, start)).offsets)
    flip(last, 5)
    for (const [i, start] of starts.entries()) {
      expect((await read(dir, start)).exitStatus, start).toBe(3)
      expect((await read(dir, start, '--skip-damaged')).offsets, start).toEqual(right[i])
    }
  }
})

it('a false offset before the first batch that is read does not count against it', async () => {
  const { dir } = await logOf([0, 0, 0, 0, 0])
  rmSync(join(dir, snapshotFileName(5n)))
  flip(nth(storedBatches(dir), 3), 7)
  expect(await read(dir, '--offset=4')).toEqual({ exitStatus: 0, offsets: [4] })
})

it('an epoch that a broker has forgotten with the deleted records is not false', async () => {
  const { dir } = await logOf([0, 1])
  writeFileSync(join(dir, 'leader-epoch-checkpoint'), '0\n1\n2 2\n')
  expect(faultsOfLog(dir)).toEqual([])
  flip(nth(storedBatches(dir), 1), 14)
  expect(faultsOfLog(dir)).toEqual(['L14-epoch-decreased'])
})

it('segments that the cleaner merges during a walk do not overlap', () => {
  const dir = copyFixture('broker-4.1.0/orders-none-0')
  const walk = new PartitionWalk(readOnlyContext(diskFileSystem, dir), {
    read: 'whole',
    startOffset: 0n,
  })
  const kinds = new Set([walk.next()?.kind])
  const [, kept = '', merged = ''] = logsOf(dir)
  appendFileSync(kept, readFileSync(merged))
  rmSync(merged)
  expect(() => {
    for (const { kind } of walk) kinds.add(kind)
  }).toThrow(StorageIoError)
  expect([...kinds]).toEqual(['batch'])
})
