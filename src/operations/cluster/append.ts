import { type Cluster, type ClusterOptions, withCluster } from '../../client/cluster.ts'
import { isOfCluster } from '../../client/refusal.ts'
import { BrokerRefusedError, InvalidInputError } from '../../base/errors.ts'
import type { ConfigProperties } from '../../storage/index.ts'
import {
  type AppendOutcome,
  type FeedPreview,
  type PartitionTotals,
  type RecordFeed,
  walkFeed,
} from '../append/sink.ts'
import { type DestinationOptions, DestinationTopic } from './destination-topic.ts'
import { checkInput } from './input-check.ts'
import { InputSurvey } from './input-survey.ts'
import { MovedRecords } from './moved-records.ts'
import { TopicAppender, type TopicAppenderOptions } from './topic-appender.ts'

type TopicTarget = ClusterOptions & { readonly topic: string }
type Outcome = AppendOutcome<readonly PartitionTotals[]>

export interface ClusterCopyOptions
  extends TopicAppenderOptions, Omit<DestinationOptions, 'survey' | 'check'> {
  /** The user chose no codec, so a record that is too large for the topic may be compressed. */
  readonly mayCompress: boolean
  /** Undefined for a pipe. */
  readonly preview: FeedPreview | undefined
  /** The records before a bad one are sent, as by a producer, so the preview only shows how old they are. */
  readonly keepsEarlier?: boolean
  /** The records are sent again, and not restored, so nobody expects them to keep their partitions. */
  readonly isReplay?: boolean
}

/** Connects to a cluster and appends records to a topic. Throws BrokerUnreachableError, BrokerRefusedError. */
export function appendToTopic(
  target: TopicTarget,
  options: TopicAppenderOptions,
  feed: RecordFeed,
): Promise<Outcome> {
  return withCluster(target, (cluster) => append(cluster, target.topic, options, feed))
}

/**
 * {@link appendToTopic} for records that were stored before, into a topic that keeps them. Throws as
 * {@link DestinationTopic.prepare}.
 */
export function copyToCluster(
  target: TopicTarget,
  options: ClusterCopyOptions,
  feed: RecordFeed,
): Promise<Outcome> {
  const { topic } = target
  const { preview, keepsEarlier = false } = options
  return withCluster(target, async (cluster) => {
    const input = preview && { preview, survey: new InputSurvey() }
    try {
      if (input !== undefined) await walkFeed(await input.preview(), input.survey.add)
    } catch (failure) {
      if (!(keepsEarlier && failure instanceof InvalidInputError)) return { totals: [], failure }
    }
    const moved = new MovedRecords()
    let watched: TopicAppenderOptions = {
      ...options,
      onRecord: (from, to) => {
        if (options.isReplay !== true) moved.add(from, to)
        options.onRecord?.(from, to)
      },
    }
    let rejection: unknown
    const check: DestinationOptions['check'] = async (configs, plannedPartitions) => {
      watched = await checkInput(
        cluster,
        {
          topic,
          configs,
          plannedPartitions,
          nowMs: options.now(),
          input: keepsEarlier ? undefined : input,
        },
        { ...watched, compressAboveBytes: compressAboveBytes(options, configs) },
      ).catch((error: unknown) => {
        if (!isOfCluster(error)) rejection = error
        throw error
      })
    }
    let destination: DestinationTopic
    try {
      destination = await DestinationTopic.prepare(cluster, topic, {
        ...options,
        survey: input?.survey,
        check,
      })
    } catch (failure) {
      if (failure === rejection) return { totals: [], failure }
      throw failure
    }
    const outcome = await append(cluster, topic, watched, (sink) => feed(destination.guard(sink)))
    const { totals } = outcome
    if (totals.length > 0 && moved.note !== undefined) options.onNote(moved.note)
    const retention = destination.formerRetention
    if (retention === undefined) return outcome
    if (totals.length === 0) options.onNote(`${topic} was created with retention turned off`)
    return { ...outcome, totals: totals.map((each) => ({ ...each, retention })) }
  })
}

/** Makes the checks of {@link copyToCluster}, and changes nothing. Returns the number of records, or the outcome of a failure. */
export function rehearseCopy(
  target: TopicTarget,
  options: ClusterCopyOptions & { readonly preview: FeedPreview },
  feed: RecordFeed,
): Promise<number | Outcome> {
  const { topic } = target
  const input = { preview: options.preview, survey: new InputSurvey() }
  return withCluster(target, async (cluster) => {
    const check: DestinationOptions['check'] = async (configs, plannedPartitions) => {
      const given = { ...options, compressAboveBytes: compressAboveBytes(options, configs) }
      await checkInput(
        cluster,
        { topic, configs, plannedPartitions, nowMs: options.now(), input },
        given,
      )
    }
    try {
      await walkFeed(feed, input.survey.add)
      await DestinationTopic.rehearse(cluster, topic, { ...options, survey: input.survey, check })
      return input.survey.count
    } catch (failure) {
      return { totals: [], failure }
    }
  })
}

function compressAboveBytes(
  { mayCompress }: ClusterCopyOptions,
  configs: ConfigProperties | undefined,
): number {
  return Number((mayCompress ? configs?.['max.message.bytes'] : undefined) ?? Infinity)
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
