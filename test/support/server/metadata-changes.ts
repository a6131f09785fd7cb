import * as fc from 'fast-check'
import type {
  MetadataChange,
  MetadataImage,
} from '../../../src/kafka/internal-topics/metadata/image.ts'
import { randomUuid } from '../../../src/base/bytes/uuid.ts'

/** A change drawn without looking at the image; {@link changeFor} makes one of it that fits. */
export interface Draw {
  readonly kind: Exclude<MetadataChange['kind'], 'add-acl' | 'remove-acl' | 'unregister-broker'>
  readonly pick: number
  readonly count: number
  readonly key: string
  readonly value: string | undefined
}

export const draws: fc.Arbitrary<Draw> = fc.record({
  kind: fc.constantFrom(
    'create-topic',
    'create-topic',
    'create-partitions',
    'delete-topic',
    'configure',
    'configure',
    'reserve-producer-ids',
    'set-client-quotas',
    'set-scram-credential',
    'set-feature',
  ),
  pick: fc.nat(1000),
  count: fc.integer({ min: 1, max: 5 }),
  key: fc.constantFrom('segment.bytes', 'retention.ms', 'cleanup.policy'),
  value: fc.option(fc.string({ maxLength: 12 }), { nil: undefined }),
})

/** The change that a draw means for an image; undefined if it has nothing to change. */
export function changeFor(draw: Draw, image: MetadataImage): MetadataChange | undefined {
  const { kind, pick, count, key, value } = draw
  const topic = [...image.topics.values()][pick % Math.max(image.topics.size, 1)]
  if (kind === 'reserve-producer-ids') {
    return { kind, nextProducerId: image.nextProducerId + 1000n }
  }
  if (kind === 'create-topic') {
    const name = `topic-${pick}`
    if (image.topics.has(name)) return undefined
    const configs = new Map(value === undefined ? [] : [[key, value]])
    return { kind, name, topicId: randomUuid(), partitionCount: count, configs }
  }
  if (kind === 'configure' && pick % 3 === 0) {
    const name = pick % 2 === 0 ? '' : String(image.nodeId)
    return { kind, resource: { type: 'broker', name }, values: new Map([[key, value]]) }
  }
  if (kind === 'configure' && pick % 7 === 0) {
    const type = pick % 2 === 0 ? 'group' : 'client-metrics'
    return { kind, resource: { type, name: `${type}-${count}` }, values: new Map([[key, value]]) }
  }
  if (kind === 'set-client-quotas') {
    const names: readonly (readonly [string, string | null])[] = [
      ['user', pick % 3 === 0 ? null : `user-${pick % 4}`],
      ['client-id', `client-${pick % 2}`],
    ]
    const entity = new Map(pick % 2 === 0 ? names : [...names].reverse().slice(pick % 3))
    return { kind, entity, values: new Map([[key, value === undefined ? undefined : count / 2]]) }
  }
  if (kind === 'set-scram-credential') {
    const [salt, storedKey, serverKey] = [1, 2, 3].map((byte) => Buffer.alloc(count, byte)) as [
      Buffer,
      Buffer,
      Buffer,
    ]
    const credential =
      value === undefined ? undefined : { salt, storedKey, serverKey, iterations: pick }
    return { kind, user: `user-${pick % 4}`, mechanism: 1 + (pick % 2), credential }
  }
  if (kind === 'set-feature') return { kind, name: 'group.version', level: pick % 2 }
  if (topic === undefined) return undefined
  const { topicId, name, partitions } = topic
  if (kind === 'configure') {
    return { kind, resource: { type: 'topic', name }, values: new Map([[key, value]]) }
  }
  if (kind === 'delete-topic') return { kind, topicId }
  if (kind === 'begin-epoch') {
    const partition = pick % partitions.length
    const leaderEpoch = (partitions[partition]?.leaderEpoch ?? 0) + count
    return { kind, topicId, partition, leaderEpoch }
  }
  return { kind, topicId, partitionCount: partitions.length + count }
}

/** An image as plain values, settings that are gone left out; `raise` is added to the epochs of the partitions. */
export function plainImage(image: MetadataImage, raise = 0): unknown {
  return {
    clusterId: image.clusterId,
    nodeId: image.nodeId,
    nextProducerId: image.nextProducerId,
    features: new Map(image.features),
    brokerConfigs: new Map(image.brokerConfigs),
    clientMetricsConfigs: image.clientMetricsConfigs,
    groupConfigs: image.groupConfigs,
    otherBrokers: image.otherBrokers,
    quotas: new Map(Array.from(image.clientQuotas, ([key, { values }]) => [key, values])),
    scramCredentials: image.scramCredentials,
    configs: new Map([...image.topicConfigs].filter(([, values]) => values.size > 0)),
    topics: new Map(
      Array.from(image.topics.values(), ({ name, topicId, partitions }) => [
        name,
        {
          topicId,
          byId: image.topicsById.get(topicId)?.name,
          partitions: partitions.map(({ leaderEpoch, partitionEpoch }) => [
            leaderEpoch + raise,
            partitionEpoch + raise,
          ]),
        },
      ]),
    ),
  }
}
