/**
 * Asks the transaction coordinators of a running cluster whether they know the transactions that
 * partitions have open. A transaction that no coordinator has open for its partition is hanging
 * (KIP-664).
 */
import { ERROR_CODES, errorName } from '../../../base/error-codes.ts'
import type { KafkatsError } from '../../../base/errors.ts'
import { topicFailure } from '../../../kafka/client/catalog.ts'
import { type Cluster, metadataRequest } from '../../../kafka/client/cluster.ts'
import { METADATA } from '../../../kafka/client/exchanges.ts'
import { clusterError, noBrokers, refusal } from '../../../kafka/client/refusal.ts'
import { TRANSACTIONS_TOPIC } from '../../../kafka/internal-topics/internal-topics.ts'
import type { TransactionState } from '../../../kafka/protocol/messages/describe-transactions-response.ts'
import type { MetadataResponseTopic } from '../../../kafka/protocol/messages/metadata-response.ts'
import { inRequests, LIST_TRANSACTIONS } from './exchanges.ts'
import { ACL_HINT, describeTransactions, provenComplete } from './probes.ts'
import type { PartitionProducer } from './producers.ts'

/**
 * The coordinators' answer about a transaction that a partition has open: whether one of them has
 * that partition in the producer's transaction.
 */
export type CoordinatorAnswer = {
  /**
   * The state of the producer's transactional id, as its coordinator describes it; undefined if
   * none does.
   */
  readonly described: TransactionState | undefined
} & (
  | { readonly kind: 'has-partition' | 'lacks-partition' }
  | { readonly kind: 'unknown'; readonly error: KafkatsError }
)

/**
 * The states in which a coordinator is writing markers. After a failover it would write them again,
 * so a partition that is missing from its list proves nothing yet.
 */
const ENDING_STATES = new Set(['PrepareCommit', 'PrepareAbort', 'PrepareEpochFence'])

/** The combined results of several brokers, and the error of the first that failed. */
interface Gathered<T> {
  readonly items: readonly T[]
  readonly failure: KafkatsError | undefined
}

/** A transactional id that a broker lists. During a failover two brokers may list the same one. */
interface ListedTransactionalId {
  readonly broker: number
  readonly transactionalId: string
  readonly producerId: bigint
}

/**
 * Asks all brokers, without retries, whether they have these transactions open. The answer is
 * `lacks-partition` only with a proof: every broker has answered, and either one of them lists the
 * producer, or {@link provenComplete} has shown that their lists leave nothing out.
 */
export async function askCoordinators(
  cluster: Cluster,
  open: readonly PartitionProducer[],
): Promise<(transaction: PartitionProducer) => CoordinatorAnswer> {
  const producerIds = [...new Set(open.map(({ producerId }) => producerId))]
  const { listing, unproven } = await listProducers(cluster, producerIds)
  const byBroker = Map.groupBy(listing.items, ({ broker }) => broker)
  const descriptions = await gather([...byBroker], ([broker, own]) =>
    describeAt(cluster, broker, own),
  )
  const listed = new Set(listing.items.map(({ producerId }) => producerId))
  const states = Map.groupBy(descriptions.items, ({ producerId }) => producerId)
  const failure = listing.failure ?? descriptions.failure
  return ({ topic, partition, producerId }) => {
    const own = states.get(producerId) ?? []
    const holder = own.find(({ topics }) =>
      topics.some((each) => each.topic === topic && each.partitions.includes(partition)),
    )
    if (holder !== undefined) return { kind: 'has-partition', described: holder }
    const [described] = own
    const error = failure ?? (listed.has(producerId) ? endingError(own) : unproven)
    return error === undefined
      ? { kind: 'lacks-partition', described }
      : { kind: 'unknown', described, error }
  }
}

/**
 * Asks every broker for the transactional ids of the producers.
 * @returns the listing, and as `unproven` the reason, if any, why a producer that is not listed may
 * still have a coordinator
 */
