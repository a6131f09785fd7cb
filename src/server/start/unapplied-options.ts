/** Finds the options of a start that have no effect, so that the user can be told. */
import {
  OFFSETS_TOPIC,
  SHARE_STATE_TOPIC,
  TRANSACTIONS_TOPIC,
} from '../../kafka/internal-topics/internal-topics.ts'
import type { InitialTopic } from '../broker-options.ts'
import { unusedNotes } from '../config/unused-configs.ts'
import type { BrokerServices } from '../services.ts'

export type WantedTopics = Readonly<
  Record<string, InitialTopic & { readonly replicationFactor?: number | undefined }>
>
type Value = number | string | undefined

/** The broker configs that apply only when their internal topic is created. */
const PARTITION_COUNTS = [
  [OFFSETS_TOPIC, 'offsets.topic.num.partitions'],
  [SHARE_STATE_TOPIC, 'share.coordinator.state.topic.num.partitions'],
  [TRANSACTIONS_TOPIC, 'transaction.state.log.num.partitions'],
] as const

/**
 * Returns one sentence for each option that the start did not apply. As in Kafka, the dynamic
 * configs and the topics in the metadata log take precedence over options.
 * @param replicasOf returns a topic's replication factor; a single node omits it
 */
export function unappliedOptions(
  { config, metadata: { image } }: Pick<BrokerServices, 'config' | 'metadata'>,
  topics: WantedTopics = {},
  replicasOf?: (topic: string) => number,
): string[] {
  const notes = unusedNotes(config.given.keys())
  const compare = (what: string, given: Value, actual: Value, reason: string): void => {
    if (given === undefined || actual === undefined) return
    if (String(given).trim() !== String(actual).trim())
      notes.push(`${what} stays ${actual} instead of ${given}, because ${reason}`)
  }
  for (const { name, given, actual } of config.givenAndActual())
    compare(name, given, actual, 'the directory has it as a dynamic config')
  const exists = 'the topic exists already'
  const partitionsOf = (topic: string): Value => image.topics.get(topic)?.partitions.length
  for (const [topic, name] of PARTITION_COUNTS)
    compare(name, config.given.get(name), partitionsOf(topic), exists)
  for (const [topic, wanted] of Object.entries(topics)) {
    compare(`the partition count of ${topic}`, wanted.partitions, partitionsOf(topic), exists)
    compare(
      `the replication factor of ${topic}`,
      wanted.replicationFactor,
      replicasOf?.(topic),
      exists,
    )
    for (const [name, given] of Object.entries(wanted.config ?? {}))
      compare(
        `${name} of ${topic}`,
        given,
        image.topicConfigs.get(topic)?.get(name) ?? 'unset',
        exists,
      )
  }
  return notes
}

/**
 * Reports one of the {@link unappliedOptions} as a process warning, for a program that uses the
 * library.
 */
export function warnOfUnapplied(note: string): void {
  process.emitWarning(note, { code: 'KAFKATS_OPTION_NOT_APPLIED' })
}
