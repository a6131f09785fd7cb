import * as fc from 'fast-check'
import { expect, it } from 'vitest'
import { APIS } from '../../../src/kafka/protocol/api-keys.ts'
import {
  FRAME_SIZE_BYTES,
  readRequestStart,
  readResponse,
  readResponseInSteps,
  type ResponseFrame,
  responseHeaderVersion,
  writeRequest,
  writeRequestInSteps,
  writeResponse,
  writeResponseInSteps,
} from '../../../src/kafka/protocol/frame.ts'
import { MalformedMessageError } from '../../../src/kafka/protocol/malformed-message-error.ts'
import { ALTER_CONFIGS_REQUEST } from '../../../src/kafka/protocol/messages/alter-configs-request.ts'
import { ALTER_CONFIGS_RESPONSE } from '../../../src/kafka/protocol/messages/alter-configs-response.ts'
import { API_VERSIONS_RESPONSE } from '../../../src/kafka/protocol/messages/api-versions-response.ts'
import { DESCRIBE_GROUPS_RESPONSE } from '../../../src/kafka/protocol/messages/describe-groups-response.ts'
import { FETCH_RESPONSE } from '../../../src/kafka/protocol/messages/fetch-response.ts'
import { METADATA_REQUEST } from '../../../src/kafka/protocol/messages/metadata-request.ts'
import { OFFSET_FETCH_RESPONSE } from '../../../src/kafka/protocol/messages/offset-fetch-response.ts'
import { METADATA_RESPONSE } from '../../../src/kafka/protocol/messages/metadata-response.ts'
import {
  PRODUCE_REQUEST,
  readProduceRequest,
} from '../../../src/kafka/protocol/messages/produce-request.ts'
import { ProtocolWriter, sizeOf } from '../../../src/kafka/protocol/writer.ts'

it('reads a produce request; its records are a view of the frame', () => {
  const records = Buffer.from('batches as they came')
  const request = writeRequest(
    PRODUCE_REQUEST,
    { apiVersion: 9, correlationId: 7, clientId: 'a client' },
    {
      transactionalId: null,
      acks: -1,
      timeoutMs: 30_000,
      topicData: [
        {
          name: 'orders',
          topicId: 'AAAAAAAAAAAAAAAAAAAAAA',
          partitionData: [{ index: 3, records }],
        },
      ],
    },
  )
  expect(request.readInt32BE(0)).toBe(request.length - FRAME_SIZE_BYTES)

  const frame = request.subarray(FRAME_SIZE_BYTES)
  const { api, header, reader } = readRequestStart(frame)
  expect(api).toBe(APIS.Produce)
  expect(header).toEqual({
    requestApiKey: 0,
    requestApiVersion: 9,
    correlationId: 7,
    clientId: 'a client',
  })
  const { topicData } = readProduceRequest(reader, header.requestApiVersion)
  const read = topicData[0]?.partitionData[0]?.records
  expect(read).toEqual(records)
  expect(read?.buffer).toBe(frame.buffer)
  expect(reader.remaining).toBe(0)
})

it.each([4, 11, 12, 18])(
  'leaves slices of records out of a fetch response, version %i',
  (version) => {
    const first = { sizeInBytes: 5, of: 'segment' }
    const partition = { errorCode: 0, highWatermark: 12n }
    const frameOf = (one: typeof first | Buffer, two: typeof first | Buffer) =>
      writeResponse(
        FETCH_RESPONSE,
        { apiVersion: version, correlationId: 1 },
        {
          responses: [
            {
              ...(version < 13 ? { topic: 'orders' } : { topicId: 'AAAAAAAAAAAAAAAAAAAAAQ' }),
              partitions: [
                { ...partition, partitionIndex: 0, records: one },
                { ...partition, partitionIndex: 1, records: Buffer.from('copied') },
                { ...partition, partitionIndex: 2, records: two },
              ],
            },
          ],
        },
      )
    const second = { sizeInBytes: 7, of: 'another' }
    const { chunks, totalBytes } = frameOf(first, second)
    expect(chunks.filter((chunk) => !Buffer.isBuffer(chunk))).toEqual([first, second])

    const sent = Buffer.concat(
      chunks.map((chunk) =>
        Buffer.isBuffer(chunk) ? chunk : Buffer.alloc(chunk.sizeInBytes, 'r'),
      ),
    )
    expect(sent).toHaveLength(totalBytes)
    expect(sent.readInt32BE(0)).toBe(totalBytes - FRAME_SIZE_BYTES)
    const whole = frameOf(Buffer.from('rrrrr'), Buffer.from('rrrrrrr'))
    expect(whole.chunks).toEqual([sent])

    const { correlationId, value } = readResponse(
      FETCH_RESPONSE,
      sent.subarray(FRAME_SIZE_BYTES),
      version,
    )
    expect(correlationId).toBe(1)
    expect(value.responses[0]?.partitions.map(({ records }) => records)).toEqual(
      ['rrrrr', 'copied', 'rrrrrrr'].map((text) => Buffer.from(text)),
    )
  },
)

