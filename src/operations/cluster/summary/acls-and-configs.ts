import { ERROR_CODES, errorName } from '../../../base/error-codes.ts'
import type { Cluster } from '../../../kafka/client/cluster.ts'
import { DESCRIBE_CONFIGS } from '../../../kafka/client/exchanges.ts'
import { refusal } from '../../../kafka/client/refusal.ts'
import { RESOURCE_TYPES } from '../../../kafka/internal-topics/metadata/metadata-state.ts'
import {
  PATTERNS,
  type Resource,
  RESOURCES,
} from '../../../kafka/internal-topics/metadata/access-control-list.ts'
import { aclSummaries, type AclSummary } from '../../summary/acls.ts'
import {
  brokerConfig,
  type BrokerConfigSummary,
  byBrokerAndName,
} from '../../summary/broker-configs.ts'
import { DESCRIBE_ACLS } from './exchanges.ts'

/** The code that matches every value in a filter of DescribeAcls. */
const ANY = 1
/** The sources of a config's value. Kafka: common/requests/DescribeConfigsResponse.ConfigSource */
const DYNAMIC_BROKER_CONFIG = 2
const DYNAMIC_DEFAULT_BROKER_CONFIG = 3

/**
 * Reads all ACLs of a running cluster. Throws BrokerRefusedError if the user may not see them, or
 * the cluster has no authorizer.
 */
export function aclsOfCluster(cluster: Cluster): Promise<AclSummary[]> {
  return cluster.retrying(() => readAcls(cluster))
}

/** Like {@link aclsOfCluster} but without retries, and optionally for only one type of resource. */
export async function readAcls(cluster: Cluster, type?: Resource): Promise<AclSummary[]> {
  const { errorCode, resources } = await cluster.sendToAny(DESCRIBE_ACLS, {
    resourceTypeFilter: type === undefined ? ANY : RESOURCES[type],
    resourceNameFilter: null,
    patternTypeFilter: ANY,
    principalFilter: null,
    hostFilter: null,
    operation: ANY,
    permissionType: ANY,
  })
  if (errorCode !== ERROR_CODES.NONE)
    throw refusal(errorName(errorCode), 'the cluster does not describe its ACLs')
  return aclSummaries(
    resources.flatMap(({ acls, patternType = PATTERNS.literal, ...resource }) =>
      acls.map((acl) => ({ ...resource, patternType, ...acl })),
    ),
  )
}

/**
 * Reads the cluster's dynamic default configs, and the dynamic configs of the given brokers. Throws
 * BrokerRefusedError.
 */
export async function configsOfCluster(
  cluster: Cluster,
  brokers: readonly number[],
): Promise<BrokerConfigSummary[]> {
  const all: BrokerConfigSummary[][] = []
  for (const id of [undefined, ...brokers])
    all.push(await cluster.retrying(() => configsOf(cluster, id)))
  return all.flat().sort(byBrokerAndName)
}

/**
 * Reads the dynamic configs of a broker, which only that broker describes. If `id` is undefined,
 * reads the dynamic defaults from any broker.
 */
async function configsOf(cluster: Cluster, id: number | undefined): Promise<BrokerConfigSummary[]> {
  const resource = String(id ?? '')
  const request = {
    resources: [
      { resourceType: RESOURCE_TYPES.broker, resourceName: resource, configurationKeys: null },
    ],
    includeSynonyms: true,
    includeDocumentation: false,
  }
  const { results } = await (id === undefined
    ? cluster.sendToAny(DESCRIBE_CONFIGS, request)
    : cluster.send(id, DESCRIBE_CONFIGS, request))
  const wanted = id === undefined ? DYNAMIC_DEFAULT_BROKER_CONFIG : DYNAMIC_BROKER_CONFIG
  return results.flatMap(({ errorCode, configs }) => {
    if (errorCode !== ERROR_CODES.NONE)
      throw refusal(errorName(errorCode), "the cluster does not describe its brokers' configs")
    // Kafka gives log.retention.hours the source of log.retention.ms, and only the synonyms tell which is set.
    return configs
      .filter(
        ({ name, configSource, synonyms }) =>
          configSource === wanted && (synonyms?.[0]?.name ?? name) === name,
      )
      .map((config) => brokerConfig({ ...config, resource }))
  })
}
