/** Copies a log before each file operation of a writer, as a kill leaves it. No copy may count as damaged. */
import { dirname } from 'node:path'
import { describe, expect, it } from 'vitest'
import { runToCompletion } from '../../../src/base/concurrency/steps.ts'
import { compactPartition } from '../../../src/operations/compact/run.ts'
import { truncatePartition } from '../../../src/operations/truncate/run.ts'
import { BatchBuilder } from '../../../src/records/batch-builder.ts'
import { MissingOffsets } from '../../../src/sources/losses/missing-offsets.ts'
import { Log, LogManager, segmentBases } from '../../../src/storage/index.ts'
import { all, opened } from '../../open-log/opened.ts'
import { FaultFileSystem } from '../../support/fault-file-system.ts'
import { EXHAUSTIVE, part } from '../../support/part.ts'
import { verified } from '../../support/verified.ts'

const DIR = '/kafkats-test/data/prices-0'
const ROOT = dirname(DIR)
const TARGET = { dir: DIR, displayPath: DIR }
const SIZES = { 'segment.bytes': '400', 'index.interval.bytes': '1', 'segment.index.bytes': '240' }
const COMPACTED = { ...SIZES, 'cleanup.policy': 'compact,delete', 'min.cleanable.dirty.ratio': '0' }
const NOW = 1_767_225_600_000n
const REPAIR = { config: COMPACTED, now: NOW, dryRun: false, backup: true, brokerIsStopped: true }

const brokerOn = (fs: FaultFileSystem) =>
  LogManager.open(ROOT, { fs, configOf: () => COMPACTED, now: () => NOW, brokerIsStopped: true })

/** Each word is a segment, each letter is a key, and a batch has two records of one producer. */
function append(log: Log, words: string): void {
  for (const word of words.split(' ')) {
    for (const keys of word.match(/../g) ?? []) {
      const baseSequence = Number(log.logEndOffset)
      const builder = new BatchBuilder({ producerId: 7n, producerEpoch: 0, baseSequence })
      for (const key of keys) builder.append(NOW, { key: Buffer.from(key), value: Buffer.of(1) })
      log.appendAsLeader(builder.build() ?? expect.fail('no batch'), {
        leaderEpoch: baseSequence >> 3,
      })
    }
    log.roll()
  }
}

/** A closed log from offset 2 to 42. Compaction empties, merges, shortens and keeps segments of it. */
function written(isInRoot: boolean): FaultFileSystem {
  const fs = new FaultFileSystem()
  const broker = isInRoot ? brokerOn(fs) : undefined
  const log =
    broker?.create({ topic: 'prices', partition: 0 }, 'AAECAwQFBgcICQoLDA0ODw').log ??
    Log.open(DIR, { fs, config: COMPACTED, now: () => NOW })
  append(log, 'ab abab')
  log.deleteRecords(2n)
  log.deleteOldSegments()
  if (broker !== undefined) runToCompletion(broker.cleanDirtyInSteps())
  append(log, 'abab ababab cdefgh ababab ijab abab ababab')
  if (broker === undefined) log.close()
  else broker.close()
  return fs
}

async function damageIn(fs: FaultFileSystem, isInRoot: boolean): Promise<string[]> {
  // A live lock would excuse a missing end.
  for (const dir of [ROOT, DIR])
    for (const name of fs.list(dir)) if (name.includes('lock')) fs.remove(`${dir}/${name}`)
  const found = verified([isInRoot ? ROOT : DIR], { fileSystem: fs, deep: true, load: EXHAUSTIVE })
    .findings.filter(({ severity }) => severity === 'error')
    .map(({ code, message }) => `${code}: ${message}`)
  for (const { fate, evidence } of new MissingOffsets({ fs, dir: DIR }).within())
    if (fate === 'lost') found.push(evidence)
  if (segmentBases(fs, DIR).length === 0) return found
  const { log } = await opened(DIR, { readOnly: true }, fs)
  await all(log.read()).catch((error: unknown) => found.push(String(error)))
  return found
}

type Work = (fs: FaultFileSystem) => unknown

const byBroker =
  (work: (log: Log, broker: LogManager) => unknown): Work =>
  (fs) => {
    const broker = brokerOn(fs)
    work(broker.logs.get('prices-0')?.log ?? expect.fail('no log'), broker)
    broker.abandon()
  }

const truncate =
  (offset: bigint): Work =>
  (fs) =>
    truncatePartition(TARGET, { kind: 'to-offset', offset }, { ...REPAIR, fs })
const compact: Work = (fs) => compactPartition(TARGET, { ...REPAIR, fs })

type Case = [name: string, work: Work, before?: Work]

const EVERYWHERE: Case[] = [
  ['compact', compact],
  ['truncate inside a batch', truncate(13n)],
  ['truncate at a segment', truncate(16n)],
  ['truncate below the log start', truncate(1n)],
  ['truncate in a compacted gap', truncate(13n), compact],
  [
    'truncate --before-offset',
    (fs) => truncatePartition(TARGET, { kind: 'before-offset', offset: 18n }, { ...REPAIR, fs }),
  ],
  [
    'the compaction of openLog',
    async (fs) => (await opened(DIR, { config: COMPACTED }, fs)).log.close(),
  ],
  [
    'the truncation of openLog',
    async (fs) => (await opened(DIR, { config: SIZES }, fs)).log.truncate({ toOffset: 12 }),
  ],
]

const IN_BROKER: Case[] = [
  ["the broker's compaction", byBroker((_, broker) => runToCompletion(broker.cleanDirtyInSteps()))],
  ["the broker's truncation inside a batch", byBroker((log) => log.truncateTo(13n))],
  [
    "the broker's truncation of compacted segments",
    byBroker((log) => log.truncateTo(10n)),
    compact,
  ],
  ["the broker's new start", byBroker((log) => log.truncateFullyAndStartAt(100n))],
  [
    "the broker's truncation in steps",
    byBroker((log) => {
      runToCompletion(log.approachTruncation(8n, () => true, { segmentCount: 2, bytes: 100 }))
      log.truncateTo(8n)
    }),
  ],
]

describe.each([
  ['inside', true, [...EVERYWHERE, ...IN_BROKER]],
  ['outside', false, EVERYWHERE],
] as const)('%s a log directory', (_, isInRoot, cases) => {
  it.each(cases)('a kill during %s leaves no damage', async (_, work, before = undefined) => {
    const fs = written(isInRoot)
    await before?.(fs)
    const copies = new Map<string, FaultFileSystem>()
    fs.onOperation = (operation, n, path) => {
      if (!operation.startsWith('sync')) copies.set(`${n}: ${operation} ${path}`, fs.processDeath())
    }
    await work(fs)
    fs.onOperation = undefined
    copies.set('the end', fs.processDeath())
    expect(copies.size).toBeGreaterThan(20)
    const damage: string[] = []
    for (const [step, copy] of part([...copies], 5))
      for (const text of await damageIn(copy, isInRoot)) damage.push(`before ${step}: ${text}`)
    expect(damage).toEqual([])
  })
})
