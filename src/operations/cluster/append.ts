/**
 * Appends records to a topic of a running cluster, for the commands `append`, `import` and `copy`.
 * The records come from a feed, a function that passes them to a sink. A preview is a second
 * reading of the same input, which lets the checks see every record before the first is sent. A
 * survey is a summary of the records that have been seen, and a placing is the rule that gives each
 * record its partition.
 */
import { type Cluster, type ClusterClientOptions, withCluster } from '../../kafka/client/cluster.ts'
import { isClusterError } from '../../kafka/client/refusal.ts'
import { partitionsOfTopic } from '../../kafka/client/cluster-partition.ts'
import { BrokerRefusedError, InvalidInputError } from '../../base/errors.ts'
import type { ConfigProperties } from '../../storage/index.ts'
import { PartitionChooser, type Placing } from '../append/partition-chooser.ts'
import {
  type FeedOutcome,
  type TopicCreation,
  type FeedPreview,
  type PartitionTotals,
  type RecordFeed,
  type RecordSink,
  walkFeed,
  withCreation,
} from '../append/sink.ts'
import { isTopicMissing } from './configure-topic.ts'
import { type BatchFeed, copyBatches } from './copy-batches.ts'
import { deferredSink } from './deferred-sink.ts'
import {
  type CheckedDestination,
  type DestinationOptions,
  DestinationTopic,
} from './destination-topic.ts'
import { checkInput, isPlacedAsInSource, placeInput } from './input-check.ts'
import { InputSurvey } from './input-survey.ts'
import { MovedRecords } from './moved-records.ts'
import { TopicAppender, type TopicAppenderOptions } from './topic-appender.ts'
import { topicFactsOf } from './topic-keys.ts'

type TopicTarget = ClusterClientOptions & { readonly topic: string }
type Outcome = FeedOutcome<readonly PartitionTotals[]>

export interface TopicAppendOptions extends Omit<TopicAppenderOptions, 'partitioner'> {
  /**
   * The chooser of each record's partition, unless `partition` is given. The default chooser knows
   * only the topic, and nothing about the input.
   */
  readonly chooser?: PartitionChooser | undefined
}

export interface ClusterCopyOptions
  extends
    TopicAppendOptions,
    Omit<DestinationOptions, 'survey' | 'check' | 'place' | 'wholeBytes'> {
  /**
   * Whether a record that is too large for the topic may be compressed. It is true if the user
   * chose no codec.
   */
  readonly mayCompress: boolean
  /** A way to read the input in advance; undefined for a pipe. */
  readonly preview: FeedPreview | undefined
  /**
   * Whether the records before an invalid one are sent, as by a producer. The preview then only
   * shows how old the records are.
   */
  readonly keepsEarlier?: boolean
  /**
   * Whether the records are replayed and not restored, so that no note reports those that change
   * their partition.
   */
  readonly isReplay?: boolean
  /** The same records in their batches, which are sent instead if every record keeps its partition. */
  readonly batches?: BatchFeed | undefined
  /** Returns the size of those batches, once the input has been read. A dry run has it too. */
  readonly storedBytes?: (() => number) | undefined
}

/** Connects to a cluster and appends records to a topic. Throws BrokerUnreachableError, BrokerRefusedError. */
export function appendToTopic(
  target: TopicTarget,
  options: TopicAppendOptions & Partial<Pick<DestinationOptions, 'onNote'>>,
  feed: RecordFeed,
): Promise<Outcome> {
  const { topic } = target
  return withCluster(target, async (cluster) => {
    const isNew = await isTopicMissing(cluster, topic)
    const { appender, sink } = await openAppender(cluster, topic, options)
    const created = isNew ? await creationOf(cluster, topic) : undefined
    const outcome = await outcomeOf(
      () => feed(sink),
      () => appender.totals,
    )
    return withCreation(outcome, topic, created, options.onNote)
  })
}

/**
 * Like {@link appendToTopic}, for records that were stored before and keep their timestamps. It
 * first makes sure that the topic accepts them, and that its retention will not delete them. Throws
 * as {@link DestinationTopic.check}.
 */
