import { highest } from '../../../base/collections/highest.ts'
import { ERROR_CODES } from '../../../base/error-codes.ts'
import { KafkatsError } from '../../../base/errors.ts'
import {
  type Cluster,
  type ClusterClientOptions,
  metadataRequest,
  reworded,
  withCluster,
} from '../../../kafka/client/cluster.ts'
import { METADATA } from '../../../kafka/client/exchanges.ts'
import {
  HIGH_WATERMARK,
  LAST_STABLE,
  type ListedOffsets,
  listOffsets,
} from '../../../kafka/client/list-offsets.ts'
import { nameOfPartition } from '../../../kafka/client/partition-id.ts'
import { partitionsOfTopic } from '../../../kafka/client/cluster-partition.ts'
import { OFFSETS_TOPIC } from '../../../kafka/internal-topics/internal-topics.ts'
import type { TopicChoice } from '../../../sources/locate/source.ts'
import { passErrors, type SummaryOptions } from '../../../sources/operation.ts'
import { partitionIdsOf as placesOfTopic, readTopics } from '../summary/partitions.ts'
import { abortHanging } from './abort.ts'
import { examine, type ExaminedTransaction, type TransactionStatus } from './examine.ts'
import {
  describeProducers,
  producerKeyOf,
  partitionsOfProducers,
  unreadableTopic,
} from './producers.ts'
import type { TopicPartition } from '../../../storage/index.ts'

/** A transaction that is open in one partition of a cluster. */
export interface ClusterTransaction {
  readonly topic: string
  readonly partition: number
  readonly producerId: bigint
  readonly producerEpoch: number
  readonly firstOffset: bigint
  readonly status: TransactionStatus
  /**
   * The producer's transactional id and state at its coordinator; null if no coordinator lists the
   * producer.
   */
  readonly coordinator: { readonly transactionalId: string; readonly state: string } | null
  /** The timestamp of the producer's last record in the partition. */
  readonly lastTimestamp: bigint
  /**
   * The time since a live transaction began; null if it is unknown. For any other it counts from
   * `lastTimestamp`, because only a coordinator knows the start.
   */
  readonly ageMs: number | null
  /** The last stable offset of the partition, before any abort; null if it could not be listed. */
  readonly lastStableOffset: bigint | null
  /**
   * The number of offsets from the transaction's first one to the high watermark, which
   * `read_committed` consumers cannot read.
   */
  readonly blockedOffsets: bigint | null
}

export interface ClusterTransactions {
  /** The transactions, ordered by partition, and in each partition the oldest first. */
  readonly transactions: readonly ClusterTransaction[]
}

export interface ClusterTransactionsOptions extends SummaryOptions, TopicChoice {
  /**
   * A callback whose presence asks for the hanging transactions to be aborted. It is called before
   * the first marker, and returns a signal that ends the retries.
   */
  readonly beforeAbort?: (() => AbortSignal) | undefined
}

/**
 * Lists the open transactions in the topics of a running cluster that the user may see, finds out
 * which hang, and aborts those if the options ask for it. `onError` receives the error of each
 * partition that is left out, and of each transaction whose status is unknown or whose abort
 * failed.
 */
export function transactionsOfCluster(
  connection: ClusterClientOptions,
  options: ClusterTransactionsOptions,
): Promise<ClusterTransactions> {
  return withCluster(connection, async (cluster) => {
    const { places, hidden } = await chosenPlaces(cluster, options)
    const described = await describeProducers(cluster, places, (each) => each.firstOffset >= 0n)
    const answers = places.map((place) => described.get(nameOfPartition(place)) ?? [])
    const open = answers.flatMap((each) =>
      each instanceof KafkatsError
        ? []
        : each.toSorted((a, b) => Number(a.firstOffset - b.firstOffset)),
    )
    const offsets = await listOffsets(cluster, partitionsOfProducers(open), [
      LAST_STABLE,
      HIGH_WATERMARK,
    ])
    const found = await examine(cluster, open)
    const all = await afterAborts(cluster, found, options)
    const errors = [
      ...hidden,
      ...[...answers, ...offsets.values()].filter((each) => each instanceof KafkatsError),
      ...all.flatMap(errorOf),
    ]
    // A broker that is down, or a topic that may not be read, gives many partitions the same error.
    passErrors([...new Map(errors.map((each) => [each.message, each])).values()], options)
    const nowMs = Date.now()
    return { transactions: all.flatMap((each) => rowOf(each, offsets, nowMs)) }
  })
}

