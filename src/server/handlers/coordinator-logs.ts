/**
 * Delays the requests that make a coordinator append, until the append will not block the event
 * loop on the disk.
 */
import { OFFSETS_TOPIC, TRANSACTIONS_TOPIC } from '../../kafka/internal-topics/internal-topics.ts'
import { type Api, APIS } from '../../kafka/protocol/api-keys.ts'
import type { ApiHandler } from '../network/api-handler.ts'
import type { BrokerServices } from '../services.ts'

/** The topic to which the coordinator appends, for each API that names one group or transactional id. */
const TOPICS: ReadonlyMap<Api, string> = new Map<Api, string>([
  [APIS.AlterShareGroupOffsets, OFFSETS_TOPIC],
  [APIS.ConsumerGroupHeartbeat, OFFSETS_TOPIC],
  [APIS.DeleteShareGroupOffsets, OFFSETS_TOPIC],
  [APIS.JoinGroup, OFFSETS_TOPIC],
  [APIS.LeaveGroup, OFFSETS_TOPIC],
  [APIS.OffsetCommit, OFFSETS_TOPIC],
  [APIS.OffsetDelete, OFFSETS_TOPIC],
  [APIS.ShareGroupHeartbeat, OFFSETS_TOPIC],
  [APIS.SyncGroup, OFFSETS_TOPIC],
  [APIS.TxnOffsetCommit, OFFSETS_TOPIC],
  [APIS.AddOffsetsToTxn, TRANSACTIONS_TOPIC],
  [APIS.AddPartitionsToTxn, TRANSACTIONS_TOPIC],
  [APIS.EndTxn, TRANSACTIONS_TOPIC],
  [APIS.InitProducerId, TRANSACTIONS_TOPIC],
])
/** These APIs may end a transaction. */
const TRANSACTION_ENDING_APIS: ReadonlySet<Api> = new Set([APIS.EndTxn, APIS.InitProducerId])
/** An approximate upper bound for the bytes of records that each byte of a request produces. */
const RECORD_BYTES_PER_BYTE = 8

/** The fields in which these requests name their group or transactional id. */
interface CoordinatorKeyFields {
  readonly groupId?: string
  readonly transactionalId?: string | null
  readonly v3AndBelowTransactionalId?: string
}

/**
 * Wraps a handler so that its requests wait until the coordinator's log can take their records
 * without an fsync. A coordinator decides and appends without a pause, so the event loop would
 * otherwise wait for the disk at a new leader epoch or segment, or while another thread syncs the
 * segment. Handlers of other APIs are returned unchanged.
 */
export function afterCoordinatorLog(
  handler: ApiHandler,
  { groups, replicas, transactions, readOnly }: BrokerServices,
): ApiHandler {
  const topic = TOPICS.get(handler.api)
  if (topic === undefined || readOnly) return handler
  const [coordinator, idOf] =
    topic === OFFSETS_TOPIC
      ? [groups, (named: CoordinatorKeyFields) => named.groupId]
      : [
          transactions,
          (named: CoordinatorKeyFields) => named.transactionalId ?? named.v3AndBelowTransactionalId,
        ]
  return {
    ...handler,
    handle: (reader, context, correlationId, onRequest) =>
      handler.handle(reader, context, correlationId, (body) => {
        const id = idOf(body as CoordinatorKeyFields) ?? ''
        const partition = id === '' ? undefined : coordinator.partitionFor(id)
        const bytes = RECORD_BYTES_PER_BYTE * context.requestBytes
        // Up to three things must be waited for: the coordinator's log, the logs that get
        // transaction markers, and a running sync. Each is undefined if there is nothing to wait
        // for.
        const logReady = replicas.prepareAppend(topic, partition ?? -1, bytes)
        const markerLogsReady = TRANSACTION_ENDING_APIS.has(handler.api)
          ? transactions.prepareMarkers(id)
          : undefined
        const target = replicas.partition(topic, partition ?? -1)
        const syncing = typeof target === 'string' ? undefined : target.log.syncing
        if ((logReady ?? markerLogsReady ?? syncing) === undefined) return onRequest?.(body)
        return Promise.all([logReady, markerLogsReady, syncing]).then(() => onRequest?.(body))
      }),
  }
}
