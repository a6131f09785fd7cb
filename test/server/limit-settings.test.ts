import { describe, expect, it } from 'vitest'
import { ERROR_CODES } from '../../src/base/error-codes.ts'
import { writeRequest } from '../../src/kafka/protocol/frame.ts'
import { METADATA_REQUEST } from '../../src/kafka/protocol/messages/metadata-request.ts'
import { METADATA_RESPONSE } from '../../src/kafka/protocol/messages/metadata-response.ts'
import { PRODUCE_REQUEST } from '../../src/kafka/protocol/messages/produce-request.ts'
import { PRODUCE_RESPONSE } from '../../src/kafka/protocol/messages/produce-response.ts'
import { ZERO_UUID } from '../../src/kafka/protocol/reader.ts'
import { BatchBuilder } from '../../src/records/batch-builder.ts'
import { connected, served } from '../support/server/served.ts'

it.each([
  [undefined, 25_000],
  ['30000', 30_000],
  ['10', 10],
])('with kafkats.max.request.partitions=%s a request may name %i topics', async (value, most) => {
  const brokerConfig = value === undefined ? {} : { 'kafkats.max.request.partitions': value }
  const failures: string[] = []
  const onFailure = (error: unknown): void => void failures.push(String(error))
  const client = await connected(await served({ brokerConfig, onFailure }))
  const isAnswered = async (count: number): Promise<boolean> => {
    const header = { apiVersion: 9, correlationId: 1, clientId: null }
    client.socket.write(
      writeRequest(METADATA_REQUEST, header, {
        topics: Array.from({ length: count }, () => ({ name: 'none', topicId: ZERO_UUID })),
        allowAutoTopicCreation: false,
        includeClusterAuthorizedOperations: false,
        includeTopicAuthorizedOperations: false,
      }),
    )
    return (await client.receive()) !== undefined
  }
  expect([await isAnswered(most), await isAnswered(most + 1)]).toEqual([true, false])
  expect(failures).toEqual([expect.stringContaining(`kafkats.max.request.partitions is ${most}`)])
})

it('a limit below 1 is refused', async () => {
  await expect(served({ brokerConfig: { 'kafkats.max.groups': '0' } })).rejects.toThrow(
    'Invalid value 0 for configuration kafkats.max.groups: Value must be at least 1',
  )
})

it('the batches of a request have 10,000 errors of records together, and then one each', async () => {
  const topics = { keyed: { partitions: 3, config: { 'cleanup.policy': 'compact' } } }
  const client = await connected(await served({ topics }))
  const builder = new BatchBuilder()
  for (let i = 0; i < 6000; i++) builder.append(BigInt(Date.now()), { key: null, value: null })
  const records = builder.build() ?? null
  const partitionData = [0, 1, 2].map((index) => ({ index, records }))
  const { responses = [] } = await client.call(
    { request: PRODUCE_REQUEST, response: PRODUCE_RESPONSE },
    9,
    {
      ...{ transactionalId: null, acks: 1, timeoutMs: 30_000 },
      topicData: [{ name: 'keyed', topicId: ZERO_UUID, partitionData }],
    },
  )
  const counts = responses[0]?.partitionResponses?.map(({ recordErrors }) => recordErrors?.length)
  expect(counts).toEqual([6000, 4000, 1])
})

describe('a batch that its topic allows', () => {
  const MIB = 2 ** 20
  const config = { 'max.message.bytes': '100000000', 'compression.type': 'uncompressed' }

  async function outcome(
    brokerConfig: Record<string, string>,
    valueBytes: number,
    compressionType?: 'zstd',
  ): Promise<unknown> {
    const client = await connected(await served({ brokerConfig, topics: { large: { config } } }))
    const builder = new BatchBuilder({ compressionType })
    builder.append(BigInt(Date.now()), { key: null, value: Buffer.alloc(valueBytes) })
    const partitionData = [{ index: 0, records: builder.build() ?? null }]
    const { responses = [] } = await client.call(
      { request: PRODUCE_REQUEST, response: PRODUCE_RESPONSE },
      9,
      {
        ...{ transactionalId: null, acks: 1, timeoutMs: 30_000 },
        topicData: [{ name: 'large', topicId: ZERO_UUID, partitionData }],
      },
    )
    const { errorCode, errorMessage } = responses[0]?.partitionResponses?.[0] ?? {}
    return errorCode === ERROR_CODES.MESSAGE_TOO_LARGE ? errorMessage : errorCode
  }

  it('is refused above 20 MiB, with the name of the setting', async () => {
    expect(await outcome({}, 20 * MIB)).toBe(
      'This broker takes batches of up to 20971520 bytes. Start it with a higher kafkats.max.batch.bytes.',
    )
  })

  it.each(['kafkats.max.batch.bytes', 'message.max.bytes'])(
    'is taken by a broker that was started with a higher %s',
    async (name) => {
      expect(await outcome({ [name]: String(21 * MIB) }, 20 * MIB)).toBe(0)
    },
  )

  it.each([
    [1000, undefined],
    [1000, 'zstd'],
    [2 * MIB, 'zstd'],
  ] as const)('counts as it is stored: %i bytes, codec %s', async (bytes, codec) => {
    const within = (limit: number): Promise<unknown> =>
      outcome({ 'kafkats.max.batch.bytes': String(limit) }, bytes, codec)
    expect(await within(bytes + 100)).toBe(0)
    expect(await within(bytes)).toContain(`up to ${bytes} bytes`)
  })
})

it.each([
  ['kafkats.max.group', 'did you mean kafkats.max.groups?'],
  ['log.retention.hour', 'did you mean log.retention.hours?'],
  ['nope', 'docs/serve-settings.md lists the configs'],
])('the unknown setting %s is refused: %s', async (name, hint) => {
  await expect(served({ brokerConfig: { [name]: '1' } })).rejects.toMatchObject({ hint })
})

it('a crowd whose Metadata stops its lane is answered when its topics are created', async () => {
  const broker = await served()
  const clients = await Promise.all(Array.from({ length: 300 }, () => connected(broker)))
  const answers = clients.map((client, i) => {
    // Together they have more elements than an api keeps.
    const names = [...Array<string>(900).fill('!'), `new-${i % 30}`]
    return client.call({ request: METADATA_REQUEST, response: METADATA_RESPONSE }, 4, {
      topics: names.map((name) => ({ name, topicId: ZERO_UUID })),
      allowAutoTopicCreation: true,
      includeClusterAuthorizedOperations: false,
      includeTopicAuthorizedOperations: false,
    })
  })
  const counts = (await Promise.all(answers)).map(({ topics }) => topics.length)
  expect(new Set(counts)).toEqual(new Set([2]))
})