async function listProducers(
  cluster: Cluster,
  producerIds: readonly bigint[],
): Promise<{
  readonly listing: Gathered<ListedTransactionalId>
  readonly unproven?: KafkatsError
}> {
  let listing: Gathered<ListedTransactionalId> = { items: [], failure: undefined }
  try {
    const { brokers, topic } = await readCoordinators(cluster)
    const list = (): Promise<Gathered<ListedTransactionalId>> =>
      gather(brokers, (broker) => listAt(cluster, broker, producerIds))
    listing = await list()
    const listed = new Set(listing.items.map(({ producerId }) => producerId))
    if (listing.failure !== undefined || producerIds.every((id) => listed.has(id)))
      return { listing }
    // A producer is in no broker's list. The listing is repeated between probes, which show whether
    // it can have left one out.
    const partitionCount = partitionCountOf(cluster, topic)
    return { listing: await provenComplete(cluster, { brokers, partitionCount }, list) }
  } catch (error) {
    return { listing, unproven: clusterError(error) }
  }
}

async function readCoordinators(
  cluster: Cluster,
): Promise<{ brokers: number[]; topic: MetadataResponseTopic }> {
  const { brokers, topics } = await cluster.sendToAny(
    METADATA,
    metadataRequest([TRANSACTIONS_TOPIC]),
  )
  const [topic] = topics
  if (brokers.length === 0 || topic === undefined) throw noBrokers(cluster.bootstrap)
  return { brokers: brokers.map(({ nodeId }) => nodeId), topic }
}

function partitionCountOf(cluster: Cluster, topic: MetadataResponseTopic): number {
  if (topic.errorCode === ERROR_CODES.TOPIC_AUTHORIZATION_FAILED) {
    throw refusal('TOPIC_AUTHORIZATION_FAILED', 'the coordinators cannot be counted', {
      hint: ACL_HINT,
    })
  }
  const failure = topicFailure(cluster, topic)
  if (failure !== undefined) throw failure
  return topic.partitions.length
}

function endingError(states: readonly TransactionState[]): KafkatsError | undefined {
  const ending = states.find(({ transactionState }) => ENDING_STATES.has(transactionState))
  if (ending === undefined) return undefined
  const { transactionalId, transactionState } = ending
  return refusal('CONCURRENT_TRANSACTIONS', `${transactionalId} is still in ${transactionState}`)
}

async function gather<Broker, T>(
  brokers: readonly Broker[],
  ask: (broker: Broker) => Promise<readonly T[]>,
): Promise<Gathered<T>> {
  let failure: KafkatsError | undefined
  const lists = await Promise.all(
    brokers.map((broker) =>
      ask(broker).catch((error: unknown) => {
        const own = clusterError(error)
        failure ??= own
        return []
      }),
    ),
  )
  return { items: lists.flat(), failure }
}

function listAt(
  cluster: Cluster,
  broker: number,
  producerIds: readonly bigint[],
): Promise<ListedTransactionalId[]> {
  return inRequests(producerIds, async (producerIdFilters) => {
    const { errorCode, transactionStates } = await cluster.send(broker, LIST_TRANSACTIONS, {
      stateFilters: [],
      producerIdFilters,
      durationFilter: -1n,
      transactionalIdPattern: null,
    })
    if (errorCode === ERROR_CODES.NONE)
      return transactionStates.map((each) => ({ ...each, broker }))
    throw refusal(errorName(errorCode), `broker ${broker} does not list its transactions`)
  })
}

/**
 * Describes the transactional ids that one broker has listed. An id that has expired since is left
 * out, because it has no transaction open.
 */
async function describeAt(
  cluster: Cluster,
  broker: number,
  listed: readonly ListedTransactionalId[],
): Promise<TransactionState[]> {
  const ids = [...new Set(listed.map(({ transactionalId }) => transactionalId))]
  const states = await describeTransactions(cluster, broker, ids)
  return states.filter(({ errorCode, transactionalId }) => {
    if (errorCode === ERROR_CODES.TRANSACTIONAL_ID_NOT_FOUND) return false
    if (errorCode === ERROR_CODES.NONE) return true
    throw refusal(errorName(errorCode), `broker ${broker} does not describe ${transactionalId}`)
  })
}