export function copyToCluster(
  target: TopicTarget,
  options: ClusterCopyOptions,
  feed: RecordFeed,
): Promise<Outcome> {
  const { topic } = target
  const { preview, batches, keepsEarlier = false, onNote } = options
  return withCluster(target, async (cluster) => {
    const survey = new InputSurvey()
    try {
      const watched = preview && (options.chooser?.watching(preview) ?? preview)
      if (watched !== undefined) await walkFeed(await watched(), survey.add)
    } catch (failure) {
      // With `keepsEarlier`, an invalid record only ends the preview, because the records before it
      // are still to be sent.
      if (!(keepsEarlier && failure instanceof InvalidInputError)) return { totals: [], failure }
    }
    const moved = new MovedRecords()
    const onRecord: TopicAppenderOptions['onRecord'] = (from, to) => {
      if (options.isReplay !== true) moved.add(from, to)
      options.onRecord?.(from, to)
    }
    const checks = new CopyChecks(cluster, topic, { ...options, onRecord }, survey)
    let destination: DestinationTopic | undefined
    let created: TopicCreation | undefined
    let appender: TopicAppender | undefined
    const batchTotals: PartitionTotals[] = []
    const open = async (checked: CheckedDestination): Promise<DestinationTopic> => {
      destination = await checked.open()
      if (destination.isNew) created = await creationOf(cluster, topic)
      return destination
    }
    const sinkOf = async (to: DestinationTopic): Promise<RecordSink> => {
      const opened = await openAppender(cluster, topic, { ...checks.accepted, admit: to.admit })
      appender = opened.appender
      return to.guard(opened.sink)
    }
    let send: () => Promise<void>
    try {
      const checked = await checks.run()
      if (checked.isMissing && (preview ?? batches) === undefined) {
        // The first records of a pipe show whether the topic must be created with retention off.
        send = async () => {
          await feed(deferredSink(survey.add, async () => sinkOf(await open(await checks.run()))))
          // The pipe had no records, and the topic is created nevertheless.
          if (appender === undefined) await sinkOf(await open(checked))
        }
      } else {
        const to = await open(checked)
        if (batches !== undefined && (await keepsPartitions(cluster, to, options))) {
          send = () => batches((copied) => copyBatches(cluster, to, copied, batchTotals))
        } else {
          const sink = await sinkOf(to)
          send = () => feed(sink)
        }
      }
    } catch (failure) {
      // A record that the topic would reject is a failure of the outcome. The errors of the
      // destination are thrown.
      if (failure === checks.rejection) return { totals: [], failure }
      throw failure
    }
    const outcome = await outcomeOf(send, () => appender?.totals ?? batchTotals.flat())
    const { totals } = outcome
    if (totals.length > 0 && moved.note !== undefined) onNote(moved.note)
    const retention = destination?.previousRetention
    const creation = created && { ...created, ...(retention && { retention }) }
    return withCreation(outcome, topic, creation, onNote)
  })
}

async function keepsPartitions(
  cluster: Cluster,
  { name: topic, isNew }: Pick<DestinationTopic, 'name' | 'isNew'>,
  { chooser, partition }: TopicAppendOptions,
): Promise<boolean> {
  if (chooser === undefined || partition !== undefined) return false
  const to = { topic, partitions: (await partitionsOfTopic(cluster, topic)).length }
  return chooser.keepsPartitions(to, topicFactsOf(cluster, isNew), (preview, placing) =>
    isPlacedAsInSource(preview, placing, to),
  )
}

async function creationOf(cluster: Cluster, topic: string): Promise<TopicCreation> {
  return { createdPartitions: (await cluster.leadersOf(topic)).partitions.length }
}

/** Makes the checks of {@link copyToCluster}, and changes nothing. Returns the number of records, or the outcome of a failure. */
export function rehearseCopy(
  target: TopicTarget,
  options: ClusterCopyOptions & { readonly preview: FeedPreview },
  feed: RecordFeed,
): Promise<number | Outcome> {
  const { topic } = target
  const survey = new InputSurvey()
  return withCluster(target, async (cluster) => {
    try {
      await walkFeed(feed, survey.add)
      const checked = await new CopyChecks(cluster, topic, options, survey).run()
      if (checked.isMissing) {
        options.onNote(
          options.partitions === undefined
            ? `${topic} does not exist, and the cluster may not create it for a producer; --partitions N creates it`
            : `${topic} does not exist, and would be created`,
        )
      }
      return survey.count
    } catch (failure) {
      return { totals: [], failure }
    }
  })
}

