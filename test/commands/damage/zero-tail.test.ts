import { closeSync, cpSync, ftruncateSync, openSync, readdirSync, statSync } from 'node:fs'
import { basename, join } from 'node:path'
import { describe, expect, it } from 'vitest'
import Diff from '../../../src/commands/diff.ts'
import Epochs from '../../../src/commands/epochs.ts'
import Offsets from '../../../src/commands/offsets.ts'
import Producers from '../../../src/commands/producers.ts'
import Segments from '../../../src/commands/segments.ts'
import Stats from '../../../src/commands/stats.ts'
import Transactions from '../../../src/commands/transactions.ts'
import { LATEST_TIMESTAMP, Log, MAX_TIMESTAMP } from '../../../src/storage/index.ts'
import { copyFixture, FIXTURES } from '../../support/fixtures.ts'
import { runCommand } from '../../support/run-command.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'

const DIRS = ['payments-0', 'orders-none-0', 'disorder-0']

/** Zeros after the last batch of the last segment, and in its indexes: a crash, or a file that was preallocated. */
function withZeroTail(dir: string, logBytes: number, indexBytes: number): string {
  const copy = copyFixture(`broker-4.1.0/${dir}`)
  const last = readdirSync(copy)
    .filter((name) => name.endsWith('.log'))
    .sort()
    .at(-1)
  for (const [suffix, bytes] of [
    ['log', logBytes],
    ['index', indexBytes * 8],
    ['timeindex', indexBytes * 12],
  ] as const) {
    const path = join(copy, `${basename(last ?? '', '.log')}.${suffix}`)
    const file = openSync(path, 'r+')
    ftruncateSync(file, statSync(path).size + bytes)
    closeSync(file)
  }
  return copy
}

/** An intact copy, outside of a log directory. */
function sound(dir: string): string {
  const copy = join(temporaryDir(), dir)
  cpSync(join(FIXTURES, 'broker-4.1.0', dir), copy, { recursive: true })
  return copy
}

const COMMANDS = { Offsets, Producers, Epochs, Segments, Stats }

/** Without what the zeros are part of: sizes of files. */
function comparable(json: string): string {
  return json.replace(/"(size|bytes)": ?\d+/g, '"$1"')
}

describe.each(DIRS)('%s with zeros at its end', (dir) => {
  it.each(Object.entries(COMMANDS))('is to %s what it is without', async (_, command) => {
    for (const [logBytes, indexBytes] of [
      [700, 0],
      [10, 0],
      [3_000_000, 1000],
    ] as const) {
      const zeros = await runCommand(command, [withZeroTail(dir, logBytes, indexBytes), '--json'])
      const whole = await runCommand(command, [sound(dir), '--json'])
      expect(zeros).toMatchObject({ stderr: whole.stderr, exitStatus: 0 })
      expect(comparable(zeros.stdout)).toBe(comparable(whole.stdout))
    }
  })

  it('has its transactions listed, and the tail noted', async () => {
    const zeros = await runCommand(Transactions, [withZeroTail(dir, 700, 0)])
    const whole = await runCommand(Transactions, [sound(dir)])
    expect(zeros.stdout).toBe(whole.stdout)
    expect(zeros.stderr).toContain('the last 700 bytes are zeros')
    expect(zeros.exitStatus).toBe(0)
  })

  it('is compared up to them', async () => {
    const run = await runCommand(Diff, [withZeroTail(dir, 700, 0), sound(dir)])
    expect(run.stdout).toContain('They agree as far as they can be read')
    expect(run.stdout).toContain('the last 700 bytes are zeros')
    expect(run.exitStatus).toBe(3)
  })

  it('is mounted with the offsets and times it has without', () => {
    const opened = [withZeroTail(dir, 3_000_000, 1000), sound(dir)].map((dir) =>
      Log.open(dir, { readOnly: true, now: () => 0n }),
    )
    const [zeros, whole] = opened
    if (zeros === undefined || whole === undefined) expect.fail('not opened')
    expect(zeros.logEndOffset).toBe(whole.logEndOffset)
    for (const timestamp of [LATEST_TIMESTAMP, MAX_TIMESTAMP, 0n]) {
      expect(zeros.offsetForTimestamp(timestamp)).toEqual(whole.offsetForTimestamp(timestamp))
    }
    const offsets = (log: Log): bigint[] =>
      Array.from(log.batches({ startOffset: log.logStartOffset }), (batch) => batch.lastOffset)
    expect(offsets(zeros)).toEqual(offsets(whole))
    for (const log of opened) log.close()
  })
})

it('zeros in a segment that is not the last are damage', async () => {
  const copy = sound('orders-none-0')
  const [first = ''] = readdirSync(copy).filter((name) => name.endsWith('.log'))
  const path = join(copy, first)
  const file = openSync(path, 'r+')
  ftruncateSync(file, statSync(path).size + 700)
  closeSync(file)
  for (const command of [Segments, Stats]) {
    expect((await runCommand(command, [copy])).exitStatus).toBe(3)
  }
})
