// Work that piles up at a broker of a large cluster: lists that wait for each other, and groups that follow the metadata.
import assert from 'node:assert/strict'
import { readdirSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import type { MiniController } from '../../../test/support/kafka/mini-controller.ts'
import { answeredOf, type Attack, createTopics, range } from '../attacks.ts'
import { AttackClient, frameOf } from '../client.ts'
import { ALL_TRANSACTIONS, connectToCoordinators, NEW_PRODUCER, sendMany } from '../coordinators.ts'
import {
  DESCRIBE_CLIENT_QUOTAS,
  INIT_PRODUCER_ID,
  LIST_TRANSACTIONS,
  METADATA,
} from '../exchanges.ts'
import { heartbeat } from '../groups.ts'
import { longestWait } from '../node/hostages.ts'
import { metadataOf } from '../node/lanes.ts'
import { readSlowly } from '../node/surprises.ts'
import { connectAll } from '../node/waiting.ts'
import { go, onGo } from '../wide.ts'
import { ALL_TOPICS, foreignTopics, grant } from './metadata.ts'

const nameOf = (i: number): string => `company.department.service-${i}.events`
const withTopics = foreignTopics(nameOf)

/** From `go` on, for 20 s. */
function keepChanging(
  controller: MiniController,
  everyMs: number,
  change: (i: number) => void,
): void {
  onGo(controller, () => {
    for (const i of range(20_000 / everyMs)) setTimeout(change, i * everyMs, i).unref()
  })
}

/** A partition that nobody here uses gets another leader each second. */
function withElections(controller: MiniController): void {
  const topicId = controller.createTopic('elsewhere', [3, 4])
  keepChanging(controller, 1000, (i) => controller.moveLeader(topicId, 4 - (i % 2)))
}

/** Begins a group. @returns sends the next heartbeat, and tells whether the member has partitions */
async function joined(
  port: number,
  first: Parameters<typeof heartbeat>[1],
): Promise<() => Promise<boolean>> {
  const client = await AttackClient.connect(port)
  const same = {
    subscribedTopicNames: null,
    subscribedTopicRegex: null,
    topicPartitions: null,
    rebalanceTimeoutMs: -1,
  }
  let [memberEpoch, hasPartitions] = [0, false]
  const beat = async (): Promise<boolean> => {
    const answer = await heartbeat(client, { ...first, ...(memberEpoch > 0 && same), memberEpoch })
    assert.equal(answer?.errorCode, 0)
    memberEpoch = answer.memberEpoch
    return (hasPartitions ||= (answer.assignment?.topicPartitions.length ?? 0) > 0)
  }
  await beat()
  return beat
}

async function msOfList(port: number): Promise<number> {
  const since = Date.now()
  await Promise.race([answeredOf(port, 1, ALL_TOPICS), sleep(20_000)])
  return Date.now() - since
}

async function withTransactionalIds(port: number, count: number): Promise<void> {
  await sendMany(await connectToCoordinators(port), count, (i) =>
    frameOf(INIT_PRODUCER_ID.request, 4, { ...NEW_PRODUCER, transactionalId: `id-${i}` }),
  )
}

export const ATTACKS_BY_BACKLOGS: readonly Attack[] = [
  ...(['close', 'reset'] as const).map((how): Attack => ({
    name: `backlogs: 100 clients that ask for all of 30,000 topics, ${how} after 2 s, and ask again`,
    cluster: (controller) => withTopics(controller, 30_000, 3),
    run: async (port, root) => {
      const end = Date.now() + 14_000
      const keepAsking = async (): Promise<void> => {
        while (Date.now() < end) {
          const { socket } = await AttackClient.connect(port)
          socket.removeAllListeners('data').write(ALL_TOPICS)
          await sleep(2000)
          if (how === 'close') socket.destroy()
          else socket.resetAndDestroy()
        }
      }
      await Promise.all(range(100).map(keepAsking))
      await sleep(500)
      const { length } = readdirSync(`/proc/${root.split('/')[2]}/fd`)
      const ms = await msOfList(port)
      const outcome = `when all had left: ${length} descriptors, and a list waited ${ms} ms`
      assert(ms < 2000, outcome)
      return outcome
    },
  })),
  {
    name: 'backlogs: five clients that read all of 250,000 partitions at 2 MB/s, and a quick one',
    cluster: (controller) => withTopics(controller, 2500, 100),
    run: async (port) => {
      const alone = await msOfList(port)
      const readers = await connectAll(port, 5)
      for (const reader of readers) {
        readSlowly(reader)
        reader.socket.write(ALL_TOPICS)
      }
      await sleep(3500)
      const ms = await msOfList(port)
      await sleep(6000)
      const { length } = readers.filter(({ isClosed }) => isClosed)
      const outcome = `answered after ${ms} ms, alone after ${alone} ms; ${length} closed`
      assert(ms < alone + 1000 && length === 0, outcome)
      return outcome
    },
  },
  {
    name: 'backlogs: 400 ListTransactions of 50,000 ids with 700 KB of filters, behind 400 without',
    run: async (port) => {
      await withTransactionalIds(port, 50_000)
      const stateFilters = ['Empty', ...range(90).map((i) => `€${i}`.padEnd(7900, 'x'))]
      const frame = frameOf(LIST_TRANSACTIONS.request, 2, { ...ALL_TRANSACTIONS, stateFilters })
      const short = frameOf(LIST_TRANSACTIONS.request, 2, ALL_TRANSACTIONS)
      const clients = await connectAll(port, 800)
      for (const [i, { socket }] of clients.entries())
        socket.removeAllListeners('data').write(i < 400 ? short : frame)
      await sleep(8000)
      const begun = clients.filter(({ socket }) => socket.bytesRead > 0).length
      return `${begun} answers begun, ${clients.filter(({ isClosed }) => isClosed).length} closed`
    },
  },
  {
    name: 'backlogs: 50 ListTransactions of 5000 ids with a plain expression',
    run: async (port) => {
      await withTransactionalIds(port, 5000)
      const request = { ...ALL_TRANSACTIONS, transactionalIdPattern: 'id-1.*' }
      const clients = await connectAll(port, 50)
      const answers = await Promise.all(
        clients.map((client) => client.call(LIST_TRANSACTIONS, 2, request)),
      )
      const refused = answers.filter((answer) => answer?.errorCode !== 0)
      assert(refused.length === 0, `${refused.length} refused with error ${refused[0]?.errorCode}`)
      return 'all answered'
    },
  },
  ...[5000, 100_000].map((topics): Attack => ({
    name: `backlogs: 300 groups with a plain expression each, among ${topics} topics`,
    cluster: (controller) => withTopics(controller, topics),
    run: async (port) => {
      const consume = async (i: number): Promise<boolean> => {
        await sleep((i * 5000) / 300)
        const beat = await joined(port, {
          groupId: `g${i}`,
          subscribedTopicNames: [],
          subscribedTopicRegex: `.*service-${i}\\..*`,
        })
        for (let beats = 0; beats < 4; beats++) if (await sleep(5000).then(beat)) return true
        return false
      }
      const { length } = (await Promise.all(range(300).map(consume))).filter(Boolean)
      const outcome = `${length} have partitions after 20 s`
      assert(length === 300, outcome)
      return outcome
    },
  })),
  ...[false, true].map((elects): Attack => ({
    name: `backlogs: 80 groups of 3000 topics ${elects ? 'with' : 'without'} elections elsewhere, and a group of one`,
    cluster: (controller) => {
      withTopics(controller, 3000)
      withElections(controller)
    },
    run: async (port) => {
      const subscribedTopicNames = range(3000).map(nameOf)
      const beats: (() => Promise<boolean>)[] = []
      for (const i of range(80))
        beats.push(await joined(port, { groupId: `g${i}`, subscribedTopicNames }))
      const small = await joined(port, { subscribedTopicNames: ['light'] })
      const round = (): Promise<unknown> => Promise.all(beats.map((beat) => beat()))
      // So many short answers bring a connection to the lane of short requests.
      for (let i = 0; i < 12; i++) await round()
      if (elects) await createTopics(port, ['go'])
      const [outcome] = await Promise.all([longestWait(small), sleep(2000).then(round)])
      return outcome
    },
  })),
  {
    name: 'backlogs: an election each second among 200,000 topics, and a group with an expression',
    cluster: (controller) => {
      withTopics(controller, 200_000)
      withElections(controller)
    },
    run: async (port) => {
      const beat = await joined(port, { subscribedTopicNames: [], subscribedTopicRegex: 'light' })
      await createTopics(port, ['go'])
      for (let i = 0; i < 18; i++) await sleep(1000).then(beat)
      return 'done'
    },
  },
  {
    name: 'backlogs: a cluster of 400,000 partitions that clears all eligible leaders',
    cluster: (controller) => {
      withTopics(controller, 4000, 100)
      onGo(controller, () => controller.write({ type: 'ClearElrRecord', value: { topicName: '' } }))
    },
    run: go,
  },
  {
    name: 'backlogs: 50 clients that each ask for one of 200,000 quotas',
    cluster: (controller) => {
      withTopics(controller, 0)
      for (const i of range(200_000)) {
        const entity = [{ entityType: 'user', entityName: `user-${i}` }]
        controller.write({
          type: 'ClientQuotaRecord',
          value: { entity, key: 'producer_byte_rate', value: 1e9, remove: false },
        })
      }
    },
    run: (port) => {
      const components = [{ entityType: 'user', matchType: 0, match: 'user-1' }]
      const frame = frameOf(DESCRIBE_CLIENT_QUOTAS.request, 1, { components, strict: true })
      return longestWait(() => answeredOf(port, 50, frame))
    },
  },
  {
    name: 'backlogs: 500 new producers of a user with 30,000 ACLs, while other users get theirs',
    cluster: (controller) => {
      withTopics(controller, 0)
      for (const name of ['light', ...range(30_000).map(nameOf)])
        grant(controller, { resourceName: name })
      keepChanging(controller, 20, (i) =>
        grant(controller, { principal: `User:${i}`, resourceName: 'other' }),
      )
    },
    run: async (port) => {
      await createTopics(port, ['go'])
      const [clients, since] = [await connectAll(port, 500), Date.now()]
      const request = { ...NEW_PRODUCER, transactionalId: null }
      const answers = await Promise.all(
        clients.map((client) => client.call(INIT_PRODUCER_ID, 4, request)),
      )
      const { length } = answers.filter((answer) => answer?.errorCode === 0)
      const outcome = `${length} have ids after ${Date.now() - since} ms`
      assert(length === 500, outcome)
      return outcome
    },
  },
  ...[0, 100, 500].map((brokers): Attack => ({
    name: `backlogs: 1000 clients at work that ask for one topic, with ${brokers} more brokers`,
    cluster: (controller) => {
      withTopics(controller, 0)
      for (const i of range(brokers))
        controller.addBroker(200 + i, 9092, `broker-${i}.kafka.example.com`)
    },
    run: async (port) => {
      const clients = await connectAll(port, 1000)
      for (const client of clients) await client.call(METADATA, 12, metadataOf('light'))
      const frame = frameOf(METADATA.request, 12, metadataOf('light'))
      for (const { socket } of clients) socket.write(frame)
      for (const client of clients) assert(await client.receive())
      return 'all answered'
    },
  })),
]
