import { readFileSync, renameSync, rmSync, truncateSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, it } from 'vitest'
import type { Finding } from '../../../src/sources/finding.ts'
import { BatchBuilder, buildEndTransactionMarker } from '../../../src/records/batch-builder.ts'
import { Log } from '../../../src/storage/index.ts'
import { copyFixture } from '../../support/fixtures.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { verified } from '../../support/verified.ts'

/**
 * What older brokers, followers and a stop leave otherwise than a leader of today, and is as legal. docs/formats/releases.md
 * has the releases; `npm run test:versions` asks their brokers.
 */

const codes = (findings: readonly Finding[]): string[] => [
  ...new Set(findings.map(({ code, severity }) => `${severity} ${code}`)),
]

/** The roots hold a part of the partitions that their checkpoints name. */
const ABSENT = 'info K6-unknown-partition'

describe('roots that brokers closed in order', () => {
  it.each([
    ['0.10.2.2', ['I6-older-writer', 'I9-older-writer', 'K14-older-writer'], '0.10 or older'],
    ['0.11.0.3', ['I6-older-writer', 'S3-older-writer', 'K14-older-writer'], '0.11 to 2.3'],
    [
      '1.1.1',
      [
        'I6-older-writer',
        'I9-older-writer',
        'S3-older-writer',
        'K13-set-aside',
        'K14-older-writer',
      ],
      '0.11 to 2.3',
    ],
  ])('%s', (release, expected, era) => {
    const { findings } = verified([copyFixture(`releases/${release}`)], { deep: true })
    const found = codes(findings).filter((code) => code !== ABSENT)
    expect(found.sort()).toEqual(expected.map((code) => `info ${code}`).sort())
    expect(findings.find(({ code }) => code === 'K14-older-writer')?.message).toContain(era)
  })

  it('a root of 0.10.0 has no time indexes', () => {
    const logDir = copyFixture('releases/0.10.2.2')
    rmSync(join(logDir, 't-gzip-0', `${'0'.repeat(20)}.timeindex`))
    expect(codes(verified([join(logDir, 't-gzip-0')]).findings)).toEqual(['info I6-older-writer'])
  })

  it('without a root around it, a partition of 0.10 lacks nothing', () => {
    const { findings } = verified([join(copyFixture('releases/0.10.2.2'), 't-gzip-0')])
    expect(codes(findings)).toEqual(['info I6-older-writer'])
  })

  it('the metadata log of 4.4, whose indexes a stop leaves preallocated', () => {
    const logDir = copyFixture('releases/4.4.0')
    const metadata = join(logDir, '__cluster_metadata-0')
    writeFileSync(join(logDir, '.kafka_cleanshutdown'), '')
    for (const kind of ['index', 'timeindex']) {
      const path = join(metadata, `${'0'.repeat(20)}.${kind}`)
      writeFileSync(path, '')
      truncateSync(path, 1200)
    }
    const about = verified([logDir]).findings.filter(({ file }) => file.endsWith('index'))
    expect(codes(about)).toEqual(['info I3-preallocated'])
  })
})

const NOW = 1_767_225_600_000n

function batch(producerId: bigint | undefined, records: number, baseSequence = 0): Buffer {
  const builder = new BatchBuilder(
    producerId === undefined
      ? {}
      : { producerId, producerEpoch: 0, baseSequence, isTransactional: true },
  )
  for (let n = 0; n < records; n++) builder.append(NOW, { key: null, value: Buffer.from('v') })
  return builder.build() ?? Buffer.alloc(0)
}

const abort = (producerId: bigint): Buffer =>
  buildEndTransactionMarker(
    { type: 'ABORT', coordinatorEpoch: 0 },
    { producerId, producerEpoch: 0, timestamp: NOW },
  )

/** A leader's log, closed: an aborted transaction, records without a producer, and another aborted transaction. */
function leader(): string {
  const dir = join(temporaryDir(), 'orders-0')
  const log = Log.open(dir, { now: () => NOW })
  log.appendAsLeader(batch(7n, 1))
  log.appendAsLeader(abort(7n), { origin: 'coordinator' })
  log.appendAsLeader(batch(undefined, 3))
  log.appendAsLeader(batch(8n, 2))
  log.appendAsLeader(abort(8n), { origin: 'coordinator' })
  log.close()
  return dir
}

const inFirstSegment = (dir: string, kind: string): string => join(dir, `${'0'.repeat(20)}.${kind}`)

