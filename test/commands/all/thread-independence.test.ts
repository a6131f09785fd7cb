import { appendFileSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { gunzipSync } from 'node:zlib'
import { afterEach, expect, test, vi } from 'vitest'
import { crc32c } from '../../../src/base/bytes/checksum.ts'
import Append from '../../../src/commands/append.ts'
import Copy from '../../../src/commands/copy.ts'
import Export from '../../../src/commands/export.ts'
import Read from '../../../src/commands/read.ts'
import { randomNumbers } from '../../../src/operations/bench/workload.ts'
import { BatchBuilder } from '../../../src/records/batch-builder.ts'
import { CodecSlots, CODEC_SLOT_BYTES } from '../../../src/records/codec-slots.ts'
import { ATTRIBUTES_POSITION, CRC_POSITION } from '../../../src/records/layout.ts'
import { dirBytes } from '../../support/dirs/repaired.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { SEED } from '../../support/part.ts'
import { runCommand } from '../../support/run-command.ts'

const NOW = ['--now', '2026-01-01T00:00:00Z']

afterEach(() => void vi.restoreAllMocks())

function textOf(random: () => number, words: number): string {
  return Array.from({ length: words }, () => random().toString(36).slice(2, 9)).join(' ')
}

/** Batches of several sizes and codecs. Late ones exceed a slot, or have a wrong checksum or a broken stream. */
function writeSeededLog(): string {
  const random = randomNumbers(SEED)
  const dir = join(temporaryDir(), 't-0')
  mkdirSync(dir)
  for (let index = 0, offset = 0; index < 200; index++) {
    const compressionType = index % 50 === 7 ? 'none' : index % 50 === 9 ? 'gzip' : 'zstd'
    const options = {
      compressionType,
      baseOffset: BigInt(offset),
      partitionLeaderEpoch: 0,
    } as const
    const builder = new BatchBuilder(options)
    for (let left = 1 + random() ** 2 * 60; left >= 1; left--, offset++) {
      const isLarge = index === 120 && left < 2
      const value = Buffer.from(isLarge ? 'x'.repeat(CODEC_SLOT_BYTES + 1) : textOf(random, 40))
      builder.append(1000n, { key: Buffer.from(String(offset % 3000)), value })
    }
    const batch = builder.build() ?? Buffer.alloc(0)
    if (index === 150 || index === 170) batch.fill(0xff, 61, 70)
    if (index === 150)
      batch.writeUInt32BE(crc32c(batch.subarray(ATTRIBUTES_POSITION)), CRC_POSITION)
    appendFileSync(join(dir, `${'0'.repeat(20)}.log`), batch)
  }
  return dir
}

/** The tests share one log, because their commands only read it. */
const LOG = writeSeededLog()

/** Runs a command with one thread and with four, and returns what both did. `OUT` stands for an empty directory. */
async function sameWithThreads(
  command: Parameters<typeof runCommand>[0],
  args: string[],
  usesPool = true,
) {
  const out = join(temporaryDir(), 'out')
  const resultOf = vi.spyOn(CodecSlots.prototype, 'resultOf')
  const run = async (threads: string) => {
    rmSync(out, { recursive: true, force: true })
    mkdirSync(out)
    const words = [...args.map((word) => word.replace(/^OUT/, out)), '--threads', threads]
    const { stdout, stderr, exitStatus } = await runCommand(command, words)
    return { stdout, stderr, exitStatus, files: dirBytes(out) }
  }
  const one = await run('1')
  expect(resultOf).not.toHaveBeenCalled()
  expect(await run('4')).toEqual(one)
  expect(resultOf.mock.calls.length > 0).toBe(usesPool)
  return { ...one, out }
}

test.each([
  ['read', Read, ''],
  ['read', Read, '--skip-damaged --latest-per-key --format ndjson'],
  ['export', Export, '--skip-damaged -o OUT/t.parquet --compression zstd'],
  ['copy', Copy, `OUT --skip-damaged --compression gzip ${NOW.join(' ')}`],
] as const)('%s of a damaged log does not depend on threads (%#)', async (_, command, flags) => {
  const args = [LOG, ...flags.split(' ').filter(Boolean)]
  const { exitStatus, stderr } = await sameWithThreads(command, args)
  expect(stderr).toContain('zstd frame')
  expect(exitStatus).toBe(3)
})

test('a .gz export has all records before the damage', async () => {
  const { out } = await sameWithThreads(Export, [LOG, '-o', 'OUT/t.csv.gz'])
  const { stdoutBytes } = await runCommand(Export, [LOG, '--format', 'csv'])
  expect(gunzipSync(readFileSync(join(out, 't.csv.gz.partial'))).equals(stdoutBytes)).toBe(true)
})

test('a limit below the size of a slot keeps batches from the pool', async () => {
  const args = [LOG, '--max-decompressed-bytes', '15000', '--skip-damaged']
  expect((await sameWithThreads(Read, args, false)).stderr).toContain('15000')
})

test.each([
  ['gzip', 'OUT/t-0 --producer-id 1'],
  ['zstd', 'OUT --topic t --partitions 3'],
])('an append with %s ends at the same oversized batch', async (codec, flags) => {
  const random = randomNumbers(SEED)
  const file = join(temporaryDir(), 'lines')
  const lineOf = (index: number) => `${index}:${textOf(random, index === 2500 ? 9000 : 20)}\n`
  writeFileSync(file, Array.from({ length: 4000 }, (_, index) => lineOf(index)).join(''))
  const limit = ['--config', 'max.message.bytes=20000']
  const args = [...flags.split(' '), file, '-K', ':', '--compression', codec, ...limit, ...NOW]
  const { exitStatus, stderr } = await sameWithThreads(Append, args)
  expect(stderr).toContain('max.message.bytes')
  expect(exitStatus).not.toBe(0)
})
