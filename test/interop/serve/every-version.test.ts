import { cpSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as wait } from 'node:timers/promises'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { KafkatsError } from '../../../src/base/errors.ts'
import { apiByKey } from '../../../src/kafka/protocol/api-keys.ts'
import { startBroker, type Broker } from '../../../src/server/index.ts'
import { KafkaBroker } from '../../support/kafka/broker.ts'
import { JUDGE } from '../../support/kafka/oracle.ts'
import { callJson, type Json, type JsonObject } from '../../support/protocol/json-requests.ts'
import { EVERY_API } from '../../support/server/every-api.ts'
import { RawClient } from '../../support/server/raw-client.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'

/** Every api that a real Kafka lists, in each of its versions: kafkats on a copy of the same directory is asked the same. */

/** Requests to controllers, between brokers and of streams groups (docs/differences.md). */
const NOT_SERVED = [
  ...['AddRaftVoter', 'RemoveRaftVoter'],
  ...['InitializeShareGroupState', 'ReadShareGroupState', 'WriteShareGroupState'],
  ...['DeleteShareGroupState', 'ReadShareGroupStateSummary'],
  // From 4.2 on.
  ...['StreamsGroupHeartbeat', 'StreamsGroupDescribe', 'StreamsGroupTopologyDescriptionUpdate'],
  'UnregisterController',
]
/** Produce is listed from 0 on for old clients, and served from 3 on; what ApiVersions lists has its own test. */
const APART = [0, 1, 2].flatMap((version) => [`Produce ${version}`, `ApiVersions ${version}`])
/** A request does not fit the version that it was to be written in. */
const UNFIT: readonly string[] = ['KAFKATS_UNSUPPORTED_VERSION', 'KAFKATS_INVALID_ARGUMENT']
/** Fields whose values are a broker's own. */
const OWN = [
  ...['timestamp', 'producerId', 'memberId', 'topicId', 'clusterId', 'host', 'port', 'listeners'],
  ...['records', 'logDir', 'partitionSize', 'totalBytes', 'usableBytes', 'leaderEpoch'],
  ...['logEndOffset', 'highWatermark', 'lastFetchTimestamp', 'lastCaughtUpTimestamp'],
]
/** What it answers while it makes a topic or loads a partition: 3, 5, 14 and 15. */
const BUSY = /"errorCode":(?:3|5|14|15)\b/
const PATIENCE_MS = 10_000

let kafka: KafkaBroker
let broker: Broker
const ports: number[] = []

beforeAll(async () => {
  kafka = await KafkaBroker.format(temporaryDir(), {
    settings: ['group.initial.rebalance.delay.ms=0'],
  })
  const dir = join(temporaryDir(), 'data')
  cpSync(kafka.root, dir, { recursive: true })
  await kafka.start()
  broker = await startBroker({
    dir,
    port: 0,
    brokerConfig: {
      'offsets.topic.num.partitions': '1',
      'transaction.state.log.num.partitions': '1',
    },
  })
  ports.push(Number(kafka.bootstrap.split(':')[1]), broker.address.port)
})

afterAll(async () => {
  await broker.close()
  await kafka.kill()
})

/** What Kafka and kafkats answer, each on a new connection; undefined for a version without the request's fields. */
function both(api: string, version: number, body: JsonObject): Promise<(Json | undefined)[]> {
  return Promise.all(
    ports.map(async (port) => {
      const client = await RawClient.connect(port)
      try {
        return await callJson(client, api, version, body)
      } catch (error) {
        if (error instanceof KafkatsError && UNFIT.includes(error.code)) {
          return undefined
        }
        throw new Error(`${api} ${version} at port ${port}`, { cause: error })
      } finally {
        client.close()
      }
    }),
  )
}

async function listed(): Promise<readonly JsonObject[]> {
  const software = { clientSoftwareName: 'raw', clientSoftwareVersion: '1' }
  return (await both('ApiVersions', 4, {
    ...software,
    clusterId: null,
    nodeId: -1,
  })) as JsonObject[]
}

function versionsIn({ apiKeys }: JsonObject): ReadonlyMap<string, readonly number[]> {
  const apis = apiKeys as { apiKey: number; minVersion: number; maxVersion: number }[]
  return new Map(
    apis.map(({ apiKey, minVersion, maxVersion }) => [
      apiByKey(apiKey)?.name ?? String(apiKey),
      Array.from({ length: maxVersion - minVersion + 1 }, (_, i) => minVersion + i),
    ]),
  )
}

/** As text, with lists in one order. */
function comparable(value: Json, field = ''): string {
  if (OWN.includes(field)) return '…'
  if (Array.isArray(value))
    return `[${value
      .map((item) => comparable(item as Json))
      .sort()
      .join()}]`
  if (typeof value !== 'object' || value === null) return JSON.stringify(value)
  const fields = Object.entries(value as JsonObject).filter(([, item]) => item !== undefined)
  return `{${fields.map(([name, item]) => `"${name}":${comparable(item, name)}`).join()}}`
}

it('lists every api and version that Kafka lists, and the features of the directory', async () => {
  const [theirs = {}, ours = {}] = await listed()
  const own = versionsIn(ours)
  const all = versionsIn(theirs)
  const missing = [...all].filter(
    ([api, versions]) => !versions.every((version) => own.get(api)?.includes(version)),
  )
  expect(missing.map(([api]) => api)).toEqual(NOT_SERVED.filter((api) => all.has(api)))
  const features = comparable(ours['finalizedFeatures'] ?? null)
  expect(features).toContain('kraft.version')
  expect(features).toBe(comparable(theirs['finalizedFeatures'] ?? null))
  expect(ours['finalizedFeaturesEpoch']).toBeGreaterThan(0)
})

// From 4.2 on share groups are on in a new directory.
it.runIf(JUDGE === '4.1.0')(
  'answers each of them as Kafka does',
  async () => {
    const [theirs = {}] = await listed()
    const versions = versionsIn(theirs)
    const differences: Record<string, readonly string[]> = {}
    const asked = new Set(APART)
    for (const [i, { api, body }] of EVERY_API.entries()) {
      for (const version of versions.get(api) ?? []) {
        if (APART.includes(`${api} ${version}`)) continue
        const end = Date.now() + PATIENCE_MS
        for (;;) {
          const answers = await both(api, version, body)
          if (answers[0] === undefined) break
          asked.add(`${api} ${version}`)
          const [kafkas = '', own = ''] = answers.map((answer) => comparable(answer ?? null))
          if (kafkas === own) break
          if (Date.now() > end || !BUSY.test(kafkas)) {
            differences[`${api} ${version}, request ${i}`] = [kafkas, own]
            break
          }
          await wait(100)
        }
      }
    }
    expect(differences).toEqual({})
    const all = [...versions].flatMap(([api, each]) => each.map((version) => `${api} ${version}`))
    const served = all.filter((name) => !NOT_SERVED.includes(name.split(' ')[0] ?? ''))
    expect(served.filter((name) => !asked.has(name))).toEqual([])
  },
  300_000,
)
