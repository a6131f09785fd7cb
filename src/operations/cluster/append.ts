import { type Cluster, type ClusterOptions, withCluster } from '../../client/cluster.ts'
import { isOfCluster, unlessRefused } from '../../client/refusal.ts'
import { describeTopicConfigs } from '../../client/topic-admin.ts'
import { BrokerRefusedError } from '../../base/errors.ts'
import type { ConfigProperties } from '../../storage/index.ts'
import {
  type AppendOutcome,
  type FeedPreview,
  type PartitionTotals,
  type RecordFeed,
  walkFeed,
} from '../append/sink.ts'
import { configureTopic } from './configure-topic.ts'
import { CopyNotes } from './copy-notes.ts'
import { checkInput, InputSurvey } from './input-check.ts'
import { TopicAppender, type TopicAppenderOptions } from './topic-appender.ts'

type TopicTarget = ClusterOptions & { readonly topic: string }
type Outcome = AppendOutcome<readonly PartitionTotals[]>

export interface ClusterCopyOptions extends TopicAppenderOptions {
  /** They are set before the first record is sent. */
  readonly configs: ConfigProperties
  /** The user chose no codec, so a record that is too large for the topic may be compressed. */
  readonly mayCompress: boolean
  readonly isSourceCompacted?: boolean
  readonly preview?: FeedPreview | undefined
  readonly nowMs: bigint
  readonly onNote: (text: string) => void
}

/** Connects to a cluster and appends records to a topic. Throws BrokerUnreachableError, BrokerRefusedError. */
export function appendToTopic(
  target: TopicTarget,
  options: TopicAppenderOptions,
  feed: RecordFeed,
): Promise<Outcome> {
  return withCluster(target, (cluster) => append(cluster, target.topic, options, feed))
}

/** {@link appendToTopic} for records that were stored before. It notes if they change partition or are about to expire. */
export function copyToCluster(
  target: TopicTarget,
  options: ClusterCopyOptions,
  feed: RecordFeed,
): Promise<Outcome> {
  const { topic } = target
  const { isSourceCompacted = false, preview, nowMs, onNote } = options
  return withCluster(target, async (cluster) => {
    const survey = new InputSurvey()
    try {
      if (preview !== undefined) await walkFeed(await preview(), survey.add)
    } catch (failure) {
      return { totals: [], failure }
    }
    await configureTopic(cluster, { topic, partition: options.partition }, options.configs, onNote)
    await cluster.leadersOf(topic, { create: true })
    const configs = (await unlessRefused(describeTopicConfigs(cluster, topic)))?.effective
    const notes = new CopyNotes({ topic, configs, isSourceCompacted, nowMs })
    const maxBytes = options.mayCompress ? configs?.['max.message.bytes'] : undefined
    let watched: TopicAppenderOptions = {
      ...options,
      compressAboveBytes: Number(maxBytes ?? Infinity),
      onRecord: (timestamp, from, to) => notes.add(timestamp, from, to),
    }
    try {
      watched = await checkInput(cluster, { topic, configs, nowMs, preview, survey }, watched)
    } catch (failure) {
      if (isOfCluster(failure)) throw failure
      return { totals: [], failure }
    }
    const outcome = await append(cluster, topic, watched, feed)
    for (const text of notes.notes(outcome.totals)) onNote(text)
    return outcome
  })
}

async function append(
  cluster: Cluster,
  topic: string,
  options: TopicAppenderOptions,
  feed: RecordFeed,
): Promise<Outcome> {
  const appender = await TopicAppender.open(cluster, topic, options)
  try {
    await feed(appender)
  } catch (failure) {
    return { totals: appender.totals, failure: withSizeHint(failure) }
  }
  return { totals: appender.totals }
}

function withSizeHint(error: unknown): unknown {
  if (!(error instanceof BrokerRefusedError) || error.kafkaError !== 'MESSAGE_TOO_LARGE')
    return error
  const hint =
    "the topic's max.message.bytes limits a batch after compression: raise it, or try --compression zstd or a smaller --batch-size"
  return Object.assign(error, { hint: error.hint ?? hint })
}