describe('a follower that took several batches in one append', () => {
  it('has the start of the next transaction for the last stable offset', () => {
    const from = leader()
    const dir = join(temporaryDir(), 'orders-0')
    const log = Log.open(dir, { now: () => NOW })
    log.appendAsFollower(readFileSync(inFirstSegment(from, 'log')))
    log.close()
    const index = readFileSync(inFirstSegment(dir, 'txnindex'))
    expect(index.readBigInt64BE(26)).toBe(5n)
    expect(readFileSync(inFirstSegment(from, 'txnindex')).readBigInt64BE(26)).toBe(2n)
    expect(verified([from]).findings).toEqual([])
    expect(verified([dir]).findings).toEqual([])
  })

  it('the same offset can stand for several transactions of one producer', () => {
    const dir = join(temporaryDir(), 'orders-0')
    const log = Log.open(dir, { now: () => NOW })
    log.appendAsFollower(
      Buffer.concat(
        [batch(7n, 1), abort(7n), batch(7n, 1, 1), abort(7n), batch(8n, 1), abort(8n)].map(
          (bytes, offset) => {
            bytes.writeBigInt64BE(BigInt(offset))
            bytes.writeInt32BE(0, 12)
            return bytes
          },
        ),
      ),
    )
    log.close()
    const index = readFileSync(inFirstSegment(dir, 'txnindex'))
    expect([26, 60, 94].map((position) => index.readBigInt64BE(position))).toEqual([4n, 4n, 6n])
    expect(verified([dir]).findings).toEqual([])
  })

  it.each([3n, 4n, 8n, 9n])('an offset %s where no transaction begins is wrong', (offset) => {
    const dir = leader()
    const index = readFileSync(inFirstSegment(dir, 'txnindex'))
    index.writeBigInt64BE(offset, 26)
    writeFileSync(inFirstSegment(dir, 'txnindex'), index)
    expect(codes(verified([dir]).findings)).toEqual(['warning X6-last-stable-offset'])
  })

  it('the start of a transaction after the next one is wrong', () => {
    const dir = join(temporaryDir(), 'orders-0')
    const log = Log.open(dir, { now: () => NOW })
    log.appendAsLeader(batch(7n, 1))
    log.appendAsLeader(abort(7n), { origin: 'coordinator' })
    for (const producerId of [8n, 9n]) log.appendAsLeader(batch(producerId, 2))
    log.close()
    const index = readFileSync(inFirstSegment(dir, 'txnindex'))
    index.writeBigInt64BE(4n, 26)
    writeFileSync(inFirstSegment(dir, 'txnindex'), index)
    expect(codes(verified([dir]).findings)).toEqual(['warning X6-last-stable-offset'])
  })
})

it('an abort without a transaction is in the index of brokers up to 2.7', () => {
  const dir = join(temporaryDir(), 'orders-0')
  const log = Log.open(dir, { now: () => NOW })
  log.appendAsLeader(batch(undefined, 3))
  log.appendAsLeader(abort(7n), { origin: 'coordinator' })
  log.close()
  const entry = Buffer.alloc(34)
  for (const [position, value] of [
    [2, 7n],
    [10, 3n],
    [18, 3n],
    [26, 4n],
  ] as const) {
    entry.writeBigInt64BE(value, position)
  }
  writeFileSync(inFirstSegment(dir, 'txnindex'), entry)
  expect(codes(verified([dir]).findings)).toEqual(['info X4-older-writer'])
})

describe('directories with a suffix, in a root that was closed in order', () => {
  const ID = '0123456789abcdef0123456789abcdef'

  function logDirWith(name: string, checkpoint: string): string {
    const logDir = temporaryDir()
    renameSync(leader(), join(logDir, name))
    writeFileSync(
      join(logDir, name, 'partition.metadata'),
      'version: 0\ntopic_id: OhBtE3USSg6flJqCxqDQDw',
    )
    writeFileSync(join(logDir, 'meta.properties'), 'version=1\ncluster.id=c\nnode.id=1\n')
    writeFileSync(join(logDir, '.kafka_cleanshutdown'), '')
    writeFileSync(join(logDir, 'recovery-point-offset-checkpoint'), checkpoint)
    return logDir
  }

  it.each(['delete', 'stray'])('-%s is not part of what was closed', (suffix) => {
    const logDir = logDirWith(`orders-0.${ID}-${suffix}`, '0\n0\n')
    expect(codes(verified([logDir]).findings)).toEqual(['info K13-set-aside'])
  })

  it('-future has the checkpoints of its partition', () => {
    const logDir = logDirWith(`orders-0.${ID}-future`, '0\n1\norders 0 8\n')
    expect(codes(verified([logDir]).findings)).toEqual([])
  })
})
