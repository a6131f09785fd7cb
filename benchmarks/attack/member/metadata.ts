// What several attacks put into the metadata of a cluster, and ask of it.
import { randomUuid } from '../../../src/bytes/uuid.ts'
import {
  OPERATIONS,
  PATTERNS,
  RESOURCES,
} from '../../../src/internal-topics/metadata/access-control-list.ts'
import type { AccessControlEntryRecord } from '../../../src/protocol/messages/access-control-entry-record.ts'
import type { MiniController } from '../../../test/support/kafka/mini-controller.ts'
import { range } from '../attacks.ts'
import { frameOf } from '../client.ts'
import { METADATA } from '../exchanges.ts'

const ALLOW = 3

export const ALL_TOPICS = frameOf(METADATA.request, 12, {
  topics: null,
  allowAutoTopicCreation: false,
  includeClusterAuthorizedOperations: false,
  includeTopicAuthorizedOperations: false,
})

/** By default the entry allows the attacker everything with all topics. */
export function grant(controller: MiniController, entry: Partial<AccessControlEntryRecord>): void {
  const value = {
    ...{ id: randomUuid(), principal: 'User:ANONYMOUS', host: '*', permissionType: ALLOW },
    ...{ resourceType: RESOURCES.topic, resourceName: '*', patternType: PATTERNS.literal },
    ...{ operation: OPERATIONS.all, ...entry },
  }
  controller.write({ type: 'AccessControlEntryRecord', value })
}

/** @returns adds topics with these names, which other brokers have */
export function foreignTopics(nameOf: (i: number) => string) {
  return (controller: MiniController, count: number, partitions = 1): void => {
    controller.write({
      type: 'FeatureLevelRecord',
      value: { name: 'group.version', featureLevel: 1 },
    })
    for (const id of [3, 4, 5]) controller.addBroker(id, 1)
    for (const name of ['light', '__consumer_offsets']) controller.createTopic(name, [2])
    for (const i of range(count))
      controller.createTopic(nameOf(i), [3, 4, 5], undefined, partitions)
  }
}
