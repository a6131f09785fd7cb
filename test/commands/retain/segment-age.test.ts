import {
  appendFileSync,
  copyFileSync,
  readFileSync,
  rmSync,
  statSync,
  truncateSync,
  writeFileSync,
} from 'node:fs'
import { join } from 'node:path'
import { describe, expect, it } from 'vitest'
import Read from '../../../src/commands/read.ts'
import Retain from '../../../src/commands/retain.ts'
import { batchesIn } from '../../../src/records/batches.ts'
import { logFileName, timeIndexFileName } from '../../../src/storage/index.ts'
import { copyFixture } from '../../support/fixtures.ts'
import { runCommand } from '../../support/run-command.ts'
import { succeeds } from '../../support/succeeds.ts'

/** Its segments begin at 0, 450, 900, 1350 and 1800, and it has four records a second. */
const ORDERS = 'broker-4.1.0/orders-none-0'
const START_MS = Date.parse('2026-01-01T00:00Z')

/** Removes the segments that have only records below an offset, and returns the log start. */
async function retainFrom(dir: string, offset: number): Promise<unknown> {
  const now = START_MS + offset * 250 + 1000
  const argv = [dir, '--config=retention.ms=1000', `--now=${now}`, '--no-backup', '--json']
  const { stdout, output, exitStatus } = await runCommand(Retain, argv)
  expect(exitStatus, output).toBe(0)
  return (JSON.parse(stdout) as { logStartOffset: number }).logStartOffset
}

describe.each<[string, (index: string, dir: string) => void]>([
  ['ends in zeros', (index) => appendFileSync(index, Buffer.alloc(1200))],
  ['has only zeros', (index) => writeFileSync(index, Buffer.alloc(statSync(index).size))],
  ['is short', (index) => truncateSync(index, 12)],
  ['ends inside an entry', (index) => truncateSync(index, 17)],
  ['is empty', (index) => truncateSync(index, 0)],
  ['is missing', (index) => rmSync(index)],
  [
    'is of an earlier segment',
    (index, dir) => copyFileSync(join(dir, timeIndexFileName(0n)), index),
  ],
  [
    'ends in the future',
    (index) => {
      const bytes = readFileSync(index)
      bytes.writeBigInt64BE(BigInt(START_MS) * 2n, bytes.length - 12)
      writeFileSync(index, bytes)
    },
  ],
])('with a time index that %s', (_, spoil) => {
  it.each([
    [450, 880, 450],
    [450, 1000, 900],
    [1800, 1990, 1800],
    [1800, 2100, 2000],
  ])('at %i, a limit at offset %i lets the log start at %i', async (base, offset, start) => {
    const dir = copyFixture(ORDERS)
    spoil(join(dir, timeIndexFileName(BigInt(base))), dir)
    expect(await retainFrom(dir, offset)).toBe(start)
    expect(Number(await succeeds(Read, dir, '--count'))).toBe(2000 - start)
  })
})

describe('a damaged segment', () => {
  function damaged(at: number, change: (batch: Buffer) => void): string {
    const dir = copyFixture(ORDERS)
    const path = join(dir, logFileName(450n))
    const bytes = readFileSync(path)
    change([...batchesIn(bytes)].at(at)?.buffer ?? expect.unreachable())
    writeFileSync(path, bytes)
    return dir
  }

  it('stays for the records that its time index has', async () => {
    const dir = damaged(-1, (batch) => batch.writeBigInt64BE(BigInt(START_MS), 35))
    expect(await retainFrom(dir, 895)).toBe(450)
  })

  it('stays for the records after the damage, although its time index is wrong too', async () => {
    const dir = damaged(1, (batch) => batch.writeInt32BE(3, 8))
    appendFileSync(join(dir, timeIndexFileName(450n)), Buffer.alloc(12))
    expect(await retainFrom(dir, 880)).toBe(450)
  })
})
