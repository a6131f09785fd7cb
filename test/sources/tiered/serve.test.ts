import { existsSync, readFileSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it, vi } from 'vitest'
import Serve from '../../../src/commands/serve.ts'
import { ERROR_CODES } from '../../../src/base/error-codes.ts'
import { FETCH_REQUEST } from '../../../src/kafka/protocol/messages/fetch-request.ts'
import { FETCH_RESPONSE } from '../../../src/kafka/protocol/messages/fetch-response.ts'
import { LIST_OFFSETS_REQUEST } from '../../../src/kafka/protocol/messages/list-offsets-request.ts'
import { LIST_OFFSETS_RESPONSE } from '../../../src/kafka/protocol/messages/list-offsets-response.ts'
import { ZERO_UUID } from '../../../src/kafka/protocol/reader.ts'
import { FIXTURES } from '../../support/fixtures.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { startS3Server } from '../../support/remote/s3-server.ts'
import { ISOLATIONS, TieredSet } from '../../support/remote/tiered-fixtures.ts'
import { runBin } from '../../support/run-bin.ts'
import { type CommandRun, runCommand } from '../../support/run-command.ts'
import { RawClient } from '../../support/server/raw-client.ts'

const ARCHIVE = join(FIXTURES, 'tiered/aiven-plain.tar.gz')
const set = new TieredSet('aiven-zstd-encrypted')
const s3 = await startS3Server(set.parent)
const remote = [
  '--remote',
  `s3://${set.name}/bucket`,
  '--s3-endpoint',
  s3.endpoint,
  ...set.keyFlags,
]

async function served(
  argv: readonly string[],
  work: (port: number) => Promise<void>,
): Promise<CommandRun> {
  const ready = join(temporaryDir(), 'ready')
  const running = runCommand(Serve, [
    ...argv,
    '--read-only',
    '--listen',
    '127.0.0.1:0',
    '--ready-file',
    ready,
  ])
  let hasEnded = false
  void running.then(() => (hasEnded = true))
  await vi.waitUntil(() => hasEnded || existsSync(ready), { timeout: 60_000, interval: 5 })
  if (!existsSync(ready)) throw new Error((await running).stderr)
  try {
    await work(Number(readFileSync(ready, 'utf8').trim().split(':').at(-1)))
  } finally {
    process.emit('SIGTERM')
    await running
  }
  return running
}

/** The error, and the base offset of the first batch. */
async function fetchAt(
  port: number,
  topic: string,
  fetchOffset: bigint,
): Promise<readonly [number | undefined, bigint | undefined]> {
  const client = await RawClient.connect(port)
  const partition = {
    ...{
      partition: 0,
      currentLeaderEpoch: -1,
      fetchOffset,
      lastFetchedEpoch: -1,
      logStartOffset: -1n,
    },
    ...{
      partitionMaxBytes: 100_000,
      replicaDirectoryId: ZERO_UUID,
      highWatermark: 0x7fffffffffffffffn,
    },
  }
  const { responses } = await client.call(
    { request: FETCH_REQUEST, response: FETCH_RESPONSE },
    12,
    {
      ...{
        clusterId: null,
        replicaId: -1,
        replicaState: { replicaId: -1, replicaEpoch: -1n },
        rackId: '',
      },
      ...{
        maxWaitMs: 0,
        minBytes: 1,
        maxBytes: 100_000,
        isolationLevel: 1,
        sessionId: 0,
        sessionEpoch: -1,
      },
      ...{
        forgottenTopicsData: [],
        topics: [{ topic, topicId: ZERO_UUID, partitions: [partition] }],
      },
    },
  )
  client.close()
  const { errorCode, records } = responses[0]?.partitions[0] ?? {}
  return [
    errorCode,
    Buffer.isBuffer(records) && records.length > 0 ? records.readBigInt64BE() : undefined,
  ]
}

