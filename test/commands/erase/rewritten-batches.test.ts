import { readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it } from 'vitest'
import Append from '../../../src/commands/append.ts'
import Erase from '../../../src/commands/erase.ts'
import Recover from '../../../src/commands/recover.ts'
import Restore from '../../../src/commands/restore.ts'
import Retain from '../../../src/commands/retain.ts'
import Truncate from '../../../src/commands/truncate.ts'
import Verify from '../../../src/commands/verify.ts'
import { Log } from '../../../src/storage/index.ts'
import { batchesOf } from '../../support/dirs/log-difference.ts'
import { dirBytes } from '../../support/dirs/repaired.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { runCommand } from '../../support/run-command.ts'
import { succeeds } from '../../support/succeeds.ts'

const START = 1_767_225_600_000

/** Twelve batches of one record, a second apart, in segments of four. */
async function partition(...flags: string[]): Promise<string> {
  const dir = join(temporaryDir(), 't-0')
  const stdin = Array.from(
    { length: 12 },
    (_, i) => `{"value":"v","timestamp":${START + i * 1000}}\n`,
  ).join('')
  await runCommand(
    Append,
    [
      dir,
      '--input=ndjson',
      '--batch-size=1',
      '--config=internal.segment.bytes=300',
      `--now=${START}`,
      ...flags,
    ],
    { stdin },
  )
  return dir
}

function layoutOf(dir: string) {
  return {
    segments: readdirSync(dir).flatMap((name) =>
      name.endsWith('.log') ? Number.parseInt(name) : [],
    ),
    empty: Array.from(batchesOf(dir), (it) =>
      it.count === 0 ? [Number(it.baseOffset)] : [],
    ).flat(),
  }
}

it.each([
  { offsets: '5-6', segments: [0, 4, 8], empty: [], next: 7 },
  { offsets: '2-3', segments: [0, 2, 8], empty: [], next: 4 },
  { offsets: '6-7', segments: [0, 4, 6], empty: [], next: 8 },
  { offsets: '0-3', segments: [0, 8], empty: [], next: 4 },
  { offsets: '3-8', segments: [0, 3], empty: [], next: 9 },
  { offsets: '8-11', segments: [0, 4], empty: [11], next: undefined },
])(
  'erasing $offsets leaves the segments $segments, and none of its times',
  async ({ offsets, next, ...layout }) => {
    const dir = await partition()
    const before = dirBytes(dir)
    const text = await succeeds(Erase, dir, '--offset', offsets)
    expect(layoutOf(dir)).toEqual(layout)
    expect(text.includes('a consumer that uses kafka-go')).toBe(layout.empty.length > 0)
    const [first = 0n, last = 0n] = offsets
      .split('-')
      .map((offset) => BigInt(START + Number(offset) * 1000))
    const log = Log.open(dir, { readOnly: true })
    expect(log.offsetForTimestamp(first)?.offset).toBe(next && BigInt(next))
    log.close()
    const time = Buffer.alloc(8)
    time.writeBigInt64BE(last)
    const files = readdirSync(dir).filter((name) => /^\d/.test(name))
    expect(files.filter((name) => readFileSync(join(dir, name)).includes(time))).toEqual([])
    await succeeds(Verify, dir, '--deep', '--fail-on=warning')
    await succeeds(Restore, /removed is in (.*)/.exec(text)?.[1] ?? '')
    expect(dirBytes(dir)).toEqual(before)
  },
)

it('keeps the last sequence of a producer and the start of its open transaction', async () => {
  const dir = await partition('--producer-id=7', '--transactional')
  await runCommand(Append, [dir, `--now=${START}`], { stdin: 'other\n' })
  expect(await succeeds(Erase, dir, '--producer-id=7')).toContain('2 batches of')
  expect(layoutOf(dir).empty).toEqual([0, 11])
  await succeeds(Recover, dir)
  const log = Log.open(dir, { readOnly: true })
  expect([log.lastStableOffset, log.producerState.producer(7n)?.lastSequence]).toEqual([0n, 11])
  log.close()
})

it('lets retention continue after a record of the future is erased', async () => {
  const dir = await partition()
  await runCommand(Append, [dir, '--now=2099-01-01'], { stdin: 'future\n' })
  await succeeds(Erase, dir, '--timestamp=2098-01-01')
  await succeeds(Retain, dir, '--config=retention.ms=1000', '--now=2026-02-01')
  expect(layoutOf(dir)).toEqual({ segments: [13], empty: [] })
})

it('leaves a damaged neighbour alone', async () => {
  const dir = await partition()
  const file = join(dir, '00000000000000000004.log')
  writeFileSync(file, readFileSync(file).fill(0xff, 66, 68))
  await succeeds(Erase, dir, '--offset=3')
  expect(layoutOf(dir).segments).toEqual([0, 4, 8])
})

it('truncate says why a log ends before an erased range', async () => {
  const dir = await partition()
  await succeeds(Erase, dir, '--offset=5-6')
  expect(await succeeds(Truncate, dir, '--to-offset=7')).toContain(
    'ends at 5, because compaction or an erasure',
  )
})

it('drops an empty batch that is no longer needed, and leaves no gap in its place', async () => {
  const dir = await partition()
  await succeeds(Erase, dir, '--offset=11')
  await runCommand(Append, [dir, `--now=${START}`, '--config=internal.segment.bytes=300'], {
    stdin: 'next\n',
  })
  expect(layoutOf(dir)).toEqual({ segments: [0, 4, 8, 12], empty: [11] })
  await succeeds(Erase, dir, '--offset=9')
  expect(layoutOf(dir)).toEqual({ segments: [0, 4, 8, 11], empty: [] })
})

it('counts the records of a truncation beside an empty batch that has no timestamp', async () => {
  const dir = join(temporaryDir(), 't-0')
  await succeeds(Append, dir, '--value=a')
  await succeeds(Erase, dir, '--offset=0', '--yes', '--no-backup')
  await succeeds(Append, dir, '--value=b', '--value=c')
  const plan = await succeeds(Truncate, dir, '--to-offset=0', '--dry-run', '--json')
  expect(JSON.parse(plan)).toMatchObject({ removed: { records: 2 } })
})
