/** A compressed message of format 0 or 1 has its base offset in its records, which may be unreadable. */
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { gzipSync } from 'node:zlib'
import { describe, expect, test } from 'vitest'
import { crc32 } from '../../../src/base/bytes/checksum.ts'
import { logFileName } from '../../../src/storage/index.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { commandNamed } from '../../support/readers.ts'
import { runCommand } from '../../support/run-command.ts'

const run = async ([name = '', ...argv]: readonly string[]) =>
  runCommand(await commandNamed(name), argv)

function message(magic: number, offset: number, value: Buffer, codec = 0): Buffer {
  const keyAt = magic === 0 ? 18 : 26
  const bytes = Buffer.concat([Buffer.alloc(keyAt + 8), value])
  bytes.writeBigInt64BE(BigInt(offset))
  bytes.writeInt32BE(bytes.length - 12, 8)
  bytes.set([magic, codec], 16)
  if (magic === 1) bytes.writeBigInt64BE(1_767_225_600_000n, 18)
  bytes.writeInt32BE(-1, keyAt)
  bytes.writeInt32BE(value.length, keyAt + 4)
  bytes.writeUInt32BE(crc32(bytes.subarray(16)), 12)
  return bytes
}

describe.each([
  [0, 'compressed twice', 1],
  [0, 'no gzip', 0],
  [1, 'compressed twice', 2],
  [1, 'no gzip', 1],
])('a message of format %i that is %s, as number %i of three', (magic, fault, bad) => {
  const wrap = (offset: number, ...inner: Buffer[]): Buffer =>
    message(magic, offset, gzipSync(Buffer.concat(inner)), 1)
  const plain = (offset: number, text = `record ${offset}`): Buffer =>
    message(magic, magic === 0 ? offset : offset % 2, Buffer.from(text))
  const batchAt = (n: number): Buffer => {
    const last = 2 * n + 1
    if (n !== bad) return wrap(last, plain(last - 1), plain(last))
    return fault === 'no gzip'
      ? message(magic, last, Buffer.from('these bytes are not gzip'), 1)
      : wrap(last, wrap(magic === 0 ? last : 0, plain(last, 'hidden')))
  }
  const kept = [0, 1, 2, 3, 4, 5].filter((n) => n >> 1 !== bad).map((n) => `record ${n}`)
  const recordsIn = (text: string) => text.match(/record \d/g)

  function partition(): string {
    const dir = join(temporaryDir(), 'events-0')
    mkdirSync(dir)
    writeFileSync(join(dir, logFileName(0n)), Buffer.concat([0, 1, 2].map(batchAt)))
    return dir
  }

  test.each([
    ['read'],
    ['read', '--last', '9'],
    ['read', '--merge', 'time'],
    ['read', '--isolation', 'read_committed'],
    ['read', '--value-regex', 'record'],
    ['read', '--follow', '-n', '4'],
    ...(magic === 0 ? [] : [['read', '--timestamp', '2026-01-01T00:00:00Z']]),
    ['export', '--format', 'csv'],
    ['dump', '--print-data-log'],
  ])('%s %s --skip-damaged gets past it', async (name, ...flags) => {
    const { stdout, exitStatus } = await run([name, partition(), '--skip-damaged', ...flags])
    expect(recordsIn(stdout)).toEqual(kept)
    expect(exitStatus).toBe(flags[0] === '--follow' && bad === 2 ? 0 : 3)
  })

  test.each([[[]], [['--topic', 'events', '--partitions', '1']]])(
    'copy %j --skip-damaged has the other records',
    async (flags) => {
      const to = join(temporaryDir(), flags.length === 0 ? 'events-0' : 'new')
      expect((await run(['copy', partition(), to, '--skip-damaged', ...flags])).exitStatus).toBe(3)
      expect(recordsIn((await run(['read', to])).stdout)).toEqual(kept)
    },
  )

  test('recover --salvage names it, as its dry run does, and copies the other records', async () => {
    const to = join(temporaryDir(), 'events-0')
    const line = ['recover', partition(), '--salvage', to, '--json']
    const planned = JSON.parse((await run([...line, '--dry-run'])).stdout) as {
      lostBytes: unknown[]
    }
    const done = JSON.parse((await run(line)).stdout) as { lostBytes: unknown[] }
    expect(planned).toEqual({ ...done, dryRun: true })
    expect(done.lostBytes).toHaveLength(1)
    expect(recordsIn((await run(['read', to])).stdout)).toEqual(kept)
    expect((await run(['verify', to, '--deep'])).exitStatus).toBe(0)
  })
})