it('does not copy large data of a response', () => {
  const [small, large] = [Buffer.alloc(1000, 1), Buffer.alloc(100_000, 2)]
  const version = 5
  const member = { memberId: 'm', clientId: 'c', clientHost: '/h' }
  const group = { errorCode: 0, groupId: 'g', groupState: 'Stable', protocolType: 'consumer' }
  const { chunks, totalBytes } = writeResponse(
    DESCRIBE_GROUPS_RESPONSE,
    { apiVersion: version, correlationId: 1 },
    {
      groups: [
        {
          ...{ ...group, protocolData: 'range' },
          members: [{ ...member, memberMetadata: large, memberAssignment: small }],
        },
      ],
    },
  )
  expect(chunks[1]).toBe(large)
  const sent = Buffer.concat(chunks.filter((chunk) => Buffer.isBuffer(chunk)))
  expect([sent.length, sent.readInt32BE(0)]).toEqual([totalBytes, totalBytes - FRAME_SIZE_BYTES])
  const { value } = readResponse(DESCRIBE_GROUPS_RESPONSE, sent.subarray(FRAME_SIZE_BYTES), version)
  const [described] = value.groups[0]?.members ?? []
  expect(described?.memberMetadata.equals(large)).toBe(true)
  expect(described?.memberAssignment.equals(small)).toBe(true)
})

it('writes a long response in steps, and the same bytes', () => {
  const partitionOf = (partitionIndex: number) => ({
    ...{ errorCode: 0, partitionIndex, leaderId: 1, leaderEpoch: 0 },
    ...{ replicaNodes: [1, 2, 3], isrNodes: [1, 2], offlineReplicas: [3] },
  })
  const topicOf = (name: string, partitions: number) => ({
    ...{ errorCode: 0, name, topicId: 'AAAAAAAAAAAAAAAAAAAAAQ', isInternal: false },
    partitions: Array.from({ length: partitions }, (_, i) => partitionOf(i)),
  })
  const value = {
    ...{ throttleTimeMs: 0, brokers: [], clusterId: 'c', controllerId: 1 },
    topics: [topicOf('long', 5000), topicOf('short', 1), topicOf('again', 3000)],
  }
  const version = 13
  const steps = writeResponseInSteps(
    METADATA_RESPONSE,
    { apiVersion: version, correlationId: 1 },
    value,
  ) as Generator<void, ResponseFrame, void>
  let count = 0
  let step = steps.next()
  for (; step.done !== true; step = steps.next()) count++
  const sent = Buffer.concat(step.value.chunks as readonly Buffer[])

  const body = new ProtocolWriter()
  METADATA_RESPONSE.write(body, value, version)
  expect(sent.subarray(9).equals(body.view())).toBe(true)
  expect([sent.length, sent.readInt32BE(0) + 4]).toEqual([step.value.totalBytes, 9 + body.length])
  // 64 KiB each: the rest of an array, then the rest of the array around it.
  expect(count).toBeGreaterThan(4)
  expect(Math.max(...step.value.chunks.map(sizeOf))).toBeLessThan(67_000)
})

it('a response has the same bytes, however few of them are kept at a time', async () => {
  const partition = fc.constantFrom(0, 10, 30_000).map((length) => ({
    ...{ partitionIndex: length, committedOffset: 1n, committedLeaderEpoch: 0, errorCode: 0 },
    metadata: 'm'.repeat(length),
  }))
  const topic = fc.record({ name: fc.string(), partitions: fc.array(partition) })
  const keptBytes = fc.integer({ min: 0, max: 300_000 })
  const request = { apiVersion: 7, correlationId: 1 }
  await fc.assert(
    fc.property(fc.array(topic), keptBytes, (topics, keptBytes) => {
      const value = { throttleTimeMs: 0, errorCode: 0, topics, groups: [] }
      const whole = writeResponse(OFFSET_FETCH_RESPONSE, request, value)
      const { chunks, tail } = writeResponse(OFFSET_FETCH_RESPONSE, request, value, { keptBytes })
      const kept = Buffer.concat(chunks as Buffer[])
      const later = Buffer.concat([...(tail?.pieces ?? [])].flat() as Buffer[])
      expect(Buffer.concat([kept, later])).toEqual(Buffer.concat(whole.chunks as Buffer[]))
      expect(later.length).toBe(tail?.sizeInBytes ?? 0)
      expect(kept.length).toBeLessThan(keptBytes + 100_000)
    }),
    { numRuns: 50 },
  )
})

