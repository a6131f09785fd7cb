import { ERROR_CODES, errorName } from '../../../base/error-codes.ts'
import type { Cluster } from '../../../client/cluster.ts'
import { DESCRIBE_CONFIGS } from '../../../client/exchanges.ts'
import { refusal } from '../../../client/refusal.ts'
import { RESOURCE_TYPES } from '../../../internal-topics/metadata/state.ts'
import {
  PATTERNS,
  type Resource,
  RESOURCES,
} from '../../../internal-topics/metadata/access-control-list.ts'
import { aclSummaries, type AclSummary } from '../../summary/acls.ts'
import {
  brokerConfig,
  type BrokerConfigSummary,
  byBrokerAndName,
} from '../../summary/broker-configs.ts'
import { DESCRIBE_ACLS } from './exchanges.ts'

/** Matches every code in a filter of ACLs. */
const ANY = 1
/** Kafka: common/requests/DescribeConfigsResponse.ConfigSource */
const DYNAMIC_BROKER_CONFIG = 2
const DYNAMIC_DEFAULT_BROKER_CONFIG = 3

/** Throws BrokerRefusedError if the user may not see the ACLs, or the cluster has no authorizer. */
export function aclsOfCluster(cluster: Cluster): Promise<AclSummary[]> {
  return cluster.retrying(() => readAcls(cluster))
}

/** One attempt of {@link aclsOfCluster}, by default for all types of resources. */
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

/** The dynamic defaults, and the dynamic configs of some brokers. Throws BrokerRefusedError. */
export async function configsOfCluster(
  cluster: Cluster,
  brokers: readonly number[],
): Promise<BrokerConfigSummary[]> {
  const all: BrokerConfigSummary[][] = []
  for (const id of [undefined, ...brokers])
    all.push(await cluster.retrying(() => configsOf(cluster, id)))
  return all.flat().sort(byBrokerAndName)
}

/** Only a broker itself describes its configs. Without an id, any broker describes the defaults. */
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
