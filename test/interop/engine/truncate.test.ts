import * as fc from 'fast-check'
import { cpSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { basename, join } from 'node:path'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { OffsetOutOfRangeError } from '../../../src/base/errors.ts'
import { truncatePartition, type TruncateGoal } from '../../../src/operations/truncate/run.ts'
import type { RepairResult } from '../../../src/operations/repair/result.ts'
import { diskFileSystem } from '../../../src/storage/files/disk.ts'
import { knownEpochs } from '../../../src/storage/index.ts'
import { partitionFixture, PARTITIONS, RECOVERY_NOW } from '../../support/fixtures.ts'
import { dirBytes, restored } from '../../support/dirs/repaired.ts'
import { int64, KafkaOracle } from '../../support/kafka/oracle.ts'
import { KAFKA_VERSION } from './differential/engine.ts'

/** RUNS=300 for a campaign; SEED repeats one. */
const runs = Number(process.env['RUNS'] ?? 60)
const seed = Number(process.env['SEED'] ?? Date.now() % 2 ** 31)

let oracle: KafkaOracle
beforeAll(async () => {
  oracle = await KafkaOracle.start()
})
afterAll(() => oracle.close())

const paths = PARTITIONS.map(({ path }) => path).filter(
  (path) => !path.startsWith('crash/') && !path.includes('cluster_metadata'),
)

const fraction = fc.nat(99_999).map((n) => n / 100_000)

const input = fc.record({
  path: fc.constantFrom(...paths, ...Array<string>(6).fill('broker-4.1.0/payments-0')),
  kind: fc.constantFrom<TruncateGoal['kind']>(
    'to-offset',
    'to-offset',
    'to-epoch',
    'before-offset',
  ),
  at: fraction.map((f) => f * 1.05),
  epoch: fc.nat(6),
})

function configOf(path: string): Record<string, string> {
  const { 'segment.bytes': segmentBytes, ...config } = partitionFixture(path).config
  return {
    ...config,
    ...(segmentBytes !== undefined && { 'internal.segment.bytes': segmentBytes }),
    'cleanup.policy': 'delete',
    'retention.ms': '-1',
    'retention.bytes': '-1',
  }
}

let cut = 0

async function compare(
  logDir: string,
  { path, kind, at, epoch }: typeof input extends fc.Arbitrary<infer T> ? T : never,
): Promise<void> {
  const name = basename(path)
  const ours = join(logDir, 'kafkats', name)
  const theirs = join(logDir, 'kafka', name)
  cpSync(partitionFixture(path).folder, ours, { recursive: true, preserveTimestamps: true })
  cpSync(ours, theirs, { recursive: true, preserveTimestamps: true })
  const before = dirBytes(ours)
  const config = configOf(path)
  const opened = await oracle.ask({
    cmd: 'open',
    dir: theirs,
    config,
    cleanShutdown: true,
    now: RECOVERY_NOW,
  })
  const end = int64(opened['logEndOffset'])
  let offset = BigInt(Math.floor(at * Number(end)))
  const goal: TruncateGoal = kind === 'to-epoch' ? { kind, epoch } : { kind, offset }
  const truncate = (dryRun: boolean): RepairResult | undefined => {
    try {
      return truncatePartition({ dir: ours, displayPath: ours }, goal, {
        fs: diskFileSystem,
        config,
        now: RECOVERY_NOW,
        dryRun,
        backup: true,
        brokerIsStopped: false,
        acceptLoss: true,
        kafkaVersion: KAFKA_VERSION,
      })
    } catch (error) {
      if (!(error instanceof OffsetOutOfRangeError)) throw error
      return undefined
    }
  }
  const foretold = truncate(true)
  expect(dirBytes(ours), 'a dry run touches nothing').toEqual(before)
  let isKnown = true
  // A broker that has run for a while has read its time indexes, and has begun its epoch even without a record.
  if (kind !== 'before-offset') await oracle.ask({ cmd: 'offsetForTimestamp', timestamp: -3n })
  const unused = knownEpochs(diskFileSystem, ours).find(({ startOffset }) => startOffset === end)
  const beginEpoch = () => oracle.ask({ cmd: 'assignEpoch', epoch: unused?.epoch, offset: end })
  if (kind === 'to-epoch') {
    if (unused !== undefined) await beginEpoch()
    const answer = await oracle.ask({ cmd: 'endOffsetForEpoch', epoch })
    isKnown = answer['endOffset'] !== undefined && int64(answer['endOffset']) >= 0n
    if (isKnown) offset = int64(answer['endOffset'])
  }
  if (kind === 'before-offset') {
    const segments = opened['segments'] as readonly { readonly baseOffset: number }[]
    const base = segments.findLast(({ baseOffset }) => BigInt(baseOffset) <= offset)?.baseOffset
    await oracle.ask({ cmd: 'setHighWatermark', offset: end })
    if (offset <= end) {
      await oracle.ask({ cmd: 'deleteRecordsBefore', offset: base ?? 0 })
      await oracle.ask({ cmd: 'deleteOldSegments' })
    } else isKnown = false
  } else if (isKnown) {
    await oracle.ask({ cmd: 'truncateTo', offset })
    // Inside a batch that is only an end in name, which the next start corrects. The command does so at once.
    const kept = foretold?.logEndOffset ?? offset
    if (kept < offset) await oracle.ask({ cmd: 'truncateTo', offset: kept })
    if (kind === 'to-epoch' && epoch === unused?.epoch) await beginEpoch()
  }
  await oracle.ask({ cmd: 'close' })
  const done = truncate(false)
  expect(done !== undefined).toBe(isKnown)
  if (done === undefined) {
    expect(dirBytes(ours), 'a refusal changes nothing').toEqual(before)
    return
  }
  if (done.filesChanged.length === 0) {
    expect(dirBytes(ours), 'with nothing to remove, nothing changes').toEqual(before)
    // The cleanup that Kafka did when it opened its copy is left to the next start.
    for (const dir of [ours, theirs]) {
      await oracle.ask({ cmd: 'open', dir, config, cleanShutdown: true, now: RECOVERY_NOW })
      await oracle.ask({ cmd: 'close' })
    }
  }
  expect(dirBytes(ours)).toEqual(dirBytes(theirs))
  expect({ ...foretold, dryRun: 0, backup: 0 }).toEqual({ ...done, dryRun: 0, backup: 0 })
  if (done.bytesRemoved > 0) {
    cut++
    expect(done.backup).not.toBeNull()
  }
  if (done.backup !== null) expect(restored(ours, done.backup)).toEqual(before)
}

test(
  `truncation leaves what Kafka leaves, ${runs} runs`,
  async () => {
    await fc.assert(
      fc.property(input, async (each) => {
        const logDir = mkdtempSync(join(tmpdir(), 'kafkats-truncate-'))
        try {
          await compare(logDir, each)
        } finally {
          rmSync(logDir, { recursive: true, force: true })
        }
      }),
      { numRuns: runs, seed, endOnFailure: process.env['SHRINK'] === undefined },
    )
    console.log(`truncate: ${runs} runs, SEED=${seed}, ${cut} of them cut the log`)
    expect(cut).toBeGreaterThan(runs / 4)
  },
  30 * 60_000,
)

test.each([1010n, 1111n])(
  'a log cut to %i, with a start of 1110 before, is as empty as the next start of Kafka makes it',
  async (offset) => {
    const path = 'broker-4.1.0/orders-none-0'
    const logDir = mkdtempSync(join(tmpdir(), 'kafkats-truncate-'))
    const [ours, theirs] = [join(logDir, 'kafkats/orders-0'), join(logDir, 'kafka/orders-0')]
    for (const dir of [ours, theirs]) {
      cpSync(partitionFixture(path).folder, dir, { recursive: true, preserveTimestamps: true })
    }
    const checkpoint = join(logDir, 'kafkats/log-start-offset-checkpoint')
    writeFileSync(checkpoint, '0\n1\norders 0 1110\n')
    const config = configOf(path)
    const open = { cmd: 'open', dir: theirs, config, cleanShutdown: true, now: RECOVERY_NOW }
    await oracle.ask({ ...open, logStartOffset: 1110n })
    const { logStartOffset } = await oracle.ask({ cmd: 'truncateTo', offset })
    await oracle.ask({ cmd: 'close' })
    const again = await oracle.ask({ ...open, logStartOffset })
    await oracle.ask({ cmd: 'close' })
    const done = truncatePartition(
      { dir: ours, displayPath: ours },
      { kind: 'to-offset', offset },
      {
        fs: diskFileSystem,
        config,
        now: RECOVERY_NOW,
        dryRun: false,
        backup: false,
        brokerIsStopped: false,
        kafkaVersion: KAFKA_VERSION,
      },
    )
    expect(done.logStartOffset).toBe(int64(again['logStartOffset']))
    expect(done.logEndOffset).toBe(int64(again['logEndOffset']))
    // A start also writes a snapshot of no producers.
    rmSync(join(theirs, `${String(done.logEndOffset).padStart(20, '0')}.snapshot`))
    expect(dirBytes(ours)).toEqual(dirBytes(theirs))
    rmSync(logDir, { recursive: true, force: true })
  },
)