/**
 * Runs the checks before a copy: those of the destination topic, and those of the input against the
 * topic's configs.
 */
class CopyChecks {
  /** The options with which the topic accepts the input, as the latest check has found them. */
  accepted: TopicAppendOptions
  /** The error of a record that the topic would reject. */
  rejection: unknown
  readonly #cluster: Cluster
  readonly #topic: string
  readonly #options: ClusterCopyOptions
  readonly #survey: InputSurvey

  constructor(cluster: Cluster, topic: string, options: ClusterCopyOptions, survey: InputSurvey) {
    this.#cluster = cluster
    this.#topic = topic
    this.#options = this.accepted = options
    this.#survey = survey
  }

  /** Throws as {@link DestinationTopic.check}. */
  run(): Promise<CheckedDestination> {
    const [topic, { preview, storedBytes }] = [this.#topic, this.#options]
    return DestinationTopic.check(this.#cluster, topic, {
      ...this.#options,
      survey: this.#survey,
      check: (configs, plannedPartitions) => this.#checkInput(configs, plannedPartitions),
      wholeBytes: async () =>
        storedBytes !== undefined &&
        (await keepsPartitions(this.#cluster, { name: topic, isNew: false }, this.#options))
          ? storedBytes()
          : undefined,
      place:
        preview &&
        ((partitions, onPlaced) =>
          placeInput(
            preview,
            placingOf(this.#cluster, this.accepted),
            { topic, partitions, batchBytes: this.accepted.batchBytes },
            onPlaced,
          )),
    })
  }

  async #checkInput(
    configs: ConfigProperties | undefined,
    plannedPartitions: number | undefined,
  ): Promise<void> {
    const options = this.#options
    const { preview, keepsEarlier = false } = options
    const input = keepsEarlier ? undefined : preview && { preview, survey: this.#survey }
    try {
      this.accepted = await checkInput(
        this.#cluster,
        { topic: this.#topic, configs, plannedPartitions, nowMs: options.now(), input },
        { ...options, compressAboveBytes: compressAboveBytes(options, configs) },
      )
    } catch (error) {
      if (!isClusterError(error)) this.rejection = error
      throw error
    }
  }
}

/** Opens the appender of a topic, and the sink through which its records get their partitions. */
async function openAppender(
  cluster: Cluster,
  topic: string,
  options: TopicAppendOptions,
): Promise<{ readonly appender: TopicAppender; readonly sink: RecordSink }> {
  const placing = placingOf(cluster, options)
  const partitioner = placing?.partitioner
  const appender = await TopicAppender.open(cluster, topic, { ...options, partitioner })
  return { appender, sink: placing?.guard(appender) ?? appender }
}

function placingOf(cluster: Cluster, options: TopicAppendOptions): Placing | undefined {
  const { partition, chooser = new PartitionChooser() } = options
  return partition === undefined ? chooser.placing(topicFactsOf(cluster)) : undefined
}

function compressAboveBytes(
  { mayCompress }: ClusterCopyOptions,
  configs: ConfigProperties | undefined,
): number {
  return Number((mayCompress ? configs?.['max.message.bytes'] : undefined) ?? Infinity)
}

async function outcomeOf(
  send: () => Promise<void>,
  totals: () => Outcome['totals'],
): Promise<Outcome> {
  try {
    await send()
  } catch (failure) {
    return { totals: totals(), failure: withSizeHint(failure) }
  }
  return { totals: totals() }
}

function withSizeHint(error: unknown): unknown {
  if (!(error instanceof BrokerRefusedError) || error.kafkaError !== 'MESSAGE_TOO_LARGE')
    return error
  const hint =
    "the topic's max.message.bytes limits a batch after compression: raise it, or try --compression zstd or a smaller --batch-size"
  return Object.assign(error, { hint: error.hint ?? hint })
}
