/** `verify --bootstrap-server --deep`, on brokers whose files the tests change under them. */
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, it, onTestFinished, vi } from 'vitest'
import { ERROR_CODES } from '../../../src/base/error-codes.ts'
import Verify from '../../../src/commands/verify.ts'
import { Cluster } from '../../../src/kafka/client/cluster.ts'
import { FETCH, LIST_OFFSETS, METADATA } from '../../../src/kafka/client/exchanges.ts'
import type { FetchRequest } from '../../../src/kafka/protocol/messages/fetch-request.ts'
import type {
  FetchResponse,
  PartitionData,
} from '../../../src/kafka/protocol/messages/fetch-response.ts'
import type { ListOffsetsRequest } from '../../../src/kafka/protocol/messages/list-offsets-request.ts'
import type { ListOffsetsResponse } from '../../../src/kafka/protocol/messages/list-offsets-response.ts'
import type { MetadataResponse } from '../../../src/kafka/protocol/messages/metadata-response.ts'
import type { ClusterVerdict } from '../../../src/operations/verify/cluster/run.ts'
import { batchAt, batchesIn } from '../../../src/records/batches.ts'
import { RECORD_BATCH_OVERHEAD } from '../../../src/records/layout.ts'
import { startCluster, type TestCluster } from '../../../src/server/index.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { runCommand } from '../../support/run-command.ts'

const dir = temporaryDir()
let cluster: TestCluster

/** Each topic has five batches of two records, and broker 1 leads it. */
const TOPICS = {
  three: { replicationFactor: 3 },
  compacted: { replicationFactor: 3, config: { 'cleanup.policy': 'compact' } },
  two: { replicationFactor: 2 },
  one: { replicationFactor: 1 },
}

beforeAll(async () => {
  cluster = await startCluster({ dir, topics: TOPICS })
  for (const topic of ['three', 'compacted']) await cluster.moveLeader(topic, 0, 1)
  for (const topic of Object.keys(TOPICS)) {
    for (const at of [0, 2, 4, 6, 8])
      await cluster.seed(
        topic,
        [at, at + 1].map((n) => ({ key: `k${n}`, value: `v${n}` })),
      )
  }
  await cluster.settled()
}, 60_000)
afterAll(() => cluster.close())

const argvOf = (topic: string): string[] => [
  '-b',
  cluster.bootstrapServers.join(),
  '--deep',
  '--topic',
  topic,
]

async function verify(topic: string) {
  const { stdout, exitStatus } = await runCommand(Verify, [...argvOf(topic), '--json'])
  const { findings, deep } = JSON.parse(stdout) as ClusterVerdict
  const own = findings.filter(({ code }) => code !== 'C10-leader-not-preferred')
  const lines = own.map(({ code, message }) => `${code} ${message}`)
  return { findings: own, lines, deep, exitStatus }
}

/** Changes one of the five batches in a broker's file, until the end of the test. */
function change(topic: string, broker: number, index: number, edit: (batch: Buffer) => void): void {
  const file = join(dir, `broker${broker}`, `${topic}-0`, '00000000000000000000.log')
  const [before, bytes] = [readFileSync(file), readFileSync(file)]
  edit(bytes.subarray((index * bytes.length) / 5, ((index + 1) * bytes.length) / 5))
  writeFileSync(file, bytes, { flag: 'r+' })
  onTestFinished(() => writeFileSync(file, before, { flag: 'r+' }))
}

const flip = (at: number, bits: number) => (batch: Buffer) =>
  void batch.writeUInt8(batch.readUInt8(at) ^ bits, at)

/** Lets `edit` change the responses to one kind of request, for what the test broker cannot give. */
function respond<Q, A>(
  { request }: { readonly request: { readonly apiKey: number } },
  edit: (response: A, asked: { broker: number; request: Q; lastVersion: number }) => void,
): void {
  // oxlint-disable-next-line typescript/unbound-method
  const { send } = Cluster.prototype
  const spy = vi.spyOn(Cluster.prototype, 'send')
  spy.mockImplementation(async function (this: Cluster, broker, exchange, value) {
    const response = await send.call(this, broker, exchange, value)
    if (exchange.request.apiKey === request.apiKey)
      edit(response as A, { broker, request: value as Q, lastVersion: exchange.lastVersion })
    return response
  })
  onTestFinished(() => spy.mockRestore())
}

/** Replaces fields of one broker's answers to a Fetch. */
function fetched(
  id: number,
  fields: (data: PartitionData, lastVersion: number) => Partial<PartitionData>,
): void {
  respond<FetchRequest, FetchResponse>(FETCH, ({ responses }, { broker, lastVersion }) => {
    for (const data of responses.flatMap(({ partitions }) => partitions))
      if (broker === id) Object.assign(data, fields(data, lastVersion))
  })
}

function withRightChecksum(bytes: Buffer): Buffer {
  bytes.writeUInt32BE(batchAt(bytes).computeCrc(), 17)
  return bytes
}