async function offsetFor(port: number, timestamp: bigint): Promise<bigint | undefined> {
  const client = await RawClient.connect(port)
  const { topics } = await client.call(
    { request: LIST_OFFSETS_REQUEST, response: LIST_OFFSETS_RESPONSE },
    9,
    {
      ...{ replicaId: -1, isolationLevel: 0, timeoutMs: 0 },
      topics: [
        { name: 'orders', partitions: [{ partitionIndex: 0, currentLeaderEpoch: -1, timestamp }] },
      ],
    },
  )
  client.close()
  return topics[0]?.partitions[0]?.offset
}

it('serves other clients while some wait for the bucket', async () => {
  await served([set.path('broker-1'), ...remote], async (port) => {
    await s3.reset([{ match: '', action: 'hold' }])
    const fetching = fetchAt(port, 'orders', 0n)
    await s3.held()
    const searching = offsetFor(port, BigInt(set.truth('orders-0')[300]?.timestamp ?? 0))
    await s3.held()
    expect(await fetchAt(port, 'orders', 440n)).toEqual([0, 440n])
    expect(await fetchAt(port, 'not-tiered', 0n)).toEqual([0, 0n])
    const special = await Promise.all([-1n, -2n, -4n, -5n].map((each) => offsetFor(port, each)))
    expect(special).toEqual([600n, 0n, 440n, 589n])
    await s3.reset()
    expect(await fetching).toEqual([0, 0n])
    expect(await searching).toBe(300n)
  })
})

it('tells a client to try again while the bucket fails, and the operator why', async () => {
  const run = await served([set.path('broker-1'), ...remote], async (port) => {
    await s3.reset([{ match: '', error: [403, 'ExpiredToken'] }])
    expect(await fetchAt(port, 'orders', 0n)).toEqual([ERROR_CODES.KAFKA_STORAGE_ERROR, undefined])
    await s3.reset()
    expect(await fetchAt(port, 'orders', 0n)).toEqual([0, 0n])
  })
  expect(run.stderr).toMatch(/orders-0: cannot read s3:\/\/.*ExpiredToken/)
  expect(run.exitStatus).toBe(0)
})

it('gives a client the records that Kafka gave', async () => {
  await served([set.path('broker-1'), ...remote], async (port) => {
    for (const isolation of ISOLATIONS) {
      const topic = ['--bootstrap-server', `127.0.0.1:${port}`, '--topic', 'payments']
      const { stdout } = await runBin([
        'read',
        ...topic,
        '--isolation',
        isolation,
        '--template',
        '%o ',
      ])
      expect(stdout).toBe(
        set
          .truth('payments-0', isolation)
          .map(({ offset }) => `${offset} `)
          .join(''),
      )
    }
  })
})

it('lists the aborts that a follower has lost when it began from the bucket', async () => {
  const cluster = new TieredSet('aiven-cluster')
  // The follower has no entry at all if it has seen only the marker of a transaction.
  rmSync(cluster.path('broker-2/late-follower-0/00000000000000000363.txnindex'))
  await served([cluster.path('broker-2'), '--remote', cluster.bucket], async (port) => {
    const topic = [
      '--bootstrap-server',
      `127.0.0.1:${port}`,
      '--topic',
      'late-follower',
      '--until-offset',
      '363',
    ]
    const { stdout } = await runBin([
      'read',
      ...topic,
      '--isolation',
      'read_committed',
      '--template',
      '%o ',
    ])
    const truth = cluster
      .truth('late-follower-0', 'read_committed')
      .filter(({ offset }) => offset < 363)
    expect(stdout).toBe(truth.map(({ offset }) => `${offset} `).join(''))
  })
})

it('serves a bucket alone, and a log directory in an archive', async () => {
  for (const argv of [
    [set.bucket, ...set.keyFlags],
    [ARCHIVE, '--remote', ARCHIVE],
  ]) {
    await served(argv, async (port) => expect(await fetchAt(port, 'orders', 0n)).toEqual([0, 0n]))
  }
})