/**
 * Returns the partitions to examine. Metadata leaves out the topics that the user may not describe,
 * so `__consumer_offsets`, which matters most, is asked for by name, and gives an error in `hidden`
 * if it is one of them.
 */
export async function chosenPlaces(
  cluster: Cluster,
  { topic, partition }: TopicChoice,
): Promise<{
  readonly places: readonly TopicPartition[]
  readonly hidden: readonly KafkatsError[]
}> {
  if (topic !== undefined)
    return { places: await partitionsOfTopic(cluster, topic, { partition }), hidden: [] }
  // No transaction writes to an internal topic other than `__consumer_offsets`, so the user needs
  // no right to read those.
  const places = (await readTopics(cluster)).topics
    .filter(({ name, isInternal }) => isInternal !== true || name === OFFSETS_TOPIC)
    .flatMap(placesOfTopic)
  if (places.some((each) => each.topic === OFFSETS_TOPIC)) return { places, hidden: [] }
  const { topics } = await cluster.retrying(() =>
    cluster.sendToAny(METADATA, metadataRequest([OFFSETS_TOPIC])),
  )
  const isHidden = topics[0]?.errorCode === ERROR_CODES.TOPIC_AUTHORIZATION_FAILED
  return { places, hidden: isHidden ? [unreadableTopic(OFFSETS_TOPIC)] : [] }
}

async function afterAborts(
  cluster: Cluster,
  found: readonly ExaminedTransaction[],
  { beforeAbort, onNote }: ClusterTransactionsOptions,
): Promise<readonly ExaminedTransaction[]> {
  const hanging = found.filter(({ status }) => status === 'hanging')
  if (beforeAbort === undefined || hanging.length === 0) return found
  const tried = await abortHanging(
    cluster,
    hanging.map(({ transaction }) => transaction),
    beforeAbort(),
  )
  for (const { status, transaction } of tried) {
    const which = `the transaction of producer ${transaction.producerId} in ${nameOfPartition(transaction)}`
    if (status === 'ended') onNote?.(`${which} has ended meanwhile`)
    if (status === 'live') onNote?.(`${which} is not aborted, because its coordinator has it now`)
  }
  const results = new Map(tried.map((each) => [producerKeyOf(each.transaction), each]))
  return found.map((each) => results.get(producerKeyOf(each.transaction)) ?? each)
}

function errorOf({ status, error }: ExaminedTransaction): KafkatsError[] {
  if (error === undefined) return []
  if (status !== 'unknown') return [error]
  return [reworded(error, `some transactions may hang or not: ${error.message}`, error.hint)]
}

function rowOf(
  { transaction, described, status }: ExaminedTransaction,
  offsets: ReadonlyMap<string, ListedOffsets | KafkatsError>,
  nowMs: number,
): ClusterTransaction[] {
  if (status === 'ended') return []
  const { topic, partition, producerId, producerEpoch, firstOffset, lastTimestamp } = transaction
  const since = (status === 'live' ? described?.transactionStartTimeMs : undefined) ?? lastTimestamp
  // A partition's result is a function that returns its offsets, or an error.
  const offsetsOf = offsets.get(nameOfPartition(transaction))
  const stable = typeof offsetsOf === 'function' ? offsetsOf(LAST_STABLE).offset : null
  const end = typeof offsetsOf === 'function' ? offsetsOf(HIGH_WATERMARK).offset : null
  return [
    {
      topic,
      partition,
      producerId,
      producerEpoch,
      firstOffset,
      status,
      coordinator:
        described === undefined
          ? null
          : { transactionalId: described.transactionalId, state: described.transactionState },
      lastTimestamp,
      ageMs: since < 0n ? null : Math.max(0, nowMs - Number(since)),
      lastStableOffset: stable,
      // The last stable offset is above the transaction's first offset if the log start offset has
      // passed that.
      blockedOffsets:
        stable === null || end === null ? null : highest(0n, end - highest(stable, firstOffset)),
    },
  ]
}