const batchesOf = ({ records }: PartitionData) => [...batchesIn(records as Buffer)]
const withoutOffset4 = (data: PartitionData) => ({
  records: Buffer.concat(
    batchesOf(data).flatMap((batch) => (batch.baseOffset === 4n ? [] : batch.buffer)),
  ),
})

it('reads all replicas of a sound partition, and says so in two lines', async () => {
  const size = cluster.broker(1).logs.logs.get('three-0')?.log.sizeInBytes ?? 0
  expect(await verify('three')).toMatchObject({
    lines: [],
    deep: { replicas: 3, bytes: 3 * size, tieredPartitions: 0 },
    exitStatus: 0,
  })
  const { stdout } = await runCommand(Verify, argvOf('three'))
  expect(stdout).toMatch(/^3 brokers, .*, 3 replicas, [\d.]+ \w+ in .*\nHealthy.*\n$/)
})

const FLIPS = {
  payload: flip(70, 1),
  checksum: flip(18, 1),
  'base offset, far up': flip(2, 1),
  'base offset, one up': flip(7, 1),
  'base offset, down': flip(7, 4),
  'length, up': flip(9, 1),
  'length, down': flip(11, 64),
  'leader epoch': flip(14, 1),
  magic: flip(16, 1),
}

for (const topic of ['three', 'compacted']) {
  it.each(Object.entries(FLIPS))(
    `finds a flipped bit on a follower of ${topic}: %s`,
    async (_, edit) => {
      change(topic, 2, 2, edit)
      const { findings, lines, exitStatus } = await verify(topic)
      expect(findings).toMatchObject([
        { code: 'C12-replica-damaged', file: `${topic}-0`, brokers: [2], offset: 4 },
      ])
      expect(lines[0]).toMatch(
        /offsets 4 to \d are damaged on broker 2 .*; brokers [13] and [13] have sound replicas/,
      )
      expect(exitStatus).toBe(3)
    },
  )
}

it('blames the leader of two replicas if its epoch does not fit, and keeps the follower', async () => {
  const { leader, replicas } = cluster.partition('two')
  change('two', leader, 2, FLIPS['leader epoch'])
  const { findings } = await verify('two')
  expect(findings).toMatchObject([{ brokers: [leader], offset: 4 }])
  const plans = findings[0]?.hint?.match(/(?<="replicas":)\[.*?\]/g)
  expect(plans).toEqual(
    [replicas.filter((id) => id !== leader), replicas].map((ids) => JSON.stringify(ids)),
  )
})

it('continues after damage in the only replica, and does not advise to remove it', async () => {
  const leader = cluster.leaderOf('one')
  change('one', leader, 1, FLIPS.payload)
  fetched(leader, (data) => {
    const last = batchesOf(data).at(-1)
    if (last?.baseOffset === 8n) flip(70, 1)(last.buffer)
    return {}
  })
  const { findings, lines } = await verify('one')
  expect(lines).toEqual([
    expect.stringMatching(/offsets 2 to 3 are damaged .*no replica is known to be sound/),
    expect.stringMatching(/offsets 8 to 9 are damaged/),
  ])
  expect(findings[1]?.hint).toMatch(/^remove no replica/)
})

it.each(['three', 'compacted'])(
  'finds other records with a right checksum in %s',
  async (topic) => {
    change(topic, 1, 3, (bytes) => {
      bytes.write('x', bytes.lastIndexOf('v7'))
      withRightChecksum(bytes)
    })
    const { findings, exitStatus } = await verify(topic)
    expect(findings).toMatchObject([{ code: 'C13-replica-diverged', brokers: [1], offset: 6 }])
    expect(findings[0]?.hint).toContain('from broker 1, which deletes the records that differ')
    expect(exitStatus).toBe(3)
  },
)

it('takes a missing batch for damage only if the topic is not compacted', async () => {
  fetched(3, withoutOffset4)
  expect((await verify('compacted')).lines).toEqual([])
  expect((await verify('three')).lines).toEqual([
    expect.stringContaining('offsets 4 to 5 are missing on broker 3'),
  ])
})

it('notes offsets that no replica has', async () => {
  fetched(cluster.leaderOf('one'), withoutOffset4)
  expect(await verify('one')).toMatchObject({
    lines: [expect.stringContaining('N2-offset-gap offsets 4 to 5 are in no replica')],
    exitStatus: 0,
  })
})

it('does not blame the batches that a broker skips together with a damaged one', async () => {
  fetched(3, (data) => {
    const batches = batchesOf(data)
    const isSkipped = (batches[0]?.baseOffset ?? 0n) <= 2n
    return isSkipped
      ? {
          records: Buffer.concat(
            batches.flatMap((batch) => (batch.baseOffset % 8n === 0n ? batch.buffer : [])),
          ),
        }
      : {}
  })
  expect((await verify('three')).lines).toEqual([
    expect.stringContaining('offsets 2 to 3 are missing on broker 3'),
  ])
})

