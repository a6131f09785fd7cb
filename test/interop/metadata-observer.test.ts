import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { Cluster } from '../../src/kafka/client/cluster.ts'
import { MetadataObserver } from '../../src/kafka/client/metadata-observer.ts'
import type { Address } from '../../src/kafka/client/node-connection.ts'
import { walkMetadataFile } from '../../src/kafka/internal-topics/metadata/walk-metadata-file.ts'
import { METADATA_DIR_NAME } from '../../src/kafka/internal-topics/metadata/metadata-log.ts'
import { MetadataReplay } from '../../src/kafka/internal-topics/metadata/replay.ts'
import type { MetadataState } from '../../src/kafka/internal-topics/metadata/metadata-state.ts'
import { CREATE_ACLS_REQUEST } from '../../src/kafka/protocol/messages/create-acls-request.ts'
import { CREATE_ACLS_RESPONSE } from '../../src/kafka/protocol/messages/create-acls-response.ts'
import { diskFileSystem } from '../../src/storage/index.ts'
import { KafkaCluster } from '../support/kafka/cluster.ts'
import { metadataLines, orderedMetadata } from '../support/metadata-lines.ts'
import { temporaryDir } from '../support/dirs/temporary.ts'

/** What an observer learns from real controllers is what they write into their own snapshots. */
let cluster: KafkaCluster
let observer: MetadataObserver

beforeAll(async () => {
  cluster = await KafkaCluster.start(temporaryDir(), {
    controllers: 3,
    brokers: 1,
    settings: [
      'authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer',
      'super.users=User:ANONYMOUS',
      'metadata.log.max.snapshot.interval.ms=1000',
    ],
  })
  observer = await MetadataObserver.open({ controllers: addresses() })
}, 300_000)

afterAll(async () => {
  await observer.close()
  await cluster.kill()
})

function addresses(): Address[] {
  return cluster.controllers.map(({ address }) => {
    const [host = '', port] = address.split(':')
    return { host, port: Number(port) }
  })
}

const hasTopic = (name: string): boolean =>
  [...observer.log.state.topics.values()].some((topic) => topic.name === name)

async function advanceUntil(isReached: () => boolean): Promise<void> {
  const end = Date.now() + 60_000
  while (!isReached()) {
    expect(Date.now()).toBeLessThan(end)
    await observer.advance()
  }
}

/** What the leader's newest snapshot after an offset holds, once it has written one. */
async function snapshotAfter(offset: bigint): Promise<MetadataState> {
  const leader = cluster.controllers.find(({ id }) => id === observer.leaderId)
  const dir = join(leader?.node.root ?? '', METADATA_DIR_NAME)
  const newest = (): string | undefined =>
    readdirSync(dir)
      .filter((name) => name.endsWith('.checkpoint') && BigInt(name.slice(0, 20)) > offset)
      .sort()
      .at(-1)
  await expect.poll(newest, { timeout: 30_000 }).toBeDefined()
  const replay = new MetadataReplay()
  walkMetadataFile(diskFileSystem, join(dir, newest() ?? ''), 0n, (batch) => replay.add(batch))
  return replay.state
}

const contents = (state: MetadataState): unknown[] => orderedMetadata(metadataLines(state))

/** Nothing changes meanwhile, so a later snapshot has what the observer knows. */
async function expectSameAsSnapshot(): Promise<void> {
  const theirs = await snapshotAfter(observer.log.committed.offset)
  expect(contents(observer.log.state)).toEqual(contents(theirs))
}

async function allowReading(topic: string): Promise<void> {
  const client = await Cluster.connect({ bootstrap: cluster.bootstrap })
  const exchange = { request: CREATE_ACLS_REQUEST, response: CREATE_ACLS_RESPONSE, lastVersion: 3 }
  const acl = {
    resourceType: 2,
    resourceName: topic,
    resourcePatternType: 3,
    principal: 'User:alice',
    host: '*',
    operation: 3,
    permissionType: 3,
  }
  const { results } = await client.sendToAny(exchange, { creations: [acl] })
  expect(results).toMatchObject([{ errorCode: 0 }])
  await client.close()
}

test('topics, settings and rights arrive as they are made', async () => {
  expect(observer.clusterId).toBe(cluster.clusterId)
  await cluster.createTopic('orders', [[1], [1]], { 'min.insync.replicas': '1' })
  await allowReading('orders')
  await advanceUntil(() => observer.log.state.accessControl.size === 1)
  expect(hasTopic('orders')).toBe(true)
  expect(observer.log.state.brokers.get(1)?.fenced).toBe(false)
  await expectSameAsSnapshot()
})

test('a new observer begins with a snapshot', async () => {
  await snapshotAfter(0n)
  const late = await MetadataObserver.open({ controllers: addresses().slice(2) })
  await advanceUntil(() => observer.log.committed.offset >= late.log.committed.offset)
  expect(contents(late.log.state)).toEqual(contents(observer.log.state))
  await late.close()
})

test('it continues with the next leader of the controllers', async () => {
  const [first, epoch] = [observer.leaderId, observer.leaderEpoch]
  const killed = cluster.controllers.find(({ id }) => id === first)?.node
  await killed?.kill()
  await advanceUntil(() => observer.leaderEpoch > epoch && observer.leaderId >= 0)
  expect(observer.leaderId).not.toBe(first)
  await cluster.createTopic('payments', [[1]])
  await advanceUntil(() => hasTopic('payments'))
  const incarnation = (): string | undefined =>
    observer.log.state.controllers.get(first)?.incarnationId
  const before = incarnation()
  await killed?.start()
  await advanceUntil(() => incarnation() !== before)
  await expectSameAsSnapshot()
})

test('a broker is not a controller', async () => {
  const [host = '', port] = cluster.bootstrap.split(':')
  const opening = MetadataObserver.open({ controllers: [{ host, port: Number(port) }] })
  await expect(opening).rejects.toThrow(`${cluster.bootstrap} is not a controller`)
})
