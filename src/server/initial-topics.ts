import { InvalidArgumentError } from '../base/errors.ts'
import { MAX_NEW_PARTITIONS } from '../base/partition-limit.ts'
import type { ConfigValues } from '../kafka/internal-topics/metadata/image.ts'
import { isValidTopicName, parseLogConfig } from '../storage/index.ts'
import type { InitialTopic } from './broker-options.ts'
import type { AdminServices } from './services.ts'
import type { TopicManager } from './topics/topic-manager.ts'

/**
 * Creates the topics in the `topics` option of a broker or test cluster. A topic that already
 * exists is left as it is.
 * @throws InvalidArgumentError or InvalidConfigError for a topic that cannot be created
 */
export function createInitialTopics(
  services: Pick<AdminServices, 'config' | 'metadata'> & {
    readonly topics: Pick<TopicManager, 'collision'> & {
      create(
        name: string,
        partitionCount: number,
        configs: ConfigValues,
        replicationFactor?: number,
      ): unknown
    }
    readonly readOnly?: boolean
  },
  wanted: Readonly<
    Record<string, InitialTopic & { readonly replicationFactor?: number | undefined }>
  >,
): void {
  const { topics, metadata, config, readOnly = false } = services
  for (const [name, { partitions, replicationFactor, config: own = {} }] of Object.entries(
    wanted,
  )) {
    if (metadata.image.topics.has(name)) continue
    const count = partitions ?? config.number('num.partitions')
    if (readOnly)
      throw new InvalidArgumentError(`the topic ${name} cannot be created by a read-only broker`)
    if (!isValidTopicName(name) || topics.collision(name) !== undefined) {
      throw new InvalidArgumentError(
        `${JSON.stringify(name)} is not a valid topic name, or it collides with another topic`,
      )
    }
    if (!Number.isInteger(count) || count < 1 || count > MAX_NEW_PARTITIONS) {
      throw new InvalidArgumentError(`${name} cannot have ${count} partitions`, {
        hint: `give a number from 1 to ${MAX_NEW_PARTITIONS}`,
      })
    }
    // The result is not needed: this throws if a config is invalid.
    parseLogConfig({ ...config.topicDefaults, ...own })
    const replicas = replicationFactor ?? config.number('default.replication.factor')
    topics.create(name, count, new Map(Object.entries(own)), replicas)
  }
}
