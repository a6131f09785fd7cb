// Short requests that go through all that a broker keeps, or whose answers are long.
import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { setTimeout as sleep } from 'node:timers/promises'
import {
  DENY,
  PATTERNS,
  RESOURCES,
} from '../../../src/internal-topics/metadata/access-control-list.ts'
import { DESCRIBE_ACLS_REQUEST } from '../../../src/protocol/messages/describe-acls-request.ts'
import { DESCRIBE_TOPIC_PARTITIONS_REQUEST } from '../../../src/protocol/messages/describe-topic-partitions-request.ts'
import { SASL_HANDSHAKE_REQUEST } from '../../../src/protocol/messages/sasl-handshake-request.ts'
import type { MiniController } from '../../../test/support/kafka/mini-controller.ts'
import { answeredOf, type Attack, batch, createTopics, fetchOf, range } from '../attacks.ts'
import { AttackClient, frameOf } from '../client.ts'
import { connectToCoordinators, NEW_PRODUCER } from '../coordinators.ts'
import {
  CREATE_TOPICS,
  FETCH,
  INIT_PRODUCER_ID,
  LIST_OFFSETS,
  LIST_TRANSACTIONS,
  METADATA,
  PRODUCE,
} from '../exchanges.ts'
import { searchOf } from '../node/extremes.ts'
import { longestWait } from '../node/hostages.ts'
import { metadataOf } from '../node/lanes.ts'
import { readSlowly } from '../node/surprises.ts'
import { connectAll, requestOf } from '../node/waiting.ts'
import { ALL_TOPICS, grant } from '../member/metadata.ts'

/** Another broker has them. */
function withTopics(controller: MiniController, count: number, partitions = 1): void {
  controller.addBroker(3, 1)
  controller.createTopic('light', [2])
  for (const i of range(count)) controller.createTopic(`t-${i}`, [3], undefined, partitions)
}

/**
 * Answers to CreateTopics of the topic `long-answer` get so many bytes. Kafka answers with the settings of each new topic, and
 * lists all reassignments for a request of a few bytes.
 */
function withLongAnswers(controller: MiniController, bytes: number): void {
  withTopics(controller, 0)
  controller.createTopic('long-answer', [3])
  controller.editAnswer = (answer) =>
    answer.includes('long-answer') ? Buffer.concat([answer], bytes) : answer
}

const LONG_ANSWER = frameOf(CREATE_TOPICS.request, 5, {
  topics: [
    { name: 'long-answer', numPartitions: 1, replicationFactor: 1, assignments: [], configs: [] },
  ],
  ...{ timeoutMs: 60_000, validateOnly: true },
})

async function slowReaders(port: number, count: number, frame: Buffer): Promise<string> {
  const clients = await connectAll(port, count)
  for (const client of clients) {
    readSlowly(client)
    client.socket.write(frame)
  }
  await sleep(12_000)
  return `${clients.filter(({ socket }) => socket.bytesRead > 0).length} answers begun`
}

async function makeTransactionalIds(port: number, count: number): Promise<void> {
  const client = await connectToCoordinators(port)
  for (let from = 0; from < count; from += 1000) {
    const frames = range(1000).map((i) =>
      frameOf(INIT_PRODUCER_ID.request, 4, { ...NEW_PRODUCER, transactionalId: `t-${from + i}` }),
    )
    client.socket.write(Buffer.concat(frames))
    for (let i = 0; i < frames.length; i++) assert(await client.receive())
  }
}

function listingOf(transactionalIdPattern: string | null): Buffer {
  const filters = { stateFilters: [], producerIdFilters: [], durationFilter: -1n }
  return frameOf(LIST_TRANSACTIONS.request, 2, { ...filters, transactionalIdPattern })
}

function listers(what: string, patternOf: (i: number) => string): Attack {
  return {
    name: `lists: 5000 clients that list 199,000 transactional ids by ${what}`,
    run: async (port) => {
      await makeTransactionalIds(port, 199_000)
      const clients = await connectAll(port, 5000)
      for (const [i, { socket }] of clients.entries()) socket.write(listingOf(patternOf(i)))
      await Promise.race([Promise.all(clients.map((client) => client.receive())), sleep(60_000)])
      return `${clients.filter(({ socket }) => socket.bytesRead > 0).length} answered`
    },
  }
}

function pageOf(names: readonly string[]): Buffer {
  const topics = names.map((name) => ({ name }))
  return frameOf(DESCRIBE_TOPIC_PARTITIONS_REQUEST, 0, {
    topics,
    responsePartitionLimit: 1,
    cursor: null,
  })
}

