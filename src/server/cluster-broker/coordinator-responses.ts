import { OFFSETS_TOPIC, TRANSACTIONS_TOPIC } from '../../kafka/internal-topics/internal-topics.ts'
import { type Api, APIS } from '../../kafka/protocol/api-keys.ts'
import type { BrokerServices } from '../services.ts'
import type { ApiHandler } from '../network/api-handler.ts'
import { whenReplicated } from '../replicas/delayed-produce.ts'
import type { ReplicaManager } from '../replicas/replica-manager.ts'
import type { Partition } from '../replicas/partition.ts'

/** The APIs that change or reveal the state of groups and their offsets. */
const GROUP_APIS: ReadonlySet<Api> = new Set([
  APIS.ConsumerGroupHeartbeat,
  APIS.DeleteGroups,
  APIS.JoinGroup,
  APIS.LeaveGroup,
  APIS.OffsetCommit,
  APIS.OffsetDelete,
  APIS.OffsetFetch,
  APIS.SyncGroup,
  APIS.TxnOffsetCommit,
])
/** The APIs that change or reveal the state of transactions. */
const TRANSACTION_APIS: ReadonlySet<Api> = new Set([
  APIS.AddOffsetsToTxn,
  APIS.AddPartitionsToTxn,
  APIS.DescribeTransactions,
  APIS.EndTxn,
  APIS.InitProducerId,
])
/** How long a response waits for the replicas: the default of `offsets.commit.timeout.ms`. */
const REPLICATION_MS = 5000

/**
 * Wraps handlers so that a client gets its response only when the coordinator's records are on all in-sync
 * replicas. If they do not get there, the connection is closed, and the client looks for its coordinator again.
 *
 * Kafka: coordinator/common/runtime/CoordinatorRuntime.java, whose events wait for the high watermark;
 * coordinator/transaction/TransactionStateManager.scala (appendTransactionToLog)
 */
export function respondingWhenReplicated(
  handlers: readonly ApiHandler[],
  services: Pick<BrokerServices, 'groups' | 'replicas' | 'transactions'>,
): readonly ApiHandler[] {
  const { groups, replicas, transactions } = services
  /**
   * Returns the coordinator's partitions for the group ids or transactional ids of a request, as
   * far as this broker leads them.
   */
  const partitionsOf = (api: Api, ids: readonly string[]): readonly Partition[] => {
    const [topic, coordinator] = GROUP_APIS.has(api)
      ? [OFFSETS_TOPIC, groups]
      : [TRANSACTIONS_TOPIC, transactions]
    return [...new Set(ids.map((id) => coordinator.partitionFor(id)))]
      .map((index = -1) => replicas.partition(topic, index))
      // A string is the name of the error for a partition that this broker does not lead.
      .filter((partition) => typeof partition !== 'string')
  }
  return handlers.map((handler) => {
    const { api } = handler
    if (!GROUP_APIS.has(api) && !TRANSACTION_APIS.has(api)) return handler
    return {
      ...handler,
      // This is not an async function, which would keep the request in memory while a group member waits for a
      // rebalance.
      handle: (reader, context, correlationId) => {
        let ids: readonly string[] = []
        let before: readonly Partition[] = []
        const answering = handler.handle(reader, context, correlationId, (body) => {
          ids = (GROUP_APIS.has(api) ? groupIdsOf : transactionalIdsOf)(body as CoordinatorRequest)
          before = partitionsOf(api, ids)
        })
        return Promise.resolve(answering).then(async (answer) => {
          const after = partitionsOf(api, ids)
          const epochs = new Map(after.map((now) => [now.partition, now.leaderEpoch]))
          // The response is valid only if this broker has led the partitions in one leader epoch
          // throughout the request.
          const isCoordinator = before.every((was) => epochs.get(was.partition) === was.leaderEpoch)
          if (!isCoordinator) return 'close'
          const { connection } = context
          // While the response waits for the replicas, the memory of the request is given up, and
          // the response is counted instead.
          ids = []
          connection.releaseFrame()
          connection.withhold(answer)
          return (await areReplicated(replicas, after, connection.signal)) ? answer : 'close'
        })
      },
    }
  })
}

/** The fields in which requests name groups and transactional ids. */
interface CoordinatorRequest {
  readonly groupId?: string
  readonly groupsNames?: readonly string[]
  readonly groups?: readonly { readonly groupId: string }[]
  readonly transactionalId?: string | null
  readonly v3AndBelowTransactionalId?: string
  readonly transactions?: readonly { readonly transactionalId: string }[]
  readonly transactionalIds?: readonly string[]
}

/**
 * Returns the group ids that a request names. The empty string is a valid id of a group that only
 * commits, but it is also the value of `groupId` in versions that use `groups`, so `groups` is
 * checked first.
 */
export function groupIdsOf({
  groupId,
  groupsNames = [],
  groups = [],
}: CoordinatorRequest): readonly string[] {
  if (groups.length > 0) return groups.map((group) => group.groupId)
  return groupId === undefined ? groupsNames : [groupId]
}

function transactionalIdsOf(request: CoordinatorRequest): string[] {
  const { transactionalId, v3AndBelowTransactionalId, transactions = [] } = request
  const ids = [
    transactionalId ?? '',
    v3AndBelowTransactionalId ?? '',
    ...(request.transactionalIds ?? []),
    ...transactions.map((transaction) => transaction.transactionalId),
  ]
  return ids.filter((id) => id !== '')
}

/**
 * Waits until everything in the coordinators' partitions is replicated.
 * @param signal ends the wait when it aborts
 * @returns false if another broker has become the coordinator, or the replicas take too long
 */
export async function areReplicated(
  replicas: ReplicaManager,
  partitions: readonly Partition[],
  signal?: AbortSignal,
): Promise<boolean> {
  const appends = partitions
    .map((partition) => ({ partition, endOffset: partition.log.logEndOffset }))
    .filter(({ partition, endOffset }) => partition.log.highWatermark < endOffset)
  if (appends.length === 0) return true
  const errors = await whenReplicated(replicas, appends, REPLICATION_MS, signal)
  return errors.every((error) => error === 'NONE')
}
