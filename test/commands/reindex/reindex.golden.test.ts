import { readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, it } from 'vitest'
import { crc32c } from '../../../src/base/bytes/checksum.ts'
import { parseJsonExact } from '../../../src/render/json.ts'
import Reindex from '../../../src/commands/reindex.ts'
import type { RepairResult } from '../../../src/operations/repair/result.ts'
import { SNAPSHOT_ENTRY_BYTES } from '../../../src/storage/index.ts'
import { copyFixture, DAMAGES, PARTITIONS, RECOVERY_NOW } from '../../support/fixtures.ts'
import { dirBytes, restored } from '../../support/dirs/repaired.ts'
import { runCommand } from '../../support/run-command.ts'

/** Reindex makes a leader-epoch-checkpoint only if it is missing or cannot be read. */
const DERIVED = /\.(index|timeindex|txnindex|snapshot)$|^leader-epoch-checkpoint$/

function flagsFor(config: Readonly<Record<string, string>>): string[] {
  const settings = Object.entries(config).flatMap(([name, value]) => [
    '--config',
    `${name}=${value}`,
  ])
  return ['--now', RECOVERY_NOW.toString(), ...settings]
}

function some(
  files: Record<string, string>,
  wanted: (name: string) => boolean,
): Record<string, string> {
  return Object.fromEntries(Object.entries(files).filter(([name]) => wanted(name)))
}

const DERIVED_DAMAGES = [
  'as-is',
  'bad-snapshot',
  'index-not-multiple',
  'no-epochs',
  'no-indexes',
  'no-snapshots',
  'txnindex-garbage',
]

describe('reindex writes the indexes and snapshots that Kafka wrote, and touches nothing else', () => {
  const found = DAMAGES.filter(({ name }) => DERIVED_DAMAGES.includes(name))
  expect(found.length).toBe(DERIVED_DAMAGES.length)
  it.each(found)('$name', async ({ name, before, after, config }) => {
    const dir = copyFixture(before)
    const dry = await runCommand(Reindex, [dir, '--dry-run', ...flagsFor(config)])
    // A kill alone leaves only what a broker rebuilds at its start.
    expect(dry.exitStatus).toBe(name === 'as-is' ? 0 : 3)
    expect(dirBytes(dir)).toEqual(dirBytes(before))
    const run = await runCommand(Reindex, [dir, '--json', ...flagsFor(config)])
    expect(run.exitStatus).toBe(0)
    const derived = (name: string): boolean => DERIVED.test(name)
    expect(some(dirBytes(dir), derived)).toEqual(some(dirBytes(after), derived))
    const other = (name: string): boolean => !DERIVED.test(name)
    expect(some(dirBytes(dir), other)).toEqual(some(dirBytes(before), other))
    const { backup } = parseJsonExact(run.stdout) as RepairResult
    if (backup !== null) expect(restored(dir, backup)).toEqual(dirBytes(before))
  })
})

describe('nothing is changed if a log would have to be cut', () => {
  const names = ['flip-last-batch', 'flip-mid-active', 'flip-mid-segment', 'torn-tail', 'zero-tail']
  const found = DAMAGES.filter(({ name }) => names.includes(name))
  it.each(found)('$name', async ({ before, config }) => {
    const dir = copyFixture(before)
    const run = await runCommand(Reindex, [dir, ...flagsFor(config)])
    expect(run.exitStatus).toBe(3)
    expect(run.stderr).toContain('recover')
    expect(dirBytes(dir)).toEqual(dirBytes(before))
  })
})

describe('what a broker closed needs no other snapshots', () => {
  const closed = PARTITIONS.filter(({ path }) => path.startsWith('broker-4.1.0/'))
  it.each(closed)('$path', async ({ folder: dir, config }) => {
    // In its log directory, which knows the log start; a dry run touches nothing.
    const run = await runCommand(Reindex, [dir, '--dry-run', '--json', ...flagsFor(config)])
    const { filesChanged } = parseJsonExact(run.stdout) as RepairResult
    expect(filesChanged.filter(({ file }) => file.endsWith('.snapshot'))).toEqual([])
  })
})

it('rebuilds a wrong time index, and reports it', async () => {
  const dir = copyFixture('broker-4.1.0/orders-none-0')
  const good = dirBytes(dir)
  const path = join(dir, '00000000000000000000.timeindex')
  const bytes = readFileSync(path)
  bytes.writeUInt8(bytes.readUInt8(7) ^ 1, 7)
  writeFileSync(path, bytes)
  rmSync(join(dir, '00000000000000000000.index'))
  const flags = ['--no-backup', '--config', 'index.interval.bytes=1024']
  const run = await runCommand(Reindex, [dir, ...flags])
  expect(run.stderr).toBe('')
  expect(run.stdout).toContain('00000000000000000000.index: it is missing')
  expect(run.stdout).toContain('00000000000000000000.timeindex: it differs from the log')
  expect(dirBytes(dir)).toEqual(good)
})

describe('a snapshot with a right checksum', () => {
  const HEADER_BYTES = 10
  const NAME = '00000000000000000160.snapshot'
  const { after, config } = DAMAGES.find(({ name }) => name === 'as-is') ?? expect.fail('no log')

  function withSnapshot(change: (bytes: Buffer) => Buffer): string {
    const dir = copyFixture(after)
    const bytes = change(readFileSync(join(dir, NAME)))
    bytes.writeUInt32BE(crc32c(bytes.subarray(6)), 2)
    writeFileSync(join(dir, NAME), bytes)
    return dir
  }

  // Each number is the position of the field's last byte in an entry.
  it.each([
    ['producerId', 7],
    ['producerEpoch', 9],
    ['lastSequence', 13],
    ['lastOffset', 21],
    ['offsetDelta', 25],
    ['timestamp', 33],
    ['coordinatorEpoch', 37],
    ['currentTxnFirstOffset', 45],
  ])('is rebuilt if its entries have a wrong %s', async (_, position) => {
    const dir = withSnapshot((bytes) => {
      for (let at = HEADER_BYTES + position; at < bytes.length; at += SNAPSHOT_ENTRY_BYTES)
        bytes.writeUInt8(bytes.readUInt8(at) ^ 4, at)
      return bytes
    })
    const run = await runCommand(Reindex, [dir, '--no-backup', ...flagsFor(config)])
    expect(run.stdout).toContain(NAME)
    expect(dirBytes(dir)).toEqual(dirBytes(after))
  })

  it('is kept if it has its entries in another order', async () => {
    const second = HEADER_BYTES + SNAPSHOT_ENTRY_BYTES
    const dir = withSnapshot((bytes) =>
      Buffer.concat([
        bytes.subarray(0, HEADER_BYTES),
        bytes.subarray(second),
        bytes.subarray(HEADER_BYTES, second),
      ]),
    )
    const before = dirBytes(dir)
    await runCommand(Reindex, [dir, '--no-backup', ...flagsFor(config)])
    expect(dirBytes(dir)).toEqual(before)
  })
})
