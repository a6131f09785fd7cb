import { InvalidArgumentError } from '../errors.ts'
import { isValidTopicName, parseLogConfig } from '../storage/index.ts'
import type { InitialTopic } from './broker-options.ts'
import type { BrokerServices } from './services.ts'

/**
 * Creates the topics that are missing; existing ones stay as they are.
 * @throws InvalidArgumentError or InvalidConfigError for a topic that cannot be created
 */
export function createInitialTopics(
  {
    topics,
    metadata,
    config,
    readOnly,
  }: Pick<BrokerServices, 'topics' | 'metadata' | 'config' | 'readOnly'>,
  wanted: Readonly<Record<string, InitialTopic>>,
): void {
  for (const [name, { partitions, config: own = {} }] of Object.entries(wanted)) {
    if (metadata.image.topics.has(name)) continue
    const count = partitions ?? config.number('num.partitions')
    if (readOnly)
      throw new InvalidArgumentError(`the topic ${name} cannot be created by a read-only broker`)
    if (!isValidTopicName(name) || topics.collision(name) !== undefined) {
      throw new InvalidArgumentError(
        `${JSON.stringify(name)} is not a valid topic name, or it collides with another topic`,
      )
    }
    if (!Number.isInteger(count) || count < 1) {
      throw new InvalidArgumentError(`${name} cannot have ${count} partitions`)
    }
    parseLogConfig({ ...config.topicDefaults, ...own })
    topics.create(name, count, new Map(Object.entries(own)))
  }
}
