import { appendFileSync, cpSync, existsSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest'
import { ERROR_CODES } from '../../../src/base/error-codes.ts'
import { BatchBuilder } from '../../../src/records/batch-builder.ts'
import { startBroker } from '../../../src/server/index.ts'
import { TransactionMarkers } from '../../../src/server/transactions/markers.ts'
import { ManualClock } from '../../support/manual-clock.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { callJson, errorsOf, type JsonObject } from '../../support/protocol/json-requests.ts'
import { RawClient } from '../../support/server/raw-client.ts'
import { connected, served } from '../../support/server/served.ts'
import { ServedDir } from '../../support/server/served-log-dir.ts'

/** More than a start opens before it listens. */
const COUNT = 150
const INDEXES = Array.from({ length: COUNT }, (_, i) => i)
const GROUP = 'readers'
const brokerConfig = { 'offsets.topic.num.partitions': '1' }

/** A log directory as a broker closed it, with a record in each partition and a group that has read one of them. */
let closed: string
beforeAll(async () => {
  closed = mkdtempSync(join(tmpdir(), 'kafkats-closed-'))
  const topics = { many: { partitions: COUNT } }
  await using broker = await startBroker({ dir: closed, topics, brokerConfig })
  for (const { log } of broker.logs.logs.values()) {
    const builder = new BatchBuilder({})
    builder.append(1n, { key: null, value: Buffer.from('value') })
    log.appendAsLeader(builder.build() ?? Buffer.alloc(0))
  }
  const client = await RawClient.connect(broker.address.port)
  await callJson(client, 'FindCoordinator', 4, { keyType: 0, coordinatorKeys: [GROUP] })
  const partitions = [{ partitionIndex: 7, committedOffset: 1, committedMetadata: '' }]
  const commit = { groupId: GROUP, topics: [{ name: 'many', partitions }] }
  await vi.waitFor(async () => {
    const errors = errorsOf(await callJson(client, 'OffsetCommit', 8, commit))
    expect([...errors.values()]).toEqual([0])
  })
  client.close()
}, 60_000)
afterAll(() => rmSync(closed, { recursive: true }))

function closedLogDir(): string {
  const logDir = join(temporaryDir(), 'root')
  cpSync(closed, logDir, { recursive: true })
  return logDir
}

/** The log ends of all partitions, as clients see them. */
function askForEnds(client: RawClient): Promise<JsonObject> {
  const partitions = INDEXES.map((partitionIndex) => {
    return { partitionIndex, currentLeaderEpoch: -1, timestamp: -1 }
  })
  return callJson(client, 'ListOffsets', 5, {
    replicaId: -1,
    isolationLevel: 0,
    topics: [{ name: 'many', partitions }],
  })
}

describe('a start over many partitions that were closed cleanly', () => {
  it('listens before they are open, and clients get the same answers', async () => {
    const broker = await served({ dir: closedLogDir(), brokerConfig })
    expect(broker.recovered).toBe(false)
    expect(broker.logs.logs.size).toBe(COUNT + 1)
    expect(broker.logs.opened.size).toBe(0)
    const client = await connected(broker)
    const other = await connected(broker)
    const [ends, sizes] = await Promise.all([
      askForEnds(client),
      callJson(other, 'DescribeLogDirs', 4, { topics: null }),
    ])
    expect(new Set(errorsOf(ends).values())).toEqual(new Set([0]))
    expect(JSON.stringify(ends).match(/"offset":1,/g)).toHaveLength(COUNT)
    expect(JSON.stringify(sizes).match(/"partitionSize":[1-9]/g)).toHaveLength(COUNT + 1)
    expect(broker.logs.opened.size).toBe(COUNT + 1)
  })

  it('does not open the logs of a transaction in one step to end it', async () => {
    await using broker = await startBroker({ dir: closedLogDir(), brokerConfig })
    const { replicas, groups, logs } = broker.services
    const markers = new TransactionMarkers({ replicas, groups, clock: new ManualClock() })
    const partitions = INDEXES.slice(0, 100).map((partition) => ({ topic: 'many', partition }))
    const { waitingCount } = logs
    expect(waitingCount).toBeGreaterThan(COUNT - 100)
    const marker = { producerId: 7n, producerEpoch: 0, coordinatorEpoch: 0 }
    const written = markers.writeAll(partitions, { ...marker, outcome: 'ABORT' })
    expect(logs.waitingCount).toBe(waitingCount)
    expect(await written).toEqual(partitions.map(() => 'NONE'))
  })

  it('tells clients of all partitions before they are open', async () => {
    const broker = await served({ dir: closedLogDir(), brokerConfig })
    const client = await connected(broker)
    const before = broker.logs.opened.size
    const answer = await callJson(client, 'Metadata', 9, { topics: [{ name: 'many' }] })
    expect(JSON.stringify(answer).match(/"leaderId":1,/g)).toHaveLength(COUNT)
    expect(before).toBeLessThan(COUNT)
    expect(broker.logs.opened.size).toBeLessThan(COUNT)
  })

  it('never shows a group without its offsets', async () => {
    const broker = await served({ dir: closedLogDir(), brokerConfig })
    const client = await connected(broker)
    for (;;) {
      const topics = [{ name: 'many', partitionIndexes: [7] }]
      const answer = await callJson(client, 'OffsetFetch', 7, { groupId: GROUP, topics })
      if (answer['errorCode'] === ERROR_CODES.COORDINATOR_LOAD_IN_PROGRESS) continue
      expect(JSON.stringify(answer)).toContain('"committedOffset":1')
      return
    }
  })

  it('reports a damaged partition when it finds it, and serves the others', async () => {
    const dir = closedLogDir()
    writeFileSync(join(dir, 'many-7', 'leader-epoch-checkpoint'), 'damaged')
    const offline: string[] = []
    const onOffline = (partition: string): unknown => offline.push(partition)
    const broker = await served({ dir, brokerConfig, onOffline })
    const errors = errorsOf(await askForEnds(await connected(broker)))
    expect(errors.get('many-7')).toBe(ERROR_CODES.KAFKA_STORAGE_ERROR)
    expect([...errors.values()].filter((code) => code === 0)).toHaveLength(COUNT - 1)
    expect(offline).toEqual(['many-7'])
    expect([...broker.logs.offline.keys()]).toEqual(['many-7'])
  })

  it('can be followed by a stop at once, which leaves the same', async () => {
    const dir = closedLogDir()
    await (await startBroker({ dir, brokerConfig })).close()
    expect(existsSync(join(dir, '.kafka_cleanshutdown'))).toBe(true)
    const broker = await served({ dir, brokerConfig })
    expect(broker.recovered).toBe(false)
    const ends = await askForEnds(await connected(broker))
    expect(JSON.stringify(ends).match(/"offset":1,/g)).toHaveLength(COUNT)
  })

  it('can be killed at any time', async () => {
    const dir = closedLogDir()
    const child = await ServedDir.start(dir)
    await child.kill()
    const broker = await served({ dir, brokerConfig })
    expect(broker.recovered).toBe(true)
    expect(broker.losses).toEqual([])
    const ends = await askForEnds(await connected(broker))
    expect(JSON.stringify(ends).match(/"offset":1,/g)).toHaveLength(COUNT)
  })

  it('opens a partition that has something to repair at once', async () => {
    const dir = closedLogDir()
    rmSync(join(dir, 'many-7', '00000000000000000000.index'))
    const broker = await served({ dir, brokerConfig })
    expect([...broker.logs.opened.keys()]).toEqual(['many-7'])
    expect(existsSync(join(dir, 'many-7', '00000000000000000000.index'))).toBe(true)
  })
})

describe('a start over many partitions that were not closed', () => {
  const MARKER = '.kafka_cleanshutdown'
  const LOG = '00000000000000000000.log'

  /** As a kill leaves it, with what is in no checkpoint yet. */
  function killedLogDir(): string {
    const dir = closedLogDir()
    rmSync(join(dir, MARKER))
    rmSync(join(dir, 'recovery-point-offset-checkpoint'))
    return dir
  }

  it('recovers at once only the partitions that lose something', async () => {
    const dir = killedLogDir()
    appendFileSync(join(dir, 'many-7', LOG), 'the beginning of a batch')
    const broker = await served({ dir, brokerConfig })
    expect(broker.recovered).toBe(true)
    expect([...broker.logs.opened.keys()]).toEqual(['many-7'])
    expect(broker.losses).toHaveLength(1)
    expect(broker.losses[0]).toMatch(/^many-7 lost no intact record.*; a backup is in /)
    const ends = await askForEnds(await connected(broker))
    expect(JSON.stringify(ends).match(/"offset":1,/g)).toHaveLength(COUNT)
    await broker.close()
    expect(existsSync(join(dir, MARKER))).toBe(true)
  })

  it('recovers a partition at once that would hold up clients', async () => {
    const dir = killedLogDir()
    const batches = Array.from({ length: 3000 }, (_, i) => {
      const builder = new BatchBuilder({ baseOffset: BigInt(i + 1) })
      builder.append(1n, { key: null, value: null })
      return builder.build() ?? expect.fail('no batch')
    })
    appendFileSync(join(dir, 'many-7', LOG), Buffer.concat(batches))
    const broker = await served({ dir, brokerConfig })
    expect([[...broker.logs.opened.keys()], broker.losses]).toEqual([['many-7'], []])
  })

  it('is not taken for closed if the stop comes before all are recovered', async () => {
    const dir = killedLogDir()
    const broker = await startBroker({ dir, brokerConfig })
    expect(broker.logs.opened.size).toBe(0)
    await broker.close()
    expect(existsSync(join(dir, MARKER))).toBe(false)
  })
})
