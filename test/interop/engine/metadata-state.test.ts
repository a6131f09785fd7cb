import * as fc from 'fast-check'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { encodeMetadataRecord } from '../../../src/kafka/internal-topics/metadata/record-version.ts'
import {
  ELR_FEATURE,
  levelOfRelease,
  METADATA_VERSION_FEATURE,
} from '../../../src/kafka/internal-topics/metadata/releases.ts'
import { MetadataState } from '../../../src/kafka/internal-topics/metadata/metadata-state.ts'
import { writeMetadataRecord } from '../../../src/kafka/protocol/metadata-record.ts'
import type { MetadataRecord } from '../../../src/kafka/protocol/messages/metadata-records.ts'
import { metadataLines, orderedMetadata } from '../../support/metadata-lines.ts'
import { JUDGE_VERSION, KafkaOracle, type OracleAnswer } from '../../support/kafka/oracle.ts'

/**
 * Random metadata records of every type: Kafka's image of them is ours, and it refuses what we refuse. RUNS=3000 for a campaign; SEED
 * repeats one.
 */
const runs = Number(process.env['RUNS'] ?? 300)
const seed = Number(process.env['SEED'] ?? Date.now() % 2 ** 31)
const LEVEL = levelOfRelease(JUDGE_VERSION)

let kafka: KafkaOracle
beforeAll(async () => {
  kafka = await KafkaOracle.start('MetadataImages')
})
afterAll(() => kafka.close())

const REMOVALS = new Set(['RemoveTopicRecord', 'RemoveUserScramCredentialRecord'])

const id = (text: string): string => text.padEnd(21, 'x') + 'A'
const node = fc.integer({ min: 1, max: 3 })
const nodes = fc.uniqueArray(node, { minLength: 1 })
const directory = fc.constantFrom(id('near'), id('far'))
/** In Kafka's order. */
const directories = fc.subarray([id('near'), id('far')], { minLength: 1 })
const name = fc.constantFrom('a', 'b')
const epoch = fc.constantFrom(1n, 2n)
const partitionId = fc.integer({ min: 0, max: 1 })
const switched = fc.constantFrom(-1, 0, 1)
const maybe = <T>(value: fc.Arbitrary<T>): fc.Arbitrary<T | null> => fc.option(value)
const bytes = fc.uint8Array({ minLength: 1, maxLength: 4 }).map((each) => Buffer.from(each))
const endPoints = fc.constant([{ name: 'PLAIN', host: 'h', port: 9092, securityProtocol: 0 }])
const features = fc.constant([
  { name: METADATA_VERSION_FEATURE, minSupportedVersion: 7, maxSupportedVersion: LEVEL },
])

/** Topics are named here; their ids follow from how often there was one of that name. */
type Draft = MetadataRecord & { readonly topic?: string }

function drafts<T extends MetadataRecord['type']>(
  type: T,
  value: fc.Arbitrary<Extract<MetadataRecord, { type: T }>['value']>,
): fc.Arbitrary<Draft> {
  return value.map((each) => ({ type, value: each }) as Draft)
}

/** As many directories as replicas, or none. */
const replicas = fc.tuple(nodes, fc.boolean(), directory).map(([ids, hasDirectories, first]) => ({
  replicas: ids,
  directories: hasDirectories ? ids.map(() => first) : [],
}))

const partition = fc
  .tuple(
    replicas,
    fc.record({
      partitionId,
      topicId: name,
      isr: nodes,
      removingReplicas: fc.constant([]),
      addingReplicas: fc.constant([]),
      leader: node,
      leaderRecoveryState: fc.constantFrom(0, 1),
      leaderEpoch: fc.nat(5),
      partitionEpoch: fc.nat(5),
      eligibleLeaderReplicas: maybe(nodes),
      lastKnownElr: maybe(nodes),
    }),
  )
  .map(([own, rest]) => ({ ...rest, ...own }))

