// Values that are allowed one by one, and are then read, compared or kept thousands of times.
import assert from 'node:assert/strict'
import { readdirSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { ERROR_CODES } from '../../../src/error-codes.ts'
import { groupConfigsAt } from '../../../src/server/config/group-config-table.ts'
import { TOPIC_CONFIGS } from '../../../src/server/config/topic-config-table.ts'
import { type Attack, createTopics, fetchOf, fill, range } from '../attacks.ts'
import { AttackClient, frameOf } from '../client.ts'
import { connectToCoordinators, offsetsOf } from '../coordinators.ts'
import {
  DESCRIBE_CONFIGS,
  FETCH,
  INCREMENTAL_ALTER_CONFIGS,
  JOIN_GROUP,
  LEAVE_GROUP,
  LIST_GROUPS,
  OFFSET_COMMIT,
  SYNC_GROUP,
} from '../exchanges.ts'
import { heartbeat, staticJoin } from '../groups.ts'
import { connectAll } from '../node/waiting.ts'
import { alterEach } from '../settings.ts'

const [TOPIC, GROUP] = [2, 32]
const ODD_NAMES = [
  '...',
  '.lock',
  '-',
  '-0',
  '__proto__',
  '__cluster_metadata-0',
  'x-stray',
  'x.tmp',
  `x-0.${'0'.repeat(32)}-delete`,
  'kafkats-cut-20260101T000000Z',
  'x'.repeat(249),
]

async function untilLoaded(client: AttackClient): Promise<string> {
  for (; ; await sleep(20)) {
    const answer = await client.call(LIST_GROUPS, 5, { statesFilter: [], typesFilter: [] })
    if (answer?.errorCode !== ERROR_CODES.COORDINATOR_LOAD_IN_PROGRESS)
      return `${answer?.groups.length} groups`
  }
}

/** The defaults of 30 settings with a blank behind them that JSON writes as six characters. */
function paddedSettings(length: number): Record<string, string> {
  const numbers = [...TOPIC_CONFIGS].filter(([, { fallback }]) => fallback).slice(0, 30)
  return Object.fromEntries(
    numbers.map(([name, { fallback }]) => [name, `${fallback}`.padEnd(length, '\v')]),
  )
}

async function setGroups(
  client: AttackClient,
  names: readonly string[],
  length: number,
): Promise<void> {
  const all = [...groupConfigsAt(Infinity)].map(
    ([name, { fallback }]) => [name, `${fallback}`.padEnd(length)] as const,
  )
  for (let from = 0; from < names.length; from += 400)
    await alterEach(client, GROUP, names.slice(from, from + 400), Object.fromEntries(all))
}

async function commitToEach(port: number): Promise<void> {
  const names = range(1000).map((i) => `${i}`.padEnd(249, 'x'))
  await createTopics(port, names)
  const client = await connectToCoordinators(port)
  const topics = names.flatMap((name) => offsetsOf([0]).map((topic) => ({ ...topic, name })))
  for (const groupId of range(1000).map(String)) {
    const who = { groupId, generationIdOrMemberEpoch: -1, memberId: '', groupInstanceId: null }
    const answer = await client.call(OFFSET_COMMIT, 8, { ...who, retentionTimeMs: -1n, topics })
    assert.equal(answer?.topics[0]?.partitions[0]?.errorCode, 0)
  }
}

export const ATTACKS_IN_CORNERS: readonly Attack[] = [
  ...[5, 32_000].map((length): Attack => ({
    name: `corners: 9000 members whose session timeout has ${length} characters, after a kill`,
    beforeKill: async (port) => {
      const client = await connectToCoordinators(port)
      await alterEach(client, GROUP, ['g'], {
        'consumer.session.timeout.ms': '60000'.padStart(length),
      })
      for (const memberId of range(9000).map(String))
        assert.equal((await heartbeat(client, { memberId }))?.errorCode, 0)
      // So the group is still being read when the measuring begins.
      await createTopics(port, ['wide'])
      const who = {
        groupId: '5',
        generationIdOrMemberEpoch: -1,
        memberId: '',
        groupInstanceId: null,
      }
      const topics = offsetsOf(range(10_000).fill(0))
      for (let i = 0; i < 300; i++)
        await client.call(OFFSET_COMMIT, 8, { ...who, retentionTimeMs: -1n, topics })
    },
    run: async (port) => untilLoaded(await AttackClient.connect(port)),
  })),
  ...[10, 15_990].map((length): Attack => ({
    name: `corners: members of one group with the same expression of ${length} characters, of whom 20 leave`,
    run: async (port) => {
      const client = await connectToCoordinators(port)
      // For ten seconds after its search no other begins, so joins need no new targets.
      await heartbeat(client, { subscribedTopicRegex: 'a' })
      const end = Date.now() + 10_000
      await sleep(500)
      const subscribedTopicRegex = `[${'€'.padEnd(length - 2, 'x')}]`
      let count = 0
      for (; count < 8000 && Date.now() < end; count++)
        assert.equal(
          (await heartbeat(client, { memberId: `${count}`, subscribedTopicRegex }))?.errorCode,
          0,
        )
      for (const memberId of range(20).map(String))
        await heartbeat(client, { memberId, memberEpoch: -1 })
      return `${count} have joined`
    },
  })),
  {
    name: 'corners: a static member whose return fits no batch, 300 times, and a new member of 1 MB',
    run: async (port) => {
      const client = await connectToCoordinators(port)
      const joinWith = async (groupId: string, bytes: number) => {
        const protocols = [{ name: 'range', metadata: Buffer.alloc(bytes) }]
        return (
          (await client.call(JOIN_GROUP, 9, { ...staticJoin(0), groupId, protocols })) ??
          assert.fail()
        )
      }
      const { memberId, generationId = 0 } = await joinWith('g', 1e6)
      const assignments = [{ memberId, assignment: Buffer.alloc(40_000) }]
      await client.call(SYNC_GROUP, 5, {
        ...staticJoin(0),
        memberId,
        generationId,
        protocolName: 'range',
        assignments,
      })
      for (let i = 0; i < 300; i++) await joinWith('g', 1_020_000)
      const { errorCode } = await joinWith('other', 1e6)
      assert.equal(errorCode, 0, `the new member gets error code ${errorCode}`)
      return 'it has joined'
    },
  },
  ...[0, 32_000].map((length): Attack => ({
    name: `corners: 500 partitions of offsets with settings padded to ${length} characters, after a kill`,
    beforeKill: async (port) => {
      await createTopics(port, ['__consumer_offsets'], 500)
      await alterEach(
        await AttackClient.connect(port),
        TOPIC,
        ['__consumer_offsets'],
        paddedSettings(length),
      )
    },
    run: async (port) => untilLoaded(await AttackClient.connect(port)),
  })),
  {
    name: 'corners: a new topic of 300 partitions with 1 MB of settings',
    run: async (port) => {
      const start = Date.now()
      await createTopics(port, ['t'], 300, paddedSettings(32_000))
      await fill(port, 't', 300, 1)
      return `made in ${Date.now() - start} ms`
    },
  },
  {
    name: 'corners: as many groups with long ids and all settings as are allowed',
    run: async (port, root) => {
      const names = range(30_000).map((i) => `${i}`.padEnd(1024, '€'))
      await assert.rejects(
        setGroups(await AttackClient.connect(port), names, 64),
        /settings of groups/,
      )
      const dir = join(root, '__cluster_metadata-0')
      const bytes = readdirSync(dir).reduce(
        (sum, name) => sum + (statSync(join(dir, name), { throwIfNoEntry: false })?.size ?? 0),
        0,
      )
      return `${Math.round(bytes / 1e6)} MB of metadata`
    },
  },
  {
    name: 'corners: eight clients that describe 24,000 groups with settings of their own',
    // A single node refuses so many.
    cluster: (controller) => {
      for (const i of range(24_000)) {
        const records = [...groupConfigsAt(Infinity)].map(([name, { fallback }]) => {
          const value = `${fallback}`.replace(/^\d+$/, `${i + 1}`)
          return {
            type: 'ConfigRecord' as const,
            value: { resourceType: GROUP, resourceName: `g${i}`, name, value },
          }
        })
        controller.write(...records)
      }
    },
    run: async (port) => {
      const names = range(24_000).map((i) => `g${i}`)
      const resources = names.map((resourceName) => ({
        resourceType: GROUP,
        resourceName,
        configurationKeys: null,
      }))
      return askAll(
        port,
        8,
        frameOf(DESCRIBE_CONFIGS.request, 4, {
          resources,
          includeSynonyms: true,
          includeDocumentation: false,
        }),
      )
    },
  },
  {
    name: 'corners: classic groups that their only member leaves, 199,000 or for 60 s',
    run: async (port) => {
      await connectToCoordinators(port)
      const end = Date.now() + 60_000
      let count = 0
      const visit = async (client: AttackClient): Promise<void> => {
        while (count < 199_000 && Date.now() < end) {
          const groupId = `g${count++}`
          await client.call(JOIN_GROUP, 9, { ...staticJoin(0), groupId })
          const members = [{ memberId: '', groupInstanceId: '0', reason: null }]
          await client.call(LEAVE_GROUP, 5, { groupId, memberId: '', members })
        }
      }
      await Promise.all((await connectAll(port, 50)).map(visit))
      return `${count} groups`
    },
  },
  {
    name: 'corners: a million offsets of narrow topics with long names, as they are committed',
    run: (port) => commitToEach(port).then(() => 'committed'),
  },
  {
    name: 'corners: a million offsets of narrow topics with long names, after a kill',
    beforeKill: commitToEach,
    run: async (port) => untilLoaded(await AttackClient.connect(port)),
  },
  {
    name: 'corners: topics with names of other files, a list that outgrows a string in UTF-8, and a kill',
    beforeKill: async (port) => {
      await createTopics(port, ODD_NAMES)
      for (const name of ODD_NAMES) await fill(port, name, 1, 1)
      for (const i of range(3)) {
        const value = `${i}:0`.padEnd(30_000, '0')
        const configs = [
          { name: 'leader.replication.throttled.replicas', configOperation: 2, value },
        ]
        const resources = [{ resourceType: TOPIC, resourceName: '-', configs }]
        await (
          await AttackClient.connect(port)
        ).call(INCREMENTAL_ALTER_CONFIGS, 1, { resources, validateOnly: false })
      }
    },
    run: async (port) => {
      const client = await AttackClient.connect(port)
      for (const name of ODD_NAMES) {
        const answer = await client.call(FETCH, 12, fetchOf(name, [0]))
        assert.equal(
          answer?.responses[0]?.partitions[0]?.highWatermark,
          1n,
          `${name} has lost its record`,
        )
      }
      return 'all have their records'
    },
  },
]

async function askAll(port: number, count: number, frame: Buffer): Promise<string> {
  const ask = async (client: AttackClient): Promise<number> => {
    client.socket.write(frame)
    return (await client.receive())?.length ?? 0
  }
  const sizes = (await Promise.all((await connectAll(port, count)).map(ask))).filter(Boolean)
  return `${sizes.length} answers of ${Math.round((sizes[0] ?? 0) / 1e6)} MB`
}
