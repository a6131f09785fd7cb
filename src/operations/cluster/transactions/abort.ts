/**
 * Aborts hanging transactions in a running cluster by writing abort markers to their partitions
 * (KIP-664). A transaction hangs if a partition has it open but no coordinator does, so that
 * nothing would ever end it.
 */
import { ERROR_CODES, errorName } from '../../../base/error-codes.ts'
import { BrokerRefusedError, KafkatsError } from '../../../base/errors.ts'
import type { Cluster } from '../../../kafka/client/cluster.ts'
import { nameOfPartition } from '../../../kafka/client/partition-id.ts'
import { clusterError, refusal } from '../../../kafka/client/refusal.ts'
import { askCoordinators } from './coordinators.ts'
import { type ExaminedTransaction, examinedBy, untilSettled, recheckAtLeaders } from './examine.ts'
import { inRequests, WRITE_TXN_MARKERS } from './exchanges.ts'
import { describeAgain, producerKeyOf, type PartitionProducer } from './producers.ts'

/**
 * Aborts the given transactions if they still hang. A marker ends whatever transaction its producer
 * has open in the partition. The coordinators are therefore asked immediately before it is written,
 * and again before a failed marker is retried.
 *
 * @param signal ends the retries
 */
export async function abortHanging(
  cluster: Cluster,
  hanging: readonly PartitionProducer[],
  signal: AbortSignal,
): Promise<readonly ExaminedTransaction[]> {
  const attempt = async (pending: readonly PartitionProducer[]): Promise<ExaminedTransaction[]> => {
    const seen = await recheckAtLeaders(
      cluster,
      pending.map((transaction) => ({ transaction, described: undefined, status: 'hanging' })),
    )
    const open = seen.filter(isHanging).map(({ transaction }) => transaction)
    if (open.length === 0) return seen
    const answerOf = await askCoordinators(cluster, open)
    const asked = open.map((transaction) => examinedBy(answerOf(transaction), transaction))
    const byLeader = Map.groupBy(asked.filter(isHanging), ({ transaction }) => transaction.leader)
    const written = await Promise.all(
      Array.from(byLeader, ([leader, own]) => writeMarkers(cluster, leader, own)),
    )
    return [...[...seen, ...asked].filter((each) => !isHanging(each)), ...written.flat()]
  }
  return withLateWrites(
    cluster,
    await untilSettled(cluster, hanging, attempt, () => !signal.aborted),
  )
}

const isHanging = ({ status }: ExaminedTransaction): boolean => status === 'hanging'

/**
 * Sends abort markers to one leader. A marker has the epochs that the partition knows, so the
 * leader rejects it if the producer has written with a newer one.
 * Kafka: tools/TransactionsCommand.java, buildAbortSpec
 */
function writeMarkers(
  cluster: Cluster,
  leader: number,
  hanging: readonly ExaminedTransaction[],
): Promise<ExaminedTransaction[]> {
  return inRequests(hanging, async (some): Promise<ExaminedTransaction[]> => {
    const markers = some.map(({ transaction }) => ({
      producerId: transaction.producerId,
      producerEpoch: transaction.producerEpoch,
      transactionResult: false,
      topics: [{ name: transaction.topic, partitionIndexes: [transaction.partition] }],
      coordinatorEpoch: Math.max(0, transaction.coordinatorEpoch),
      transactionVersion: 0,
    }))
    try {
      const response = await cluster.send(leader, WRITE_TXN_MARKERS, { markers })
      const codes = new Map<string, number>()
      for (const { producerId, topics } of response.markers) {
        for (const { name: topic, partitions } of topics) {
          for (const { partitionIndex: partition, errorCode } of partitions)
            codes.set(producerKeyOf({ topic, partition, producerId }), errorCode)
        }
      }
      return some.map((each) => {
        const code = codes.get(producerKeyOf(each.transaction)) ?? ERROR_CODES.UNKNOWN_SERVER_ERROR
        return code === ERROR_CODES.NONE
          ? { ...each, status: 'aborted' }
          : { ...each, error: notAborted(code, each.transaction) }
      })
    } catch (error) {
      return some.map((each) => ({ ...each, status: 'unknown', error: clusterError(error) }))
    }
  })
}

function notAborted(errorCode: number, transaction: PartitionProducer): KafkatsError {
  const name = errorName(errorCode)
  if (name === 'CLUSTER_AUTHORIZATION_FAILED') {
    return refusal(name, 'the user may not abort transactions', {
      hint: "the cluster's ACLs must allow the user to ALTER the cluster, or CLUSTER_ACTION with an older Kafka",
    })
  }
  // The producer or its coordinator has written since the partition was described, so the transaction is examined again.
  const isOutdated = name === 'INVALID_PRODUCER_EPOCH' || name === 'TRANSACTION_COORDINATOR_FENCED'
  const { leader, producerId } = transaction
  return refusal(
    isOutdated ? 'CONCURRENT_TRANSACTIONS' : name,
    `broker ${leader} does not abort the transaction of producer ${producerId} in ${nameOfPartition(transaction)}`,
  )
}

/**
 * Adds an error to each aborted transaction whose producer wrote during the abort. Before
 * transaction version 2 a producer keeps its epoch from one transaction to the next. It can then
 * begin one between the coordinator's answer and the marker, which no request can prevent. Its
 * sequence number shows afterwards that it has written.
 */
async function withLateWrites(
  cluster: Cluster,
  all: readonly ExaminedTransaction[],
): Promise<ExaminedTransaction[]> {
  const isAtRisk = ({ status, described, transaction }: ExaminedTransaction): boolean =>
    status === 'aborted' && described?.producerEpoch === transaction.producerEpoch
  const currentOf = await describeAgain(
    cluster,
    all.filter(isAtRisk).map(({ transaction }) => transaction),
  ).catch((error: unknown) => () => clusterError(error))
  return all.map((each) => {
    if (!isAtRisk(each)) return each
    const { transaction, described } = each
    const current = currentOf(transaction)
    if (current instanceof KafkatsError) return { ...each, error: current }
    const { producerEpoch, lastSequence } = transaction
    if (current?.producerEpoch !== producerEpoch || current.lastSequence === lastSequence)
      return each
    const error = new BrokerRefusedError(
      `${described?.transactionalId} wrote to ${nameOfPartition(transaction)} during the abort, so those records may be aborted too`,
      { hint: 'read the end of that partition with --isolation read_uncommitted, and compare' },
    )
    return { ...each, error }
  })
}