const partitionChange = fc
  .tuple(
    fc.option(replicas),
    fc.record({
      partitionId,
      topicId: name,
      isr: maybe(nodes),
      leader: fc.constantFrom(-2, -1, 1, 2),
      removingReplicas: maybe(nodes),
      addingReplicas: maybe(nodes),
      leaderRecoveryState: fc.constantFrom(-1, 0, 1),
      eligibleLeaderReplicas: maybe(nodes),
      lastKnownElr: maybe(nodes),
    }),
  )
  .map(([own, rest]) => ({ ...rest, ...(own ?? { replicas: null, directories: null }) }))
const newReplicas = fc
  .tuple(partitionChange, nodes)
  .map(([change, ids]) => ({ ...change, replicas: ids, directories: null }))

const cordoned = LEVEL >= levelOfRelease('4.3') ? maybe(directories) : fc.constant(null)

const record: fc.Arbitrary<Draft> = fc.oneof(
  drafts('TopicRecord', fc.record({ name, topicId: fc.constant('') })),
  drafts('RemoveTopicRecord', fc.record({ topicId: name })),
  { arbitrary: drafts('PartitionRecord', partition), weight: 4 },
  { arbitrary: drafts('PartitionChangeRecord', partitionChange), weight: 6 },
  drafts('PartitionChangeRecord', newReplicas),
  drafts('ClearElrRecord', fc.record({ topicName: fc.constantFrom('', 'a', 'b') })),
  drafts(
    'RegisterBrokerRecord',
    fc.record({
      brokerId: node,
      isMigratingZkBroker: fc.constant(false),
      incarnationId: directory,
      brokerEpoch: epoch,
      endPoints,
      features,
      rack: maybe(fc.constant('r')),
      fenced: fc.boolean(),
      inControlledShutdown: fc.boolean(),
      logDirs: directories,
      cordonedLogDirs: cordoned,
    }),
  ),
  drafts(
    'BrokerRegistrationChangeRecord',
    fc.record({
      brokerId: node,
      brokerEpoch: epoch,
      fenced: switched,
      inControlledShutdown: fc.constantFrom(0, 1),
      logDirs: fc.oneof(directories, fc.constant([])),
      cordonedLogDirs: cordoned,
    }),
  ),
  drafts('FenceBrokerRecord', fc.record({ id: node, epoch })),
  drafts('UnfenceBrokerRecord', fc.record({ id: node, epoch })),
  drafts('UnregisterBrokerRecord', fc.record({ brokerId: node, brokerEpoch: epoch })),
  drafts(
    'RegisterControllerRecord',
    fc.record({
      controllerId: node,
      incarnationId: directory,
      zkMigrationReady: fc.constant(false),
      endPoints,
      features,
    }),
  ),
  ...(LEVEL >= levelOfRelease('4.4')
    ? [drafts('UnregisterControllerRecord', fc.record({ controllerId: node }))]
    : []),
  drafts(
    'ConfigRecord',
    fc.record({
      resourceType: fc.constantFrom(2, 4, 16, 32),
      resourceName: fc.constantFrom('', '1', 'a'),
      name: fc.constantFrom('retention.ms', 'segment.bytes'),
      value: maybe(fc.constantFrom('1', '2')),
    }),
  ),
  drafts(
    'FeatureLevelRecord',
    fc.record({
      name: fc.constantFrom('group.version', ELR_FEATURE),
      featureLevel: fc.constantFrom(0, 1),
    }),
  ),
  drafts(
    'ProducerIdsRecord',
    fc.record({
      brokerId: node,
      brokerEpoch: epoch,
      nextProducerId: fc.constantFrom(1000n, 2000n),
    }),
  ),
  drafts(
    'ClientQuotaRecord',
    fc.record({
      entity: fc.constantFrom(
        [{ entityType: 'user', entityName: null }],
        [
          { entityType: 'user', entityName: 'u' },
          { entityType: 'client-id', entityName: 'c' },
        ],
      ),
      key: fc.constantFrom('producer_byte_rate', 'consumer_byte_rate'),
      value: fc.constantFrom(1, 2.5),
      remove: fc.boolean(),
    }),
  ),
  drafts(
    'UserScramCredentialRecord',
    fc.record({
      name,
      mechanism: fc.constantFrom(1, 2),
      salt: bytes,
      storedKey: bytes,
      serverKey: bytes,
      iterations: fc.constant(4096),
    }),
  ),
  drafts('RemoveUserScramCredentialRecord', fc.record({ name, mechanism: fc.constantFrom(1, 2) })),
  drafts(
    'AccessControlEntryRecord',
    fc.record({
      id: directory,
      resourceType: fc.constant(2),
      resourceName: name,
      patternType: fc.constant(3),
      principal: fc.constant('User:u'),
      host: fc.constant('*'),
      operation: fc.constantFrom(3, 4),
      permissionType: fc.constant(3),
    }),
  ),
  drafts('RemoveAccessControlEntryRecord', fc.record({ id: directory })),
  drafts(
    'DelegationTokenRecord',
    fc.record({
      owner: fc.constant('User:u'),
      requester: fc.constant('User:v'),
      renewers: fc.constant(['User:w']),
      issueTimestamp: fc.constant(1n),
      maxTimestamp: fc.constant(9n),
      expirationTimestamp: fc.constantFrom(5n, 6n),
      tokenId: name,
    }),
  ),
  drafts('RemoveDelegationTokenRecord', fc.record({ tokenId: name })),
  drafts('NoOpRecord', fc.constant({})),
)

