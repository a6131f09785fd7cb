import { execSync } from 'node:child_process'
import { chownSync, readFileSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it } from 'vitest'
import Copy from '../../../src/commands/copy.ts'
import Read from '../../../src/commands/read.ts'
import Recover from '../../../src/commands/recover.ts'
import Verify from '../../../src/commands/verify.ts'
import type { SalvageResult } from '../../../src/operations/recover/salvage.ts'
import { Log, logFileName } from '../../../src/storage/index.ts'
import { copyFixture } from '../../support/fixtures.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { needLinux } from '../../support/linux.ts'
import { logDirWith, runLine } from '../../support/readers.ts'
import { runCommand } from '../../support/run-command.ts'
import { succeeds } from '../../support/succeeds.ts'

type Damage = (bytes: Buffer, position: number) => unknown

const FLIPPED_CRC: Damage = (bytes, at) => bytes.writeUInt8(bytes.readUInt8(at + 18) ^ 1, at + 18)

/** Damages the batch that has an offset. */
function damage(dir: string, offset: bigint, change = FLIPPED_CRC): void {
  const log = Log.open(dir, { readOnly: true })
  const base = log.segments.findLast(({ baseOffset }) => baseOffset <= offset)?.baseOffset ?? 0n
  log.close()
  const path = join(dir, logFileName(base))
  const bytes = readFileSync(path)
  let at = 0
  while (bytes.readBigInt64BE(at) + BigInt(bytes.readInt32BE(at + 23)) < offset)
    at += 12 + bytes.readInt32BE(at + 8)
  change(bytes, at)
  writeFileSync(path, bytes)
}

/** The offsets 0 to 1999 in batches of 25, and in segments from 0, 450 and 900 on. */
function orders(start = 0): string {
  const logDir = logDirWith(join(temporaryDir(), 'data'), ['orders-none-0'])
  writeFileSync(join(logDir, 'log-start-offset-checkpoint'), `0\n1\norders-none 0 ${start}\n`)
  return join(logDir, 'orders-none-0')
}

const newPartition = (): string => join(temporaryDir(), 'orders-none-0')
const records = (dir: string): Promise<string> => succeeds(Read, dir, '--template=%o %k %s\n')

it.each<[number, bigint, SalvageResult['missingOffsets']]>([
  [137, 1000n, [{ first: 1000n, last: 1024n }]],
  [450, 30n, []],
  [510, 460n, []],
  [510, 505n, [{ first: 510n, last: 524n }]],
  [2000, 1900n, []],
])('has what a copy has, from the log start %i on, with damage at %i', async (start, at, lacks) => {
  const [dir, saved, copy] = [orders(start), newPartition(), newPartition()]
  damage(dir, at)
  const salvage = async (...flags: string[]): Promise<SalvageResult> =>
    JSON.parse(await succeeds(Recover, dir, '--salvage', saved, '--json', ...flags), (key, it) =>
      key === 'first' || key === 'last' ? BigInt(it as number) : (it as unknown),
    ) as SalvageResult
  const [plan, result] = [await salvage('--dry-run'), await salvage()]
  expect(plan).toEqual({ ...result, dryRun: true })
  expect(result).toMatchObject({ logStartOffset: start, logEndOffset: 2000, missingOffsets: lacks })
  expect(result.lostBytes).toHaveLength(lacks.length)
  await runCommand(Copy, [dir, copy, '--skip-damaged'])
  expect(await records(saved)).toBe(await records(copy))
  await succeeds(Verify, saved, '--deep')
})

it.each<[string, Damage]>([
  ['a wrong checksum', FLIPPED_CRC],
  ['a header of zeros', (bytes, at) => bytes.fill(0, at, at + 21)],
  [
    'two wrong base offsets',
    (bytes, at) => {
      bytes.writeBigInt64BE(7n, at)
      FLIPPED_CRC(bytes, at + 12 + bytes.readInt32BE(at + 8))
    },
  ],
])('the dump that it names for %s prints those records and no others', async (_, change) => {
  const dir = orders()
  for (const offset of [1500n, 600n]) damage(dir, offset, change)
  const output = await succeeds(Recover, dir, '--salvage', newPartition(), '--dry-run')
  const lines = []
  for (const [, line = ''] of output.matchAll(/kafkats (dump .*)/g))
    lines.push(...(await runLine(`${line} --format ndjson`)).stdout.trim().split('\n'))
  const batches = lines.map(
    (line) => JSON.parse(line) as { unproven?: unknown[]; records?: unknown[] },
  )
  const count = batches.flatMap(({ unproven = [] }) => unproven).length
  expect(output).toContain(`\n${count} records in these bytes`)
  expect(batches.length).toBeLessThanOrEqual(4)
  expect(output).not.toContain('To use')
})

it('names the commands that put the copies in place', async () => {
  needLinux()
  const logDir = copyFixture('broker-4.1.0')
  const dirs = ['orders-none-0', 'trimmed-0'].map((name) => join(logDir, name))
  for (const dir of dirs) damage(dir, 320n)
  // The broker's user must be able to write a copy that root has made.
  if (process.getuid?.() === 0) chownSync(join(logDir, 'trimmed-0'), 1001, 1002)
  const owners = (): number[][] =>
    dirs.map((dir) => statSync(dir)).map(({ uid, gid }) => [uid, gid])
  const before = owners()
  const output = await succeeds(Recover, ...dirs, '--salvage', join(temporaryDir(), 'it is'))
  const [, commands = '', ...repeated] = output.split(/^To use .*\n/m)
  expect(repeated).toEqual([])
  for (const line of commands.trim().split(/\n +/)) {
    if (!line.startsWith('kafkats ')) execSync(line)
    else expect((await runLine(line.replace('kafkats ', ''))).exitStatus).toBe(0)
  }
  expect(owners()).toEqual(before)
  await succeeds(Verify, ...dirs)
  expect(await succeeds(Read, join(logDir, 'trimmed-0'), '-n', '1', '--template=%o')).toBe('137')
})
