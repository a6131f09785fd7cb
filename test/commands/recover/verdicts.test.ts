import { readdirSync, readFileSync, rmSync, statSync, truncateSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, test } from 'vitest'
import Append from '../../../src/commands/append.ts'
import Recover from '../../../src/commands/recover.ts'
import Verify from '../../../src/commands/verify.ts'
import { logFileName, offsetIndexFileName, snapshotFileName } from '../../../src/storage/index.ts'
import { copyFixture, FIXTURES } from '../../support/fixtures.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { runCommand } from '../../support/run-command.ts'

function broker() {
  const logDir = copyFixture(join(FIXTURES, 'broker-4.1.0'))
  return { logDir, dir: join(logDir, 'orders-none-0') }
}

const shorten = (path: string, bytes: number) => truncateSync(path, statSync(path).size - bytes)

describe('a closed segment that was cut short', () => {
  test.each([
    ['inside a batch', (path: string) => shorten(path, 100)],
    ['inside the header of its first batch', (path: string) => truncateSync(path, 9)],
    ['to zeros', (path: string) => writeFileSync(path, readFileSync(path).fill(0, 20_000))],
  ])('%s gives 3 in each run of recover, as in verify', async (_, harm) => {
    const { logDir, dir } = broker()
    harm(join(dir, logFileName(450n)))
    for (const args of [[logDir, '--dry-run'], [logDir], [logDir], [dir]]) {
      const { stdout, exitStatus } = await runCommand(Recover, args)
      expect(stdout).toContain(`${logFileName(450n)}: damage remains`)
      expect(stdout).not.toContain('This is not damage')
      expect(exitStatus).toBe(3)
    }
    expect((await runCommand(Verify, [dir])).exitStatus).toBe(3)
  })

  test('is not cut without consent if its index is gone too', async () => {
    const { dir } = broker()
    const path = join(dir, logFileName(450n))
    shorten(path, 100)
    rmSync(join(dir, offsetIndexFileName(450n)))
    const { size } = statSync(path)
    const refused = await runCommand(Recover, [dir])
    expect(refused.stderr.replaceAll(/\s+/g, ' ')).toContain('offsets 875 to 899 are lost')
    expect([refused.exitStatus, statSync(path).size]).toEqual([3, size])
    expect((await runCommand(Recover, [dir, '--accept-loss'])).exitStatus).toBe(0)
    expect(statSync(path).size).toBeLessThan(size)
  })
})

describe('damage that no checksum covers', () => {
  const BATCH_BYTES = 71
  const [OFFSET_END, MAGIC] = [7, 16]

  async function damaged(batch: number, at: number, byte: number) {
    const dir = join(temporaryDir(), 't-0')
    for (const value of ['one', 'two', 'six']) await runCommand(Append, [dir, '--value', value])
    const path = join(dir, logFileName(0n))
    const bytes = readFileSync(path)
    bytes[batch * BATCH_BYTES + at] = byte
    writeFileSync(path, bytes)
    return { dir, bytes }
  }

  test.each([
    ['an unknown magic of the last batch', 2, MAGIC, 7],
    ['an unknown magic of an earlier batch', 1, MAGIC, 7],
    ['offsets that do not rise', 1, OFFSET_END, 0],
  ])('%s gives 3 in each run of recover, as in verify', async (_, batch, at, byte) => {
    const { dir } = await damaged(batch, at, byte)
    for (let run = 0; run < 2; run++) {
      const { stdout, exitStatus } = await runCommand(Recover, [dir])
      expect(stdout).toContain('damage remains')
      expect(exitStatus).toBe(3)
    }
    expect((await runCommand(Verify, [dir])).exitStatus).toBe(3)
  })

  test.each([
    ['an unknown magic', MAGIC, 7],
    ['offsets that are too low', OFFSET_END, 0],
    ['offsets that are too high', OFFSET_END, 9],
  ])('append --accept-loss cuts a last batch with %s, and keeps it', async (_, at, byte) => {
    const { dir, bytes } = await damaged(2, at, byte)
    expect((await runCommand(Append, [dir, '--value', 'new'])).exitStatus).toBe(3)
    const { stdout } = await runCommand(Append, [dir, '--value', 'new', '--accept-loss'])
    expect(stdout).toContain('at offset 2,')
    expect((await runCommand(Verify, [dir])).exitStatus).toBe(0)
    const backup = join(dir, readdirSync(dir).find((name) => name.startsWith('kafkats-cut')) ?? '')
    const kept = readdirSync(backup).map((name) => readFileSync(join(backup, name)))
    expect(kept).toContainEqual(bytes.subarray(2 * BATCH_BYTES))
  })
})

test('a log is called healthy only if all its checksums were read', async () => {
  const { logDir } = broker()
  const trusted = await runCommand(Recover, [logDir])
  expect(trusted.stdout).toMatch(/^17 partitions: 17 with nothing to repair\n/)
  const checked = await runCommand(Recover, [logDir, '--recovery-point', '0'])
  expect(checked.stdout).toMatch(/^17 partitions: 17 healthy\n/)
})

describe('the high watermark that a power cut has left beyond the log end', () => {
  function afterPowerCut() {
    const { logDir, dir } = broker()
    rmSync(join(logDir, '.kafka_cleanshutdown'))
    rmSync(join(dir, snapshotFileName(2000n)))
    shorten(join(dir, logFileName(1800n)), 100)
    const points = join(logDir, 'recovery-point-offset-checkpoint')
    writeFileSync(points, readFileSync(points, 'utf8').replace('none 0 2000', 'none 0 1800'))
    const highWatermark = () =>
      /orders-none 0 (\d+)/.exec(
        readFileSync(join(logDir, 'replication-offset-checkpoint'), 'utf8'),
      )?.[1]
    return { dir, highWatermark }
  }

  test('is lowered by recover, so that verify asks for no other', async () => {
    const { dir, highWatermark } = afterPowerCut()
    expect((await runCommand(Recover, [dir, '--broker-is-stopped'])).exitStatus).toBe(0)
    expect(highWatermark()).toBe('1975')
    const { stdout, exitStatus } = await runCommand(Verify, [dir, '--fail-on', 'warning'])
    expect(stdout).not.toContain('Needs recovery')
    expect(exitStatus).toBe(0)
  })

  test('is lowered by an append, whose records no follower has', async () => {
    const { dir, highWatermark } = afterPowerCut()
    rmSync(join(dir, '../__cluster_metadata-0'), { recursive: true })
    const input = join(dir, '../../input.txt')
    writeFileSync(input, 'one\n')
    expect((await runCommand(Append, [dir, input])).exitStatus).toBe(0)
    expect(highWatermark()).toBe('1975')
  })
})
