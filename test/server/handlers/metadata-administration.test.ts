import { readFileSync } from 'node:fs'
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest'
import { Broker } from '../../../src/server/broker.ts'
import { DESCRIBE_QUORUM_REQUEST } from '../../../src/kafka/protocol/messages/describe-quorum-request.ts'
import { DESCRIBE_QUORUM_RESPONSE } from '../../../src/kafka/protocol/messages/describe-quorum-response.ts'
import { readMetadataImage } from '../../../src/kafka/internal-topics/metadata/read-metadata-image.ts'
import { ADMIN_ANSWERS, ADMIN_STEPS } from '../../support/server/admin-requests.ts'
import { RawClient } from '../../support/server/raw-client.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { connected, served } from '../../support/server/served.ts'
import { InvalidArgumentError } from '../../../src/base/errors.ts'
import { ALTER_CLIENT_QUOTAS_REQUEST } from '../../../src/kafka/protocol/messages/alter-client-quotas-request.ts'
import { ALTER_CLIENT_QUOTAS_RESPONSE } from '../../../src/kafka/protocol/messages/alter-client-quotas-response.ts'

const answers = JSON.parse(readFileSync(ADMIN_ANSWERS, 'utf8')) as Record<string, unknown>
const logDir = temporaryDir()
let broker: Broker
let client: RawClient

beforeAll(async () => {
  broker = await Broker.start({ dir: logDir, port: 0, releaseVersion: '4.1' })
  client = await RawClient.connect(broker.address.port)
})

afterAll(async () => {
  client.close()
  await broker.close()
})

describe('answers as a Kafka 4.1.0 did', () => {
  it.each(ADMIN_STEPS.map((step) => [step.label, step] as const))('%s', async (label, { ask }) => {
    expect(await ask(client, broker.logs.root)).toEqual(answers[label])
  })

  it('and a mount reads it all from the metadata log', () => {
    const { image } = broker.services.metadata
    const found = readMetadataImage(logDir)
    expect(found?.clientQuotas).toEqual(image.clientQuotas)
    expect(found?.clientQuotas.size).toBeGreaterThan(2)
    expect(found?.scramCredentials).toEqual(image.scramCredentials)
    expect(found?.scramCredentials.size).toBeGreaterThan(0)
    expect(found?.features).toEqual(image.features)
  })
})

it('a mount does not lead the metadata log', async () => {
  const mount = await Broker.start({ dir: logDir, port: 0, readOnly: true })
  const reader = await RawClient.connect(mount.address.port)
  const messages = { request: DESCRIBE_QUORUM_REQUEST, response: DESCRIBE_QUORUM_RESPONSE }
  const { topics } = await reader.call(messages, 2, {
    topics: [{ topicName: '__cluster_metadata', partitions: [{ partitionIndex: 0 }] }],
  })
  expect(topics[0]?.partitions[0]).toMatchObject({ errorCode: 6, currentVoters: [] })
  reader.close()
  await mount.close()
})

it('the quotas of many clients are written in several batches, each with its outcome', async () => {
  const own = await served()
  const { metadata } = own.services
  vi.spyOn(metadata, 'change').mockImplementationOnce(function* () {
    yield
    throw new InvalidArgumentError('the first batch fails')
  })
  const entries = Array.from({ length: 1100 }, (_, i) => ({
    entity: [{ entityType: 'client-id', entityName: `client-${i}` }],
    ops: [{ key: 'producer_byte_rate', value: 1000, remove: false }],
  }))
  const messages = { request: ALTER_CLIENT_QUOTAS_REQUEST, response: ALTER_CLIENT_QUOTAS_RESPONSE }
  const admin = await connected(own)
  const answer = await admin.call(messages, 1, { entries, validateOnly: false })
  const accepted = answer.entries
    .filter(({ errorCode }) => errorCode === 0)
    .map(({ entity }) => entity[0]?.entityName)
  const stored = Array.from(metadata.image.clientQuotas.values(), ({ entity }) =>
    entity.get('client-id'),
  )
  expect(accepted).toHaveLength(600)
  expect(accepted.sort()).toEqual(stored.sort())
})