it('accepts batches from which compaction has removed records', async () => {
  const withFirstRecord = ({ buffer }: { buffer: Buffer }): Buffer => {
    const bytes = Buffer.from(buffer.subarray(0, (RECORD_BATCH_OVERHEAD + buffer.length) / 2))
    bytes.writeInt32BE(bytes.length - 12, 8)
    bytes.writeInt32BE(1, RECORD_BATCH_OVERHEAD - 4)
    return withRightChecksum(bytes)
  }
  fetched(3, (data) => ({ records: Buffer.concat(batchesOf(data).map(withFirstRecord)) }))
  expect(await verify('compacted')).toMatchObject({ lines: [], exitStatus: 0 })
})

it('reads the leader itself although it prefers another replica', async () => {
  change('three', 1, 2, FLIPS.payload)
  fetched(1, (_, lastVersion) =>
    lastVersion > 10 ? { preferredReadReplica: 2, records: null } : {},
  )
  expect((await verify('three')).lines).toEqual([
    expect.stringMatching(/offsets 4 to 5 are damaged on broker 1 \(crc/),
  ])
})

/** Makes the brokers answer a special timestamp of ListOffsets with these offsets. */
function listed(timestamp: bigint, offsets: Readonly<Record<number, bigint>>): void {
  respond<ListOffsetsRequest, ListOffsetsResponse>(
    LIST_OFFSETS,
    ({ topics }, { broker, request }) => {
      const offset = offsets[broker]
      if (offset !== undefined && request.topics[0]?.partitions[0]?.timestamp === timestamp)
        Object.assign(topics[0]?.partitions[0] ?? {}, { offset })
    },
  )
}

it('checks each replica from its own log start', async () => {
  change('three', 1, 0, FLIPS.payload)
  change('three', 3, 1, FLIPS.payload)
  listed(-2n, { 1: 5n, 2: 4n })
  expect((await verify('three')).findings).toMatchObject([{ brokers: [3], offset: 2 }])
})

it('leaves out the tiered part, and says so', async () => {
  change('three', 2, 0, FLIPS.payload)
  listed(-4n, { 1: 4n, 2: 4n, 3: 6n })
  const { stdout, exitStatus } = await runCommand(Verify, argvOf('three'))
  expect(stdout.replace(/\s+/g, ' ')).toContain('the tiered part of 1 partition was not read')
  expect(exitStatus).toBe(0)
})

it('ends at the high watermark of its start', async () => {
  change('three', 2, 4, FLIPS.payload)
  listed(-1n, { 1: 8n })
  expect((await verify('three')).lines).toEqual([])
})

/** Changes the partition in the Metadata responses that follow the first Fetch. */
function placedLater(fields: object): void {
  // oxlint-disable-next-line typescript/unbound-method
  const { sendToAny } = Cluster.prototype
  const spy = vi.spyOn(Cluster.prototype, 'sendToAny')
  spy.mockImplementation(async function (this: Cluster, exchange, value) {
    const response = await sendToAny.call(this, exchange, value)
    // oxlint-disable-next-line typescript/unbound-method
    const { calls } = vi.mocked(Cluster.prototype.send).mock
    const hasFetched = calls.some(([, { request }]) => request === FETCH.request)
    if (hasFetched && exchange.request.apiKey === METADATA.request.apiKey)
      Object.assign((response as MetadataResponse).topics[0]?.partitions[0] ?? {}, fields)
    return response
  })
  onTestFinished(() => spy.mockRestore())
}

it('only notes a replica that lags', async () => {
  fetched(3, (data) => ({
    highWatermark: 4n,
    records: Buffer.concat(
      batchesOf(data).flatMap((batch) => (batch.baseOffset < 4n ? batch.buffer : [])),
    ),
  }))
  placedLater({ isrNodes: [1, 2] })
  expect(await verify('three')).toMatchObject({
    findings: [{ code: 'C14-replica-behind', brokers: [3] }],
    exitStatus: 0,
  })
})

it('drops a replica that a reassignment has removed', async () => {
  fetched(3, () => ({ errorCode: ERROR_CODES.NOT_LEADER_OR_FOLLOWER }))
  placedLater({ replicaNodes: [1, 2] })
  expect(await verify('three')).toMatchObject({ lines: [], deep: { replicas: 2 }, exitStatus: 0 })
})

it('names a replica that cannot be read once, and still checks the others', async () => {
  fetched(3, () => ({ errorCode: ERROR_CODES.TOPIC_AUTHORIZATION_FAILED }))
  expect(await verify('three')).toMatchObject({
    lines: [expect.stringMatching(/^C11-not-checked .*the replicas of three-0 on broker 3 /)],
    deep: { replicas: 2 },
    exitStatus: 1,
  })
})
