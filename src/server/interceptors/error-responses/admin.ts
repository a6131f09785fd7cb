/**
 * Builds the responses with which a test's interceptor fails a request with a chosen error.
 * server/interceptors/error-responses/index.ts collects those of all APIs.
 */
import { ALTER_CLIENT_QUOTAS_REQUEST } from '../../../kafka/protocol/messages/alter-client-quotas-request.ts'
import { ALTER_CLIENT_QUOTAS_RESPONSE } from '../../../kafka/protocol/messages/alter-client-quotas-response.ts'
import { ALTER_CONFIGS_REQUEST } from '../../../kafka/protocol/messages/alter-configs-request.ts'
import { ALTER_CONFIGS_RESPONSE } from '../../../kafka/protocol/messages/alter-configs-response.ts'
import { DESCRIBE_CLIENT_QUOTAS_REQUEST } from '../../../kafka/protocol/messages/describe-client-quotas-request.ts'
import { DESCRIBE_CLIENT_QUOTAS_RESPONSE } from '../../../kafka/protocol/messages/describe-client-quotas-response.ts'
import { DESCRIBE_CLUSTER_REQUEST } from '../../../kafka/protocol/messages/describe-cluster-request.ts'
import { DESCRIBE_CLUSTER_RESPONSE } from '../../../kafka/protocol/messages/describe-cluster-response.ts'
import { DESCRIBE_CONFIGS_REQUEST } from '../../../kafka/protocol/messages/describe-configs-request.ts'
import { DESCRIBE_CONFIGS_RESPONSE } from '../../../kafka/protocol/messages/describe-configs-response.ts'
import { DESCRIBE_QUORUM_REQUEST } from '../../../kafka/protocol/messages/describe-quorum-request.ts'
import { DESCRIBE_QUORUM_RESPONSE } from '../../../kafka/protocol/messages/describe-quorum-response.ts'
import { INCREMENTAL_ALTER_CONFIGS_REQUEST } from '../../../kafka/protocol/messages/incremental-alter-configs-request.ts'
import { INCREMENTAL_ALTER_CONFIGS_RESPONSE } from '../../../kafka/protocol/messages/incremental-alter-configs-response.ts'
import { LIST_CONFIG_RESOURCES_REQUEST } from '../../../kafka/protocol/messages/list-config-resources-request.ts'
import { LIST_CONFIG_RESOURCES_RESPONSE } from '../../../kafka/protocol/messages/list-config-resources-response.ts'
import { UNREGISTER_BROKER_REQUEST } from '../../../kafka/protocol/messages/unregister-broker-request.ts'
import { UNREGISTER_BROKER_RESPONSE } from '../../../kafka/protocol/messages/unregister-broker-response.ts'
import { UPDATE_FEATURES_REQUEST } from '../../../kafka/protocol/messages/update-features-request.ts'
import { UPDATE_FEATURES_RESPONSE } from '../../../kafka/protocol/messages/update-features-response.ts'
import { failing, onPartitions } from './failure.ts'

const NO_QUORUM = {
  leaderId: 0,
  leaderEpoch: 0,
  highWatermark: 0n,
  currentVoters: [],
  observers: [],
}

/** The error responses of the APIs of configs, quotas and the cluster as a whole. */
export const ADMIN_ERRORS = {
  DescribeConfigs: failing(
    DESCRIBE_CONFIGS_REQUEST,
    DESCRIBE_CONFIGS_RESPONSE,
    ({ resources }, { errorCode }) => ({
      throttleTimeMs: 0,
      results: resources.map((each) => ({ ...each, errorCode, errorMessage: null, configs: [] })),
    }),
  ),
  AlterConfigs: failing(
    ALTER_CONFIGS_REQUEST,
    ALTER_CONFIGS_RESPONSE,
    ({ resources }, { errorCode }) => ({
      throttleTimeMs: 0,
      responses: resources.map((each) => ({ ...each, errorCode, errorMessage: null })),
    }),
  ),
  IncrementalAlterConfigs: failing(
    INCREMENTAL_ALTER_CONFIGS_REQUEST,
    INCREMENTAL_ALTER_CONFIGS_RESPONSE,
    ({ resources }, { errorCode }) => ({
      throttleTimeMs: 0,
      responses: resources.map((each) => ({ ...each, errorCode, errorMessage: null })),
    }),
  ),
  ListConfigResources: failing(
    LIST_CONFIG_RESOURCES_REQUEST,
    LIST_CONFIG_RESOURCES_RESPONSE,
    (_, { errorCode }) => ({ throttleTimeMs: 0, errorCode, configResources: [] }),
  ),
  DescribeClientQuotas: failing(
    DESCRIBE_CLIENT_QUOTAS_REQUEST,
    DESCRIBE_CLIENT_QUOTAS_RESPONSE,
    (_, { errorCode }) => ({ throttleTimeMs: 0, errorCode, errorMessage: null, entries: null }),
  ),
  AlterClientQuotas: failing(
    ALTER_CLIENT_QUOTAS_REQUEST,
    ALTER_CLIENT_QUOTAS_RESPONSE,
    ({ entries }, { errorCode }) => ({
      throttleTimeMs: 0,
      entries: entries.map(({ entity }) => ({ entity, errorCode, errorMessage: null })),
    }),
  ),
  DescribeCluster: failing(
    DESCRIBE_CLUSTER_REQUEST,
    DESCRIBE_CLUSTER_RESPONSE,
    (_, { errorCode }) => ({ throttleTimeMs: 0, errorCode, clusterId: '', brokers: [] }),
  ),
  DescribeQuorum: failing(
    DESCRIBE_QUORUM_REQUEST,
    DESCRIBE_QUORUM_RESPONSE,
    ({ topics }, { errorCode, is }) =>
      is('NOT_LEADER_OR_FOLLOWER', 'UNKNOWN_TOPIC_OR_PARTITION')
        ? { errorCode: 0, topics: onPartitions(topics, { ...NO_QUORUM, errorCode }), nodes: [] }
        : { errorCode, topics: [], nodes: [] },
  ),
  UnregisterBroker: failing(
    UNREGISTER_BROKER_REQUEST,
    UNREGISTER_BROKER_RESPONSE,
    (_, { errorCode }) => ({ throttleTimeMs: 0, errorCode, errorMessage: null }),
  ),
  UpdateFeatures: failing(
    UPDATE_FEATURES_REQUEST,
    UPDATE_FEATURES_RESPONSE,
    (_, { errorCode }) => ({ throttleTimeMs: 0, errorCode, errorMessage: null }),
  ),
}