export const ATTACKS_BY_LISTS: readonly Attack[] = [
  ...[true, false].map((isAll): Attack => ({
    name: `lists: 300 clients that ask for ${isAll ? 'all' : 'one'} of 50,000 topics and are reset, again and again`,
    cluster: (controller) => withTopics(controller, 50_000),
    run: async (port) => {
      const end = Date.now() + 6000
      const frame = isAll ? ALL_TOPICS : frameOf(METADATA.request, 12, metadataOf('light'))
      const keepAsking = async (): Promise<void> => {
        while (Date.now() < end) {
          const client = await AttackClient.connect(port)
          await client.call(METADATA, 12, metadataOf('light'))
          client.socket.write(frame)
          await sleep(1000)
          client.socket.resetAndDestroy()
        }
      }
      await Promise.all(range(300).map(keepAsking))
      return 'asked'
    },
  })),
  listers('slow expressions', (i) => `(?i)[${'B-\u{1e942}'.repeat(10)}]${i}`),
  ...[10_000, 100_000].map((count): Attack => ({
    name: `lists: 1000 clients at work that ask for all of ${count} topics together`,
    cluster: (controller) => {
      withTopics(controller, count)
      grant(controller, { resourceName: 'light' })
    },
    run: async (port) => {
      const clients = await connectAll(port, 1000)
      for (const client of clients) await client.call(METADATA, 12, metadataOf('light'))
      for (const { socket } of clients) socket.write(ALL_TOPICS)
      await sleep(6000)
      return 'asked'
    },
  })),
  {
    name: 'lists: 100 clients that ask for a page of 100,000 topics, and one that names a topic',
    cluster: (controller) => withTopics(controller, 100_000),
    run: async (port) => {
      for (const { socket } of await connectAll(port, 100)) socket.write(pageOf([]))
      return longestWait(() => answeredOf(port, 1, pageOf(['light'])))
    },
  },
  {
    name: 'lists: 300 slow readers of 12 MB that the controllers answer',
    cluster: (controller) => withLongAnswers(controller, 12e6),
    run: (port) => slowReaders(port, 300, LONG_ANSWER),
  },
  {
    name: 'lists: one answer of the controllers with 90 MB',
    cluster: (controller) => withLongAnswers(controller, 90e6),
    run: (port) => answeredOf(port, 1, LONG_ANSWER),
  },
  {
    name: 'lists: an answer of the controllers with 300 MB, and a new topic',
    cluster: (controller) => withLongAnswers(controller, 300e6),
    run: async (port) => {
      const [, outcome] = await Promise.all([
        assert.rejects(answeredOf(port, 1, LONG_ANSWER), /was closed/),
        sleep(4000).then(() => longestWait(() => createTopics(port, ['new']))),
      ])
      return outcome
    },
  },
  ...[1, 50].map((count): Attack => ({
    name: `lists: Metadata of 400,000 partitions for ${count} slow readers`,
    cluster: (controller) => withTopics(controller, 4000, 100),
    run: (port) => slowReaders(port, count, ALL_TOPICS),
  })),
  {
    name: 'lists: 50 slow readers of 100,000 ACLs',
    cluster: (controller) => {
      withTopics(controller, 0)
      grant(controller, { resourceName: 'light' })
      grant(controller, { resourceType: RESOURCES.cluster, resourceName: '*' })
      for (const i of range(100_000)) grant(controller, { resourceName: `${i}`.padStart(70, 't') })
    },
    run: (port) =>
      slowReaders(
        port,
        50,
        frameOf(DESCRIBE_ACLS_REQUEST, 3, {
          ...{ resourceTypeFilter: 1, resourceNameFilter: null, patternTypeFilter: 1 },
          ...{ principalFilter: null, hostFilter: null, operation: 1, permissionType: 1 },
        }),
      ),
  },
  {
    name: 'lists: 100,000 denied prefixes, and three new idempotent producers',
    cluster: (controller) => {
      withTopics(controller, 0)
      grant(controller, { principal: 'User:*', resourceName: 'light' })
      for (const i of range(100_000)) {
        const resourceName = randomBytes(8).toString('hex').padStart(100, 'd')
        grant(controller, { resourceName, patternType: PATTERNS.prefixed, permissionType: DENY })
        if (i < 30) grant(controller, { resourceName })
      }
    },
    run: (port) =>
      answeredOf(
        port,
        3,
        frameOf(INIT_PRODUCER_ID.request, 4, { ...NEW_PRODUCER, transactionalId: null }),
      ),
  },
  {
    name: 'lists: a prefix of 32 KB in the ACLs, and 3000 partitions of a name as long',
    cluster: (controller) => {
      withTopics(controller, 0)
      grant(controller, { resourceName: 'light' })
      grant(controller, { resourceName: 'p'.repeat(32_000), patternType: PATTERNS.prefixed })
    },
    run: async (port) => {
      const [client, name] = [await AttackClient.connect(port), 'n'.repeat(32_000)]
      assert(await client.call(PRODUCE, 9, requestOf(name, range(3000), batch(0))))
      assert(await client.call(FETCH, 12, fetchOf(name, range(3000))))
      assert(await client.call(LIST_OFFSETS, 7, searchOf(name, -1n, 3000)))
      return 'all answered'
    },
  },
  {
    name: 'lists: 9000 strangers whose bare tokens look like Produce',
    sasl: true,
    run: async (port) => {
      const clients = await connectAll(port, 9000)
      for (const client of clients) {
        client.socket.write(frameOf(SASL_HANDSHAKE_REQUEST, 0, { mechanism: 'PLAIN' }))
        await client.receive()
      }
      const token = Buffer.alloc(2000)
      token.writeInt32BE(token.length - 4)
      for (const { socket } of clients) socket.write(token)
      for (const client of clients) assert.equal(await client.receive(), undefined)
      return 'all refused'
    },
  },
]