it('answers ApiVersions with header 0 in every version, and what it does not know in version 0', () => {
  expect(responseHeaderVersion(APIS.ApiVersions, 4)).toBe(0)
  const { chunks } = writeResponse(
    API_VERSIONS_RESPONSE,
    { apiVersion: 0, correlationId: 9 },
    { errorCode: 35, apiKeys: [{ apiKey: 18, minVersion: 0, maxVersion: 4 }] },
  )
  expect(chunks).toEqual([
    Buffer.from('00000010' + '00000009' + '0023' + '00000001' + '0012' + '0000' + '0004', 'hex'),
  ])
})

it('refuses what is not a request', () => {
  expect(() => readRequestStart(Buffer.from('0003', 'hex'))).toThrow(MalformedMessageError)
  expect(() => readRequestStart(Buffer.from('7fff0000000000000000', 'hex'))).toThrow(
    'there is no API with key 32767',
  )
  expect(() => readRequestStart(Buffer.from('00030001000000', 'hex'))).toThrow(
    'RequestHeader 1: need 1 more bytes',
  )
})

it('refuses a count that the frame cannot hold, and more elements than allowed', () => {
  const frame = Buffer.from('00030001' + '00000001' + 'ffff' + '7fffffff', 'hex')
  const { header, reader } = readRequestStart(frame)
  expect(() => METADATA_REQUEST.read(reader, header.requestApiVersion)).toThrow(
    'MetadataRequest 1: an array has 2147483647 elements, but 0 bytes are left',
  )

  const topics = Array.from({ length: 100 }, (_, i) => ({
    topicId: 'AAAAAAAAAAAAAAAAAAAAAA',
    name: `${i}`,
  }))
  const many = writeRequest(
    METADATA_REQUEST,
    { apiVersion: 12, correlationId: 1, clientId: null },
    {
      topics,
      allowAutoTopicCreation: true,
      includeClusterAuthorizedOperations: false,
      includeTopicAuthorizedOperations: false,
    },
  ).subarray(FRAME_SIZE_BYTES)
  const allowed = readRequestStart(many)
  allowed.reader.limitElements(100)
  expect(METADATA_REQUEST.read(allowed.reader, 12).topics).toHaveLength(100)
  const bounded = readRequestStart(many)
  bounded.reader.limitElements(99)
  expect(() => METADATA_REQUEST.read(bounded.reader, 12)).toThrow('too many elements')
})

it.each([0, 2])(
  'writes a long request and reads its response in steps, version %i',
  (apiVersion) => {
    const afterPauses = <T>(steps: Generator<void, T, void>): T => {
      for (let pauses = 0; ; pauses++) {
        const step = steps.next()
        if (step.done !== true) continue
        expect(pauses).toBeGreaterThan(2)
        return step.value
      }
    }
    const header = { apiVersion, correlationId: 1, clientId: 'c' }
    const named = Array.from({ length: 5000 }, (_, i) => ({
      resourceType: 2,
      resourceName: `${'é'.repeat(50)}${i}`,
    }))
    const request = {
      resources: named.map((each) => ({ ...each, configs: [] })),
      validateOnly: true,
    }
    const written = afterPauses(writeRequestInSteps(ALTER_CONFIGS_REQUEST, header, request))
    expect(written.equals(writeRequest(ALTER_CONFIGS_REQUEST, header, request))).toBe(true)
    const responses = named.map((each) => ({ ...each, errorCode: 0, errorMessage: null }))
    const response = { throttleTimeMs: 0, responses }
    const { chunks } = writeResponse(ALTER_CONFIGS_RESPONSE, header, response)
    const frame = Buffer.concat(chunks as Buffer[]).subarray(FRAME_SIZE_BYTES)
    expect(afterPauses(readResponseInSteps(ALTER_CONFIGS_RESPONSE, frame, apiVersion))).toEqual(
      response,
    )
  },
)
