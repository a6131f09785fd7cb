import * as fc from 'fast-check'
import {
  cpSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { basename, dirname, join } from 'node:path'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { WriterLosses } from '../../../src/sources/losses/writer-losses.ts'
import { RepairRefusedError } from '../../../src/sources/start-checks/refusal.ts'
import { recoverPartition } from '../../../src/operations/recover/partition.ts'
import type { RepairOptions } from '../../../src/operations/repair/run-repair.ts'
import { diskFileSystem } from '../../../src/storage/files/disk.ts'
import { partitionFixture, RECOVERY_NOW } from '../../support/fixtures.ts'
import { applyHarm, fraction, harm } from '../../support/dirs/harm.ts'
import { dirBytes, restored } from '../../support/dirs/repaired.ts'
import { KafkaOracle } from '../../support/kafka/oracle.ts'
import { KAFKA_VERSION } from './differential/engine.ts'

/** RUNS=500 for a campaign; SEED repeats one. */
const runs = Number(process.env['RUNS'] ?? 60)
const seed = Number(process.env['SEED'] ?? Date.now() % 2 ** 31)

let oracle: KafkaOracle
beforeAll(async () => {
  oracle = await KafkaOracle.start()
})
afterAll(() => oracle.close())

const PATHS = [
  'crash/ledger-0',
  'broker-4.1.0/payments-0',
  'broker-4.1.0/orders-none-0',
  'broker-4.1.0/trimmed-0',
  'broker-4.1.0/compacted-0',
]

const campaign = fc.record({
  path: fc.constantFrom(...PATHS),
  harms: fc.array(harm, { minLength: 1, maxLength: 3 }),
  recoverFrom: fc.oneof(
    fc.constant(0),
    fraction.map((f) => f * 1.1),
  ),
  /** The directory is in a log directory, which names its log start and recovery point. */
  inRoot: fc.boolean(),
  logStart: fc.constantFrom(0, 0, 137, 400),
  /** Both sides are told, because a log that has lost its first segment has the files of a tiered one. */
  isTiered: fc.constantFrom(false, false, false, true),
})

type Input = typeof campaign extends fc.Arbitrary<infer T> ? T : never

/** The first segment is gone, and the log starts below the second. Only a tiered log keeps the snapshot at that base offset. */
const examples = [false, true].flatMap((isTiered) =>
  [false, true].map((inLogDir): [Input] => [
    {
      path: 'broker-4.1.0/orders-none-0',
      harms: [
        { kind: 'remove', suffix: '.log', file: 0, at: 0, bytes: 1, bit: 0, leftover: '.swap' },
      ],
      recoverFrom: 0,
      inRoot: inLogDir,
      logStart: 400,
      isTiered,
    },
  ]),
)

function configOf(path: string): Record<string, string> {
  const { 'segment.bytes': segmentBytes, ...config } = partitionFixture(path).config
  return segmentBytes === undefined ? config : { ...config, 'internal.segment.bytes': segmentBytes }
}

function lastOffsetOf(dir: string): number {
  const bases = readdirSync(dir).map((name) => Number.parseInt(name, 10))
  return Math.max(...bases.filter((base) => Number.isFinite(base))) + 50
}

/**
 * A repair that accepts a loss first removes its proof, which a broker leaves. Kafka gets the directory after that step, and the
 * step must not touch a record.
 */
function giveUpLosses(dir: string, config: Record<string, string>): void {
  const logs = (): unknown =>
    Object.entries(dirBytes(dir)).filter(([name, bytes]) => name.endsWith('.log') && bytes)
  const before = logs()
  new WriterLosses({ dir, fs: diskFileSystem }, config).giveUp(diskFileSystem)
  expect(logs()).toEqual(before)
}

const refused: Record<string, number> = {}

async function compare(logDir: string, input: Input): Promise<void> {
  const { path, harms, inRoot: inLogDir } = input
  const name = basename(path)
  const ours = join(logDir, 'kafkats', name)
  const theirs = join(logDir, 'kafka', name)
  cpSync(partitionFixture(path).folder, ours, { recursive: true, preserveTimestamps: true })
  for (const each of harms) applyHarm(ours, each)
  const recoveryPoint = BigInt(Math.floor(input.recoverFrom * lastOffsetOf(ours)))
  const logStartOffset = inLogDir ? BigInt(input.logStart) : 0n
  if (inLogDir) {
    const at = name.lastIndexOf('-')
    const line = (offset: bigint): string =>
      `0\n1\n${name.slice(0, at)} ${name.slice(at + 1)} ${offset}\n`
    mkdirSync(join(logDir, 'kafkats'), { recursive: true })
    writeFileSync(join(logDir, 'kafkats', 'recovery-point-offset-checkpoint'), line(recoveryPoint))
    writeFileSync(join(logDir, 'kafkats', 'log-start-offset-checkpoint'), line(logStartOffset))
  }
  const before = dirBytes(ours)
  const config = { ...configOf(path), 'remote.storage.enable': String(input.isTiered) }
  cpSync(dirname(ours), dirname(theirs), { recursive: true, preserveTimestamps: true })
  giveUpLosses(theirs, config)
  const answer = await oracle.call({
    cmd: 'open',
    dir: theirs,
    config,
    cleanShutdown: false,
    recoveryPoint,
    logStartOffset,
    now: RECOVERY_NOW,
  })
  if (answer.ok) await oracle.ask({ cmd: 'close' })
  const options: RepairOptions = {
    fs: diskFileSystem,
    config,
    now: RECOVERY_NOW,
    dryRun: false,
    backup: true,
    brokerIsStopped: false,
    acceptLoss: true,
    kafkaVersion: KAFKA_VERSION,
  }
  const target = { dir: ours, displayPath: ours }
  const recover = (dryRun: boolean): unknown => {
    try {
      return recoverPartition(target, {
        ...options,
        dryRun,
        ...(inLogDir ? {} : { recoveryPoint }),
      })
    } catch (error) {
      if (!(error instanceof RepairRefusedError)) throw error
      return error
    }
  }
  const foretold = recover(true)
  expect(dirBytes(ours), 'a dry run touches nothing').toEqual(before)
  const done = recover(false)
  if (done instanceof Error || !answer.ok) {
    refused[answer.error ?? 'none'] = (refused[answer.error ?? 'none'] ?? 0) + 1
    expect(
      { refused: done instanceof Error },
      `Kafka: ${answer.message ?? 'loaded it'}; ours: ${done instanceof Error ? done.message : 'loaded it'}`,
    ).toEqual({ refused: !answer.ok })
    expect(foretold).toBeInstanceOf(RepairRefusedError)
    expect(dirBytes(ours), 'a refusal changes nothing').toEqual(before)
    expect(readdirSync(ours).some((each) => statSync(join(ours, each)).isDirectory())).toBe(false)
    return
  }
  const after = dirBytes(ours)
  expect(after).toEqual(dirBytes(theirs))
  const result = done as ReturnType<typeof recoverPartition>
  expect({ ...(foretold as object), dryRun: 0, backup: 0 }).toEqual({
    ...result,
    dryRun: 0,
    backup: 0,
  })
  if (result.backup !== null) expect(restored(ours, result.backup)).toEqual(before)
}

test(
  `recovery of random damage leaves what Kafka leaves, ${runs} runs`,
  async () => {
    await fc.assert(
      fc.property(campaign, async (input) => {
        const logDir = mkdtempSync(join(tmpdir(), 'kafkats-recover-'))
        try {
          await compare(logDir, input)
        } finally {
          rmSync(logDir, { recursive: true, force: true })
        }
      }),
      { numRuns: runs, examples, seed, endOnFailure: process.env['SHRINK'] === undefined },
    )
    console.log(`recover: ${runs} runs, SEED=${seed}, refused by both: ${JSON.stringify(refused)}`)
  },
  30 * 60_000,
)
