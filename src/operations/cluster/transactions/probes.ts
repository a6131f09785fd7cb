/**
 * Proves that a listing of a cluster's transactional ids is complete, which must be certain before
 * a transaction is called hanging.
 *
 * ListTransactions does not say what it leaves out: the ids that the user may not describe, and the
 * partitions of `__transaction_state` that no broker has loaded. DescribeTransactions does answer
 * with an error in both cases, also for an id that does not exist. Such made-up ids, the probes,
 * therefore show whether a listing is complete. They create nothing.
 */
import { ERROR_CODES, errorName } from '../../../base/error-codes.ts'
import { KafkatsError } from '../../../base/errors.ts'
import type { Cluster } from '../../../kafka/client/cluster.ts'
import { refusal } from '../../../kafka/client/refusal.ts'
import { coordinatorPartition } from '../../../kafka/internal-topics/coordinator-partition.ts'
import { TRANSACTIONS_TOPIC } from '../../../kafka/internal-topics/internal-topics.ts'
import type { TransactionState } from '../../../kafka/protocol/messages/describe-transactions-response.ts'
import type { AclSummary } from '../../summary/acls.ts'
import { readAcls } from '../summary/acls-and-configs.ts'
import { DESCRIBE_TRANSACTIONS, inRequests } from './exchanges.ts'

export const ACL_HINT = `the cluster's ACLs must allow the user to DESCRIBE all transactional ids, the cluster and the topic ${TRANSACTIONS_TOPIC}`

/**
 * The ids of the live brokers, and the number of partitions of `__transaction_state`, which is 0 if
 * that topic does not exist.
 */
export interface Coordinators {
  readonly brokers: readonly number[]
  readonly partitionCount: number
}

/**
 * Runs `list`, and throws BrokerRefusedError unless probes show that it cannot have left out a
 * transactional id. Each partition of `__transaction_state` must be loaded at the same broker
 * before and after, because one that moves meanwhile may be in neither broker's list.
 */
export async function provenComplete<T>(
  cluster: Cluster,
  { brokers, partitionCount }: Coordinators,
  list: () => Promise<T>,
): Promise<T> {
  const { unnamed, aclProbes } = probesOfAcls(await transactionalIdAcls(cluster))
  const partitionProbes = probesOfPartitions(unnamed, partitionCount)
  const probe = (ids: readonly string[]): Promise<ReadonlySet<string>[]> =>
    Promise.all(brokers.map((broker) => coordinatedBy(cluster, broker, ids)))
  const before = await probe([...aclProbes, ...partitionProbes])
  const listed = await list()
  const after = await probe(partitionProbes)
  const missing = partitionProbes.flatMap((id, partition) =>
    before.some((own, at) => own.has(id) && after[at]?.has(id) === true) ? [] : partition,
  )
  if (missing.length === 0) return listed
  throw refusal(
    'COORDINATOR_NOT_AVAILABLE',
    `these partitions of ${TRANSACTIONS_TOPIC} have no coordinator: ${missing.join(', ')}`,
  )
}

async function transactionalIdAcls(cluster: Cluster): Promise<readonly AclSummary[]> {
  try {
    return await readAcls(cluster, 'transactionalId')
  } catch (error) {
    if (!(error instanceof KafkatsError)) throw error
    if (error.kafkaError === 'SECURITY_DISABLED') return []
    if (error.kafkaError !== 'CLUSTER_AUTHORIZATION_FAILED') throw error
    const message = 'the user may not see which transactional ids the ACLs hide'
    throw refusal(error.kafkaError, message, { hint: ACL_HINT })
  }
}

/**
 * Returns probes that cover every combination of ACLs. An authorizer treats all ids alike that
 * match the same ACLs. A user may therefore describe every id if that holds for each literal name,
 * for one id under each prefix, and for one that no ACL names (`unnamed`). The broker decides, so
 * super users and hosts need no rule here.
 */
function probesOfAcls(acls: readonly AclSummary[]): { unnamed: string; aclProbes: string[] } {
  // A probe continues with a character that no ACL contains, so that a longer prefix cannot match
  // it.
  const used = new Set(acls.flatMap(({ resourceName }) => Array.from(resourceName)))
  let code = '~'.charCodeAt(0)
  while (used.has(String.fromCodePoint(code))) code++
  const unnamed = `${String.fromCodePoint(code)}kafkats-probe`
  const named = acls.map(({ resourceName, patternType }) =>
    patternType === 'PREFIXED' ? resourceName + unnamed : resourceName,
  )
  return { unnamed, aclProbes: [...new Set([unnamed, ...named])] }
}

/**
 * Returns one probe id for each partition of `__transaction_state`, in the order of the partitions.
 */
function probesOfPartitions(prefix: string, partitionCount: number): string[] {
  const ids = new Map<number, string>()
  for (let number = 0; ids.size < partitionCount; number++) {
    const id = `${prefix}-${number}`
    ids.set(coordinatorPartition(id, partitionCount), id)
  }
  return [...ids].sort(([a], [b]) => a - b).map(([, id]) => id)
}

/**
 * Returns those of the ids whose partitions the broker has loaded. Throws BrokerRefusedError if the
 * user may not describe one.
 */
async function coordinatedBy(
  cluster: Cluster,
  broker: number,
  ids: readonly string[],
): Promise<ReadonlySet<string>> {
  const states = await describeTransactions(cluster, broker, ids)
  const own = states.filter(({ errorCode }) => errorCode !== ERROR_CODES.NOT_COORDINATOR)
  for (const { errorCode } of own) {
    if (errorCode === ERROR_CODES.NONE || errorCode === ERROR_CODES.TRANSACTIONAL_ID_NOT_FOUND)
      continue
    throw errorCode === ERROR_CODES.TRANSACTIONAL_ID_AUTHORIZATION_FAILED
      ? refusal(errorName(errorCode), 'the user may not describe every transactional id', {
          hint: ACL_HINT,
        })
      : refusal(errorName(errorCode), `broker ${broker} does not describe its transactions`)
  }
  return new Set(own.map(({ transactionalId }) => transactionalId))
}

/** Returns an entry for each id, which may have an error. Throws BrokerRefusedError for a response that lacks one. */
export function describeTransactions(
  cluster: Cluster,
  broker: number,
  ids: readonly string[],
): Promise<TransactionState[]> {
  return inRequests(ids, async (transactionalIds) => {
    const { transactionStates } = await cluster.send(broker, DESCRIBE_TRANSACTIONS, {
      transactionalIds,
    })
    if (transactionStates.length === transactionalIds.length) return transactionStates
    throw refusal('UNKNOWN_SERVER_ERROR', `broker ${broker} describes only some transactions`)
  })
}