/** Controllers write changes of registrations in the version that has what changed. */
function encode(each: MetadataRecord): Buffer {
  if (each.type !== 'BrokerRegistrationChangeRecord') return encodeMetadataRecord(each, LEVEL)
  return writeMetadataRecord(each, each.value.cordonedLogDirs === null ? 2 : 3)
}

/** Gives topics ids of their own, and leaves out a second topic of a name that is taken. */
function recordsOf(given: readonly Draft[]): MetadataRecord[] {
  const count = new Map<string, number>()
  const live = new Set<string>()
  const idOf = (topic: string): string => id(`${topic}${count.get(topic) ?? 0}`)
  const records: MetadataRecord[] = [
    {
      type: 'FeatureLevelRecord',
      value: { name: METADATA_VERSION_FEATURE, featureLevel: LEVEL },
    },
  ]
  for (const each of given) {
    if (each.type === 'TopicRecord') {
      const { name: topic } = each.value
      if (live.has(topic)) continue
      live.add(topic)
      count.set(topic, (count.get(topic) ?? 0) + 1)
      records.push({ type: each.type, value: { name: topic, topicId: idOf(topic) } })
    } else if ('topicId' in each.value) {
      const topic = each.value.topicId
      if (each.type === 'RemoveTopicRecord') live.delete(topic)
      records.push({ type: each.type, value: { ...each.value, topicId: idOf(topic) } } as Draft)
    } else records.push(each)
  }
  return records
}

test(`${runs} sequences of records mean the same to Kafka`, async () => {
  console.error(`SEED=${seed} repeats this campaign`)
  const taken = new Set<string>()
  await fc.assert(
    fc.property(
      fc.array(record, { minLength: 1, maxLength: 60, size: 'max' }),
      fc.integer({ min: 1, max: 20 }),
      async (given, every) => {
        const state = new MetadataState()
        const accepted: string[] = []
        // Kafka loses users, and refuses ClearElrRecord, after something was added and removed between two images.
        const removes = given.some(({ type }) => REMOVALS.has(type))
        const image = (records: readonly string[]): Promise<OracleAnswer> =>
          kafka.call({ cmd: 'image', records, every: removes ? 1 : every })
        let hasRefused = false
        for (const each of recordsOf(given)) {
          const encoded = encode(each).toString('base64')
          const before = metadataLines(state).length
          try {
            state.replay(each)
          } catch (error) {
            if (!hasRefused) {
              expect(await image([...accepted, encoded]), String(error)).toMatchObject({
                ok: false,
              })
            }
            hasRefused = true
            continue
          }
          // Kafka refuses to remove what is not there; for us it is nothing.
          if (each.type.startsWith('Remove') && metadataLines(state).length === before) continue
          accepted.push(encoded)
          taken.add(each.type)
        }
        const theirs = await image(accepted)
        expect(theirs).toMatchObject({ ok: true })
        expect(orderedMetadata(metadataLines(state))).toEqual(
          orderedMetadata(theirs['image'] as string[]),
        )
      },
    ),
    { seed, numRuns: runs },
  )
  expect(taken.size).toBeGreaterThan(20)
}, 600_000)
