import type { ApiHandler } from '../network/api-handler.ts'
import type { Authentication } from '../security/authentication.ts'
import { addOffsetsToTxnHandler } from './add-offsets-to-txn.ts'
import { addPartitionsToTxnHandler } from './add-partitions-to-txn.ts'
import { adminHandlers } from './admin.ts'
import { alterReplicaLogDirsHandler } from './alter-replica-log-dirs.ts'
import { describeClientQuotasHandler } from './client-quotas.ts'
import {
  createDelegationTokenHandler,
  describeDelegationTokenHandler,
  expireDelegationTokenHandler,
  renewDelegationTokenHandler,
} from './delegation-tokens.ts'
import { describeUserScramCredentialsHandler } from './scram-credentials.ts'
import { apiVersionsHandler } from './api-versions.ts'
import type { BrokerServices } from '../services.ts'
import {
  consumerGroupDescribeHandler,
  shareGroupDescribeHandler,
} from './consumer-group-describe.ts'
import {
  consumerGroupHeartbeatHandler,
  shareGroupHeartbeatHandler,
} from './consumer-group-heartbeat.ts'
import { afterCoordinatorLog } from './coordinator-logs.ts'
import { deleteGroupsHandler } from './delete-groups.ts'
import { deleteRecordsHandler } from './delete-records.ts'
import { describeClusterHandler } from './describe-cluster.ts'
import { describeConfigsHandler } from './describe-configs.ts'
import { describeGroupsHandler } from './describe-groups.ts'
import { describeLogDirsHandler } from './describe-log-dirs.ts'
import { describeProducersHandler } from './describe-producers.ts'
import { describeTopicPartitionsHandler } from './describe-topic-partitions.ts'
import { describeTransactionsHandler } from './describe-transactions.ts'
import { electLeadersHandler } from './elect-leaders.ts'
import { endTxnHandler } from './end-txn.ts'
import { fetchHandler } from './fetch.ts'
import { findCoordinatorHandler } from './find-coordinator.ts'
import { heartbeatHandler } from './heartbeat.ts'
import { initProducerIdHandler } from './init-producer-id.ts'
import { joinGroupHandler } from './join-group.ts'
import { leaveGroupHandler } from './leave-group.ts'
import { listConfigResourcesHandler } from './list-config-resources.ts'
import { listGroupsHandler } from './list-groups.ts'
import { listOffsetsHandler } from './list-offsets.ts'
import { listTransactionsHandler } from './list-transactions.ts'
import { metadataHandler } from './metadata.ts'
import { offsetCommitHandler } from './offset-commit.ts'
import { offsetDeleteHandler } from './offset-delete.ts'
import { offsetFetchHandler } from './offset-fetch.ts'
import { offsetForLeaderEpochHandler } from './offset-for-leader-epoch.ts'
import {
  alterPartitionReassignmentsHandler,
  listPartitionReassignmentsHandler,
} from './partition-reassignments.ts'
import { produceHandler } from './produce.ts'
import { saslAuthenticateHandler } from './sasl-authenticate.ts'
import { saslHandshakeHandler } from './sasl-handshake.ts'
import { shareAcknowledgeHandler } from './share-acknowledge.ts'
import { shareFetchHandler } from './share-fetch.ts'
import {
  alterShareGroupOffsetsHandler,
  deleteShareGroupOffsetsHandler,
  describeShareGroupOffsetsHandler,
} from './share-group-offsets.ts'
import { syncGroupHandler } from './sync-group.ts'
import { txnOffsetCommitHandler } from './txn-offset-commit.ts'
import { writeTxnMarkersHandler } from './write-txn-markers.ts'

/**
 * Returns the handlers of a broker, one for each API that it serves. A read-only broker omits the
 * handlers that are marked with `writes`, so ApiVersions does not advertise them.
 * @param authentication undefined on a listener without authentication
 * @param overrides handlers that replace the broker's own for the same APIs; they cannot add an API
 */
export function apiHandlers(
  services: BrokerServices,
  authentication?: Authentication,
  overrides: readonly ApiHandler[] = [],
): readonly ApiHandler[] {
  const hasSasl = authentication !== undefined
  const { shares } = services
  const own: readonly ApiHandler[] = [
    ...adminHandlers(services),
    addOffsetsToTxnHandler(services),
    addPartitionsToTxnHandler(services),
    alterPartitionReassignmentsHandler(services),
    alterReplicaLogDirsHandler(services),
    alterShareGroupOffsetsHandler(services),
    apiVersionsHandler(
      () => served,
      () => services.metadata,
    ),
    consumerGroupDescribeHandler(services),
    consumerGroupHeartbeatHandler(services),
    createDelegationTokenHandler(hasSasl),
    deleteGroupsHandler(services),
    deleteRecordsHandler(services),
    deleteShareGroupOffsetsHandler(services),
    describeClientQuotasHandler(services),
    describeClusterHandler(services),
    describeConfigsHandler(services),
    describeDelegationTokenHandler(hasSasl),
    describeGroupsHandler(services),
    describeLogDirsHandler(services),
    describeProducersHandler(services),
    describeShareGroupOffsetsHandler(services),
    describeTopicPartitionsHandler(services),
    describeTransactionsHandler(services),
    describeUserScramCredentialsHandler(services),
    electLeadersHandler(services),
    endTxnHandler(services),
    expireDelegationTokenHandler(hasSasl),
    fetchHandler(services),
    findCoordinatorHandler(services),
    heartbeatHandler(services),
    initProducerIdHandler(services),
    joinGroupHandler(services),
    leaveGroupHandler(services),
    listConfigResourcesHandler(services),
    listGroupsHandler(services),
    listOffsetsHandler(services),
    listPartitionReassignmentsHandler(),
    listTransactionsHandler(services),
    metadataHandler(services),
    offsetCommitHandler(services),
    offsetDeleteHandler(services),
    offsetFetchHandler(services),
    offsetForLeaderEpochHandler(services),
    produceHandler(services),
    renewDelegationTokenHandler(hasSasl),
    saslAuthenticateHandler(authentication),
    saslHandshakeHandler(authentication),
    // A client that finds these three in ApiVersions assumes that the broker has share groups.
    ...(shares === undefined
      ? []
      : [
          shareAcknowledgeHandler({ ...services, shares }),
          shareFetchHandler({ ...services, shares }),
          shareGroupHeartbeatHandler(services),
        ]),
    shareGroupDescribeHandler(services),
    syncGroupHandler(services),
    txnOffsetCommitHandler(services),
    writeTxnMarkersHandler(services),
  ]
  const maxElements = services.config.number('kafkats.max.request.partitions')
  const served = own
    .filter(({ writes }) => !services.readOnly || !writes)
    .map((handler) => afterCoordinatorLog(handler, services))
    .map((handler) => overrides.find(({ api }) => api === handler.api) ?? handler)
    .map((handler) => (handler.namesPartitions ? { ...handler, maxElements } : handler))
  return served
}
