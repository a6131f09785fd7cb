import {
  appendFileSync,
  copyFileSync,
  mkdirSync,
  readdirSync,
  rmSync,
  truncateSync,
  writeFileSync,
} from 'node:fs'
import { join } from 'node:path'
import { expect, it } from 'vitest'
import { retainPartition } from '../../../src/operations/retain/partition.ts'
import { BatchBuilder } from '../../../src/records/batch-builder.ts'
import {
  diskFileSystem,
  Log,
  readOffsetCheckpoint,
  writeOffsetCheckpoint,
} from '../../../src/storage/index.ts'
import { partOfLogDir } from '../../support/dirs/partial-log-dir.ts'
import { verified } from '../../support/verified.ts'

const FIRST = '00000000000000000000'
const LAST = '00000000000000001800'

/** The partitions that these tests add to the log directory have no topic id. */
const errorsOf = (logDir: string): string[] =>
  verified([logDir])
    .findings.filter(({ severity }) => severity === 'error' || severity === 'fatal')
    .filter(({ code }) => code !== 'K8-metadata-missing')
    .map(({ code, message }) => `${code}: ${message}`)

it('a wrong index that hides records of a closed log is an error', () => {
  const logDir = partOfLogDir('keyed-0', 'orders-none-0')
  expect(errorsOf(logDir)).toEqual([])
  const dir = join(logDir, 'orders-none-0')
  copyFileSync(join(dir, `${FIRST}.index`), join(dir, `${LAST}.index`))
  expect(errorsOf(logDir)).toEqual([expect.stringMatching(/^P3-hidden-records: .*offset 1800/)])
})

it('a closed log that ends too early has lost records, even if it ends after a batch', () => {
  const logDir = partOfLogDir('keyed-0', 'orders-none-0')
  truncateSync(join(logDir, 'orders-none-0', `${LAST}.log`), 14_233)
  expect(errorsOf(logDir)).toEqual([
    // The last entry of its index lies beyond the end.
    expect.stringMatching(/^P3-hidden-records: .*1800 to 1899/),
    expect.stringMatching(/^P4-lost-end: .*1900 to 1999 are lost/),
  ])
})

it('a log that a broker cut inside a batch and closed has lost nothing', () => {
  const logDir = partOfLogDir('keyed-0', 'orders-none-0')
  const dir = join(logDir, 'cut-0')
  mkdirSync(dir)
  const log = Log.open(dir)
  for (let n = 0; n < 4; n++) {
    const batch = new BatchBuilder()
    for (let i = 0; i < 5; i++) batch.append(1n, { key: null, value: null })
    log.appendAsLeader(batch.build() ?? Buffer.alloc(0))
  }
  log.truncateTo(18n)
  expect(log.logEndOffset).toBe(18n) // as Kafka has it, until the log is loaded again
  log.close()
  for (const name of ['recovery-point-offset-checkpoint', 'replication-offset-checkpoint']) {
    const path = join(logDir, name)
    writeOffsetCheckpoint(
      diskFileSystem,
      path,
      new Map([...readOffsetCheckpoint(diskFileSystem, path), ['cut-0', 18n]]),
    )
  }
  expect(errorsOf(logDir)).toEqual([])
  const codes = verified([logDir]).findings.map(({ code }) => code)
  expect(codes).toContain('P6-cut-in-batch')
})

it('high watermarks that no broker will read keep none from starting', () => {
  const logDir = partOfLogDir('keyed-0')
  const codes = (): string[] =>
    verified([logDir]).findings.flatMap(({ code }) => (code.startsWith('K6') ? [code] : []))
  writeFileSync(join(logDir, 'replication-offset-checkpoint'), '0\n1\naa\n')
  expect(codes()).toEqual(['K6-format'])
  truncateSync(join(logDir, '__cluster_metadata-0', `${FIRST}.log`), 0)
  expect(codes()).toEqual(['K6-not-read'])
})

/** A partition of five segments, of which every record was written just now. */
function writeYoung(dir: string): void {
  mkdirSync(dir)
  const log = Log.open(dir)
  for (let n = 0; n < 5; n++) {
    if (n > 0) log.roll()
    const batch = new BatchBuilder()
    batch.append(BigInt(Date.now()), { key: null, value: Buffer.from('value') })
    log.appendAsLeader(batch.build() ?? Buffer.alloc(0))
  }
  log.close()
}

it.each([
  ['is padded with zeros', Buffer.alloc(24)],
  ['ends with a wrong entry', Buffer.from('0000000000000001'.padEnd(24, '0'), 'hex')],
])('retention that deletes young records because a time index %s is an error', (_how, bytes) => {
  const dir = join(partOfLogDir('keyed-0', 'orders-none-0'), 'young-0')
  writeYoung(dir)
  expect(errorsOf(dir)).toEqual([])
  appendFileSync(join(dir, `${FIRST}.timeindex`), bytes)
  expect(errorsOf(dir)).toEqual([expect.stringMatching(/^P5-early-deletion: .*offsets 0 to 0 /)])
  const kept = retainPartition(
    { dir, displayPath: dir },
    {
      fs: diskFileSystem,
      config: { 'retention.ms': '604800000' },
      now: BigInt(Date.now()),
      dryRun: true,
      backup: true,
      brokerIsStopped: true,
    },
  )
  // A broker would delete the segment, whereas `retain` goes by the age of its records.
  expect(kept).toMatchObject({ logStartOffset: 0n, segmentsRemoved: 0 })
})

it.each(['.log', '', 'index'])(
  'a closed log without its files *%s has lost its records',
  (suffix) => {
    const logDir = partOfLogDir('keyed-0', 'orders-none-0')
    const dir = join(logDir, 'keyed-0')
    for (const name of readdirSync(dir)) if (name.endsWith(suffix)) rmSync(join(dir, name))
    if (suffix === 'index') truncateSync(join(dir, `${FIRST}.log`), 0)
    expect(errorsOf(logDir).join('\n')).toContain('P4-lost-end')
  },
)

it('retention takes nothing from a partition that was deleted', () => {
  const dir = join(partOfLogDir('keyed-0', 'orders-none-0'), `young-0.${'0'.repeat(32)}-delete`)
  writeYoung(dir)
  appendFileSync(join(dir, `${FIRST}.timeindex`), Buffer.alloc(24))
  expect(errorsOf(dir)).toEqual([])
})
