import { isOfCluster } from '../client/following/following.ts'
import { ERROR_CODES, errorName, type ErrorName } from '../error-codes.ts'
import { inLaterTurn } from '../server/network/slices.ts'
import { TURNS } from '../server/network/turns.ts'
import { partitionKey } from '../server/replicas/partition.ts'
import { TRANSACTIONS_TOPIC } from '../server/transactions/log.ts'
import { byTopic, type CoordinatorQuestion } from '../server/transactions/verification.ts'
import { ADD_PARTITIONS } from './exchanges.ts'
import type { LeaderLinks } from './leader-links.ts'
import { type ClusterImage, coordinatorOf } from './metadata.ts'

/** Of the requests that wait for one coordinator: they take the memory for requests, which other producers need, too. */
const MAX_WAITING_BYTES = 32 * 1024 * 1024
/** All who wait for a coordinator hear at the same moment that it is gone. */
const REFUSING = { lane: TURNS.lane('verification') }

/**
 * Asks the broker that coordinates a transactional id.
 *
 * Kafka: core/server/AddPartitionsToTxnManager.java
 */
export function remoteCoordinator(
  now: () => ClusterImage,
  links: LeaderLinks,
): CoordinatorQuestion {
  const waitingBytes = new Map<number, number>()
  return async (
    { transactionalId, producerId, producerEpoch, requestBytes = 0 },
    partitions,
    adds,
  ) => {
    const coordinator = coordinatorOf(now(), TRANSACTIONS_TOPIC, transactionalId)
    const before = waitingBytes.get(coordinator) ?? 0
    if (before > 0 && before + requestBytes > MAX_WAITING_BYTES) return unavailable(partitions)
    waitingBytes.set(coordinator, before + requestBytes)
    const transaction = {
      transactionalId,
      producerId,
      producerEpoch,
      verifyOnly: !adds,
      topics: Array.from(byTopic(partitions), ([name, own]) => ({ name, partitions: [...own] })),
    }
    try {
      const { errorCode = ERROR_CODES.NONE, resultsByTransaction } = await links.ask(
        coordinator,
        ADD_PARTITIONS,
        {
          transactions: [transaction],
          v3AndBelowTransactionalId: '',
          v3AndBelowProducerId: 0n,
          v3AndBelowProducerEpoch: 0,
          v3AndBelowTopics: [],
        },
      )
      if (errorCode !== ERROR_CODES.NONE) return partitions.map(() => errorName(errorCode))
      const codes = new Map<string, number>()
      for (const { name, resultsByPartition } of resultsByTransaction[0]?.topicResults ?? []) {
        for (const { partitionIndex, partitionErrorCode } of resultsByPartition) {
          codes.set(partitionKey(name, partitionIndex), partitionErrorCode)
        }
      }
      return partitions.map(({ key }) =>
        errorName(codes.get(key) ?? ERROR_CODES.UNKNOWN_SERVER_ERROR),
      )
    } catch (error) {
      if (!isOfCluster(error)) throw error
      return await inLaterTurn(REFUSING, () => unavailable(partitions))
    } finally {
      waitingBytes.set(coordinator, (waitingBytes.get(coordinator) ?? 0) - requestBytes)
    }
  }
}

/** Clients ask again, perhaps when another broker coordinates. */
function unavailable(partitions: readonly unknown[]): ErrorName[] {
  return partitions.map(() => 'COORDINATOR_NOT_AVAILABLE')
}
