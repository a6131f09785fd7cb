import { type Api, APIS } from '../protocol/api-keys.ts'
import { OFFSETS_TOPIC } from '../server/groups/log.ts'
import type { BrokerServices } from '../server/services.ts'
import type { ApiHandler } from '../server/network/api-handler.ts'
import { whenReplicated } from '../server/replicas/delayed-produce.ts'
import type { ReplicaManager } from '../server/replicas/replica-manager.ts'
import type { Partition } from '../server/replicas/partition.ts'
import { TRANSACTIONS_TOPIC } from '../server/transactions/log.ts'

/** What changes groups and their offsets, or tells of them. */
const OF_GROUPS: ReadonlySet<Api> = new Set([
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
/** What changes transactional ids, or tells of them. */
const OF_TRANSACTIONS: ReadonlySet<Api> = new Set([
  APIS.AddOffsetsToTxn,
  APIS.AddPartitionsToTxn,
  APIS.DescribeTransactions,
  APIS.EndTxn,
  APIS.InitProducerId,
])
/** `offsets.commit.timeout.ms` */
const REPLICATION_MS = 5000

/**
 * The same handlers, but what a coordinator has written is on all in-sync replicas before a client hears of it. If that fails, the
 * connection ends: the client looks for the coordinator again, which may be another broker by then.
 *
 * Kafka: coordinator/common/runtime/CoordinatorRuntime.java, whose events wait for the high watermark;
 * coordinator/transaction/TransactionStateManager.scala (appendTransactionToLog)
 */
export function respondingWhenReplicated(
  handlers: readonly ApiHandler[],
  services: Pick<BrokerServices, 'groups' | 'replicas' | 'transactions'>,
): readonly ApiHandler[] {
  const { groups, replicas, transactions } = services
  /** Those that a request is about and that this broker leads. */
  const partitionsOf = (api: Api, ids: readonly string[]): readonly Partition[] => {
    const [topic, coordinator] = OF_GROUPS.has(api)
      ? [OFFSETS_TOPIC, groups]
      : [TRANSACTIONS_TOPIC, transactions]
    return [...new Set(ids.map((id) => coordinator.partitionFor(id)))]
      .map((index = -1) => replicas.partition(topic, index))
      .filter((partition) => typeof partition !== 'string')
  }
  return handlers.map((handler) => {
    const { api } = handler
    if (!OF_GROUPS.has(api) && !OF_TRANSACTIONS.has(api)) return handler
    return {
      ...handler,
      // Not async, which would keep the reader and its frame while a member waits for others.
      handle: (reader, context, correlationId) => {
        let ids: readonly string[] = []
        let before: readonly Partition[] = []
        const answering = handler.handle(reader, context, correlationId, (body) => {
          ids = (OF_GROUPS.has(api) ? groupsOf : transactionalIdsOf)(body as CoordinatorRequest)
          before = partitionsOf(api, ids)
        })
        return Promise.resolve(answering).then(async (answer) => {
          const after = partitionsOf(api, ids)
          const epochs = new Map(after.map((now) => [now.partition, now.leaderEpoch]))
          const isCoordinator = before.every((was) => epochs.get(was.partition) === was.leaderEpoch)
          if (!isCoordinator) return 'close'
          const { connection } = context
          ids = []
          connection.releaseFrame()
          connection.withhold(answer)
          return (await areReplicated(replicas, after, connection.signal)) ? answer : 'close'
        })
      },
    }
  })
}

/** How requests name groups and transactional ids. */
interface CoordinatorRequest {
  readonly groupId?: string
  readonly groupsNames?: readonly string[]
  readonly groups?: readonly { readonly groupId: string }[]
  readonly transactionalId?: string | null
  readonly v3AndBelowTransactionalId?: string
  readonly transactions?: readonly { readonly transactionalId: string }[]
  readonly transactionalIds?: readonly string[]
}

/** A group that only commits may have the empty id. That is also what `groupId` is in versions that have `groups` instead. */
export function groupsOf({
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
 * Waits until the followers of coordinators' partitions have all that is in them.
 * @param hurry its abort ends the time
 * @returns false if another broker coordinates by now, or the replicas take too long
 */
export async function areReplicated(
  replicas: ReplicaManager,
  partitions: readonly Partition[],
  hurry?: AbortSignal,
): Promise<boolean> {
  const appends = partitions
    .map((partition) => ({ partition, endOffset: partition.log.logEndOffset }))
    .filter(({ partition, endOffset }) => partition.log.highWatermark < endOffset)
  if (appends.length === 0) return true
  const errors = await whenReplicated(replicas, appends, REPLICATION_MS, hurry)
  return errors.every((error) => error === 'NONE')
}
