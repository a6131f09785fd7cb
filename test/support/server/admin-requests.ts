import { fileURLToPath } from 'node:url'
import type { Message } from '../../../src/kafka/protocol/message.ts'
import { ALTER_CLIENT_QUOTAS_REQUEST } from '../../../src/kafka/protocol/messages/alter-client-quotas-request.ts'
import { ALTER_CLIENT_QUOTAS_RESPONSE } from '../../../src/kafka/protocol/messages/alter-client-quotas-response.ts'
import { ALTER_REPLICA_LOG_DIRS_REQUEST } from '../../../src/kafka/protocol/messages/alter-replica-log-dirs-request.ts'
import { ALTER_REPLICA_LOG_DIRS_RESPONSE } from '../../../src/kafka/protocol/messages/alter-replica-log-dirs-response.ts'
import { ALTER_USER_SCRAM_CREDENTIALS_REQUEST } from '../../../src/kafka/protocol/messages/alter-user-scram-credentials-request.ts'
import { ALTER_USER_SCRAM_CREDENTIALS_RESPONSE } from '../../../src/kafka/protocol/messages/alter-user-scram-credentials-response.ts'
import { CREATE_ACLS_REQUEST } from '../../../src/kafka/protocol/messages/create-acls-request.ts'
import { CREATE_ACLS_RESPONSE } from '../../../src/kafka/protocol/messages/create-acls-response.ts'
import { CREATE_DELEGATION_TOKEN_REQUEST } from '../../../src/kafka/protocol/messages/create-delegation-token-request.ts'
import { CREATE_DELEGATION_TOKEN_RESPONSE } from '../../../src/kafka/protocol/messages/create-delegation-token-response.ts'
import { CREATE_TOPICS_REQUEST } from '../../../src/kafka/protocol/messages/create-topics-request.ts'
import { CREATE_TOPICS_RESPONSE } from '../../../src/kafka/protocol/messages/create-topics-response.ts'
import { DELETE_ACLS_REQUEST } from '../../../src/kafka/protocol/messages/delete-acls-request.ts'
import { DELETE_ACLS_RESPONSE } from '../../../src/kafka/protocol/messages/delete-acls-response.ts'
import { DESCRIBE_CLIENT_QUOTAS_REQUEST } from '../../../src/kafka/protocol/messages/describe-client-quotas-request.ts'
import { DESCRIBE_CLIENT_QUOTAS_RESPONSE } from '../../../src/kafka/protocol/messages/describe-client-quotas-response.ts'
import { DESCRIBE_CONFIGS_REQUEST } from '../../../src/kafka/protocol/messages/describe-configs-request.ts'
import { DESCRIBE_CONFIGS_RESPONSE } from '../../../src/kafka/protocol/messages/describe-configs-response.ts'
import { INCREMENTAL_ALTER_CONFIGS_REQUEST } from '../../../src/kafka/protocol/messages/incremental-alter-configs-request.ts'
import { INCREMENTAL_ALTER_CONFIGS_RESPONSE } from '../../../src/kafka/protocol/messages/incremental-alter-configs-response.ts'
import { LIST_CONFIG_RESOURCES_REQUEST } from '../../../src/kafka/protocol/messages/list-config-resources-request.ts'
import { LIST_CONFIG_RESOURCES_RESPONSE } from '../../../src/kafka/protocol/messages/list-config-resources-response.ts'
import { DESCRIBE_DELEGATION_TOKEN_REQUEST } from '../../../src/kafka/protocol/messages/describe-delegation-token-request.ts'
import { DESCRIBE_DELEGATION_TOKEN_RESPONSE } from '../../../src/kafka/protocol/messages/describe-delegation-token-response.ts'
import { DESCRIBE_QUORUM_REQUEST } from '../../../src/kafka/protocol/messages/describe-quorum-request.ts'
import { DESCRIBE_QUORUM_RESPONSE } from '../../../src/kafka/protocol/messages/describe-quorum-response.ts'
import { DESCRIBE_USER_SCRAM_CREDENTIALS_REQUEST } from '../../../src/kafka/protocol/messages/describe-user-scram-credentials-request.ts'
import { DESCRIBE_USER_SCRAM_CREDENTIALS_RESPONSE } from '../../../src/kafka/protocol/messages/describe-user-scram-credentials-response.ts'
import { EXPIRE_DELEGATION_TOKEN_REQUEST } from '../../../src/kafka/protocol/messages/expire-delegation-token-request.ts'
import { EXPIRE_DELEGATION_TOKEN_RESPONSE } from '../../../src/kafka/protocol/messages/expire-delegation-token-response.ts'
import { LIST_GROUPS_REQUEST } from '../../../src/kafka/protocol/messages/list-groups-request.ts'
import { LIST_GROUPS_RESPONSE } from '../../../src/kafka/protocol/messages/list-groups-response.ts'
import { METADATA_REQUEST } from '../../../src/kafka/protocol/messages/metadata-request.ts'
import { METADATA_RESPONSE } from '../../../src/kafka/protocol/messages/metadata-response.ts'
import { OFFSET_COMMIT_REQUEST } from '../../../src/kafka/protocol/messages/offset-commit-request.ts'
import { OFFSET_COMMIT_RESPONSE } from '../../../src/kafka/protocol/messages/offset-commit-response.ts'
import { RENEW_DELEGATION_TOKEN_REQUEST } from '../../../src/kafka/protocol/messages/renew-delegation-token-request.ts'
import { RENEW_DELEGATION_TOKEN_RESPONSE } from '../../../src/kafka/protocol/messages/renew-delegation-token-response.ts'
import { UNREGISTER_BROKER_REQUEST } from '../../../src/kafka/protocol/messages/unregister-broker-request.ts'
import { UNREGISTER_BROKER_RESPONSE } from '../../../src/kafka/protocol/messages/unregister-broker-response.ts'
import { UPDATE_FEATURES_REQUEST } from '../../../src/kafka/protocol/messages/update-features-request.ts'
import { UPDATE_FEATURES_RESPONSE } from '../../../src/kafka/protocol/messages/update-features-response.ts'
import type { RawClient } from './raw-client.ts'

/** What a Kafka 4.1.0 answers, recorded by test/interop/serve/raw-admin.test.ts. */
export const ADMIN_ANSWERS = fileURLToPath(
  new URL('../../../fixtures/expected/admin-answers-4.1.0.json', import.meta.url),
)

/** One request, the same for every broker but for its log directory. */
export interface AdminStep {
  readonly label: string
  /** Asked twice it is answered the same. */
  readonly isRepeatable: boolean
  readonly ask: (client: RawClient, logDir: string) => Promise<unknown>
}

function step<Request, Response>(
  label: string,
  request: Message<Request>,
  response: Message<Response>,
  version: number,
  body: Request | ((logDir: string) => Request),
): AdminStep {
  return {
    label: `${label}, ${request.name} ${version}`,
    isRepeatable: /^(?:Describe|List|Metadata|OffsetCommit)/.test(request.name),
    ask: async (client, logDir) => {
      const value = body instanceof Function ? body(logDir) : body
      return masked(await client.call({ request, response }, version, value), logDir)
    },
  }
}

/** What differs from broker to broker by its nature. */
const MASKED: readonly string[] = [
  ...['logEndOffset', 'lastFetchTimestamp', 'lastCaughtUpTimestamp', 'highWatermark'],
  ...['leaderEpoch', 'replicaDirectoryId', 'listeners', 'clusterId', 'topicId', 'host', 'port'],
]

/** Lists in the order of a hash table whose keys hash differently in every process, or of a Scala map. */
const UNORDERED: readonly string[] = ['configs', 'credentialInfos', 'partitions']

/** An answer as JSON. */
function masked(value: unknown, logDir: string, isUnordered = false): unknown {
  if (typeof value === 'string') return value.replaceAll(logDir, 'ROOT')
  if (typeof value === 'bigint') return `${value}n`
  if (Buffer.isBuffer(value)) return value.toString('hex')
  if (Array.isArray(value)) {
    const items = value.map((item) => masked(item, logDir))
    const textOf = (item: unknown): string => JSON.stringify(item)
    return isUnordered ? items.sort((a, b) => (textOf(a) < textOf(b) ? -1 : 1)) : items
  }
  if (typeof value !== 'object' || value === null) return value
  const fields = Object.entries(value).filter(([, field]) => field !== undefined)
  return Object.fromEntries(
    fields.map(([name, field]) => [
      name,
      MASKED.includes(name) ? '…' : masked(field, logDir, UNORDERED.includes(name)),
    ]),
  )
}

const quotas = (
  label: string,
  entity: readonly (readonly [string, string | null])[],
  ops: readonly (readonly [string, number | undefined])[],
  validateOnly = false,
): AdminStep =>
  step(label, ALTER_CLIENT_QUOTAS_REQUEST, ALTER_CLIENT_QUOTAS_RESPONSE, 1, {
    entries: [
      {
        entity: entity.map(([entityType, entityName]) => ({ entityType, entityName })),
        ops: ops.map(([key, value]) => ({ key, value: value ?? 0, remove: value === undefined })),
      },
    ],
    validateOnly,
  })

const describeQuotas = (
  label: string,
  components: readonly (readonly [type: string, matchType: number, match: string | null])[],
  strict = false,
): AdminStep =>
  step(label, DESCRIBE_CLIENT_QUOTAS_REQUEST, DESCRIBE_CLIENT_QUOTAS_RESPONSE, 1, {
    components: components.map(([entityType, matchType, match]) => ({
      entityType,
      matchType,
      match,
    })),
    strict,
  })

const scram = (
  label: string,
  deletions: readonly (readonly [name: string, mechanism: number])[],
  upsertions: readonly (readonly [name: string, mechanism: number, iterations: number])[],
): AdminStep =>
  step(label, ALTER_USER_SCRAM_CREDENTIALS_REQUEST, ALTER_USER_SCRAM_CREDENTIALS_RESPONSE, 0, {
    deletions: deletions.map(([name, mechanism]) => ({ name, mechanism })),
    upsertions: upsertions.map(([name, mechanism, iterations]) => ({
      name,
      mechanism,
      iterations,
      salt: Buffer.from('salt'),
      saltedPassword: Buffer.alloc(32, 7),
    })),
  })

const describeScram = (label: string, users: readonly string[] | null): AdminStep =>
  step(
    label,
    DESCRIBE_USER_SCRAM_CREDENTIALS_REQUEST,
    DESCRIBE_USER_SCRAM_CREDENTIALS_RESPONSE,
    0,
    { users: users === null ? null : users.map((name) => ({ name })) },
  )

const features = (
  label: string,
  version: number,
  updates: readonly (readonly [feature: string, level: number, upgradeType?: number])[],
  options: { readonly allowDowngrade?: boolean; readonly validateOnly?: boolean } = {},
): AdminStep =>
  step(label, UPDATE_FEATURES_REQUEST, UPDATE_FEATURES_RESPONSE, version, {
    timeoutMs: 10_000,
    featureUpdates: updates.map(([feature, maxVersionLevel, upgradeType = 1]) => ({
      feature,
      maxVersionLevel,
      allowDowngrade: options.allowDowngrade ?? false,
      upgradeType: version === 0 ? 1 : upgradeType,
    })),
    validateOnly: options.validateOnly ?? false,
  })

const quorum = (label: string, version: number, topic: string, partition: number): AdminStep =>
  step(label, DESCRIBE_QUORUM_REQUEST, DESCRIBE_QUORUM_RESPONSE, version, {
    topics: [{ topicName: topic, partitions: [{ partitionIndex: partition }] }],
  })

const move = (label: string, dirOf: (logDir: string) => string, topic: string): AdminStep =>
  step(label, ALTER_REPLICA_LOG_DIRS_REQUEST, ALTER_REPLICA_LOG_DIRS_RESPONSE, 2, (logDir) => ({
    dirs: [{ path: dirOf(logDir), topics: [{ name: topic, partitions: [0, 9] }] }],
  }))

const metadata = (version: number): AdminStep =>
  step('the operations that are asked for', METADATA_REQUEST, METADATA_RESPONSE, version, {
    topics: ['orders', 'unknown', 'not/valid'].map((name) => ({
      topicId: 'AAAAAAAAAAAAAAAAAAAAAA',
      name,
    })),
    allowAutoTopicCreation: false,
    includeClusterAuthorizedOperations: version <= 10,
    includeTopicAuthorizedOperations: true,
  })

const USER = ['user', 'alice'] as const
const CLIENT = ['client-id', 'app'] as const

/** Kafka: clients/admin/AlterConfigOp.java */
const SET = 0
const REMOVE = 1
const APPEND = 2
const [BROKER, METRICS, GROUP] = [4, 16, 32]

const configure = (
  label: string,
  resourceType: number,
  resourceName: string,
  configs: readonly (readonly [name: string, operation: number, value: string | null])[],
): AdminStep =>
  step(label, INCREMENTAL_ALTER_CONFIGS_REQUEST, INCREMENTAL_ALTER_CONFIGS_RESPONSE, 1, {
    resources: [
      {
        resourceType,
        resourceName,
        configs: configs.map(([name, configOperation, value]) => ({
          name,
          configOperation,
          value,
        })),
      },
    ],
    validateOnly: false,
  })

const settings = (
  label: string,
  resourceType: number,
  resourceName: string,
  configurationKeys: readonly string[] | null = null,
): AdminStep =>
  step(label, DESCRIBE_CONFIGS_REQUEST, DESCRIBE_CONFIGS_RESPONSE, 4, {
    resources: [{ resourceType, resourceName, configurationKeys }],
    includeSynonyms: true,
    includeDocumentation: false,
  })

/** Administration of what is not a topic, in an order in which each step can see the ones before. */
export const ADMIN_STEPS: readonly AdminStep[] = [
  step('a topic', CREATE_TOPICS_REQUEST, CREATE_TOPICS_RESPONSE, 7, {
    topics: [
      { name: 'orders', numPartitions: 1, replicationFactor: 1, assignments: [], configs: [] },
    ],
    timeoutMs: 10_000,
    validateOnly: false,
  }),
  step('operations that are not asked for', METADATA_REQUEST, METADATA_RESPONSE, 8, {
    topics: [{ topicId: 'AAAAAAAAAAAAAAAAAAAAAA', name: 'orders' }],
    allowAutoTopicCreation: false,
    includeClusterAuthorizedOperations: false,
    includeTopicAuthorizedOperations: false,
  }),
  metadata(8),
  metadata(9),
  metadata(10),
  metadata(12),
  quorum('the quorum', 0, '__cluster_metadata', 0),
  quorum('the quorum', 1, '__cluster_metadata', 0),
  quorum('the quorum', 2, '__cluster_metadata', 0),
  quorum('the quorum of another partition', 2, '__cluster_metadata', 1),
  quorum('the quorum of a topic', 1, 'orders', 0),
  quotas('quotas of a user', [USER], [['producer_byte_rate', 1000]]),
  quotas('quotas of a client', [CLIENT], [['request_percentage', 12.5]]),
  quotas('quotas of both', [USER, CLIENT], [['consumer_byte_rate', 5]]),
  quotas('quotas of the default user', [['user', null]], [['controller_mutation_rate', 1.5]]),
  quotas('quotas of an address', [['ip', '10.1.2.3']], [['connection_creation_rate', 3]]),
  quotas('only validated', [['user', 'bob']], [['producer_byte_rate', 1]], true),
  quotas('no entity', [], [['producer_byte_rate', 1]]),
  quotas('an empty name', [['user', '']], [['producer_byte_rate', 1]]),
  quotas('an unknown type', [['team', 'a']], [['producer_byte_rate', 1]]),
  quotas('an address and a user', [USER, ['ip', '10.1.2.3']], [['connection_creation_rate', 3]]),
  quotas('an unknown quota', [USER], [['nonsense', 1]]),
  quotas("another entity's quota", [USER], [['connection_creation_rate', 1]]),
  quotas('zero', [USER], [['producer_byte_rate', 0]]),
  quotas('a fraction', [USER], [['producer_byte_rate', 1.5]]),
  quotas('too large', [['ip', null]], [['connection_creation_rate', 3e9]]),
  quotas('removed although not set', [['user', 'carol']], [['producer_byte_rate', undefined]]),
  describeQuotas('all quotas', []),
  describeQuotas('of any user', [['user', 2, null]]),
  describeQuotas('of any user alone', [['user', 2, null]], true),
  describeQuotas('of the default user', [['user', 1, null]]),
  describeQuotas('of one user', [['user', 0, 'alice']], true),
  describeQuotas('of an exact nobody', [['user', 0, null]]),
  describeQuotas('of a named default', [['user', 1, 'alice']]),
  describeQuotas('a type twice', [
    ['user', 2, null],
    ['user', 1, null],
  ]),
  describeQuotas('an unknown type', [['team', 2, null]]),
  describeQuotas('an empty type', [['', 2, null]]),
  describeQuotas('an unknown match', [['user', 7, null]]),
  describeQuotas('an address and a user', [
    ['user', 2, null],
    ['ip', 2, null],
  ]),
  quotas('removed', [USER], [['producer_byte_rate', undefined]]),
  describeQuotas('what is left', [['user', 0, 'alice']]),
  scram(
    'users',
    [],
    [
      ['alice', 1, 4096],
      ['bob', 2, 16_384],
    ],
  ),
  scram(
    'wrong users',
    [['nobody', 1]],
    [
      ['', 1, 4096],
      ['few', 1, 4095],
      ['many', 1, 16_385],
      ['odd', 3, 4096],
    ],
  ),
  scram('the same user twice', [['alice', 1]], [['alice', 1, 8192]]),
  describeScram('all users', null),
  describeScram('one, one twice, one unknown', ['alice', 'bob', 'bob', 'nobody']),
  // In two requests: Kafka's brokers lose a credential that is set together with the removal of its mechanism's last one.
  scram('removed', [['bob', 2]], []),
  scram('a second mechanism', [], [['alice', 2, 4096]]),
  describeScram('what is left', []),
  step('an ACL', CREATE_ACLS_REQUEST, CREATE_ACLS_RESPONSE, 3, {
    creations: [1, 2].map((operation) => ({
      resourceType: 2,
      resourceName: 'orders',
      resourcePatternType: 3,
      principal: 'User:alice',
      host: '*',
      operation: operation + 2,
      permissionType: 3,
    })),
  }),
  step('no ACL', DELETE_ACLS_REQUEST, DELETE_ACLS_RESPONSE, 3, {
    filters: [
      {
        resourceTypeFilter: 2,
        resourceNameFilter: 'orders',
        patternTypeFilter: 3,
        principalFilter: null,
        hostFilter: null,
        operation: 1,
        permissionType: 1,
      },
    ],
  }),
  step('a token', CREATE_DELEGATION_TOKEN_REQUEST, CREATE_DELEGATION_TOKEN_RESPONSE, 3, {
    ownerPrincipalType: null,
    ownerPrincipalName: null,
    renewers: [],
    maxLifetimeMs: -1n,
  }),
  step('a token', RENEW_DELEGATION_TOKEN_REQUEST, RENEW_DELEGATION_TOKEN_RESPONSE, 2, {
    hmac: Buffer.from('x'),
    renewPeriodMs: -1n,
  }),
  step('a token', EXPIRE_DELEGATION_TOKEN_REQUEST, EXPIRE_DELEGATION_TOKEN_RESPONSE, 2, {
    hmac: Buffer.from('x'),
    expiryTimePeriodMs: -1n,
  }),
  step('tokens', DESCRIBE_DELEGATION_TOKEN_REQUEST, DESCRIBE_DELEGATION_TOKEN_RESPONSE, 3, {
    owners: null,
  }),
  step('a broker', UNREGISTER_BROKER_REQUEST, UNREGISTER_BROKER_RESPONSE, 0, { brokerId: 7 }),
  move('where it is', (logDir) => logDir, 'orders'),
  move('elsewhere', () => '/nowhere', 'orders'),
  move('too long', (logDir) => logDir, 'x'.repeat(220)),
  move('unknown', (logDir) => logDir, 'unknown'),
  features('the same level', 1, [['group.version', 1]]),
  features('the same level', 2, [['group.version', 1]]),
  features('down without asking for it', 1, [['group.version', 0]]),
  features('up as a downgrade', 1, [['metadata.version', 27, 2]]),
  features('an unknown type', 1, [['group.version', 1, 0]]),
  features('an unknown feature', 1, [['nonsense', 1]]),
  features('below zero', 1, [['group.version', -1]]),
  features('metadata down', 1, [['metadata.version', 22, 2]]),
  features('metadata down unsafely', 1, [['metadata.version', 22, 3]]),
  features('only validated', 2, [['group.version', 0, 2]], { validateOnly: true }),
  features('down', 0, [['group.version', 0]], { allowDowngrade: true }),
  features('one of two is wrong', 2, [
    ['group.version', 1],
    ['transaction.version', 99],
  ]),
  features('up', 2, [['group.version', 1]]),
  settings('the settings of a group without any', GROUP, 'g'),
  configure('settings of a group', GROUP, 'g', [
    ['consumer.session.timeout.ms', SET, '50000'],
    ['share.auto.offset.reset', SET, 'by_duration:PT1H'],
  ]),
  ...(
    [
      ['an unknown setting', 'nonsense', '1'],
      ['no number', 'consumer.session.timeout.ms', 'x'],
      ['too small', 'consumer.session.timeout.ms', '44999'],
      ['too large', 'consumer.heartbeat.interval.ms', '15001'],
      ['below its own limit', 'share.record.lock.duration.ms', '999'],
      ['below the limit of the broker', 'share.record.lock.duration.ms', '1000'],
      ['an unknown level', 'share.isolation.level', 'none'],
      ['no place to begin', 'share.auto.offset.reset', 'by_duration:1h'],
      ['standby replicas', 'streams.num.standby.replicas', '3'],
    ] as const
  ).map(([label, name, value]) =>
    configure(`of a group: ${label}`, GROUP, 'g', [[name, SET, value]]),
  ),
  configure('of a group: no list', GROUP, 'g', [['share.isolation.level', APPEND, 'x']]),
  configure('of no group', GROUP, '', [['consumer.session.timeout.ms', SET, '50000']]),
  settings('the settings of a group', GROUP, 'g'),
  settings('the settings of no group', GROUP, ''),
  settings('of a subscription that is not there', METRICS, 'm'),
  configure('a subscription', METRICS, 'm', [
    ['metrics', SET, 'org.apache.kafka.,x'],
    ['interval.ms', SET, '1000'],
    ['match', SET, 'client_id=app-.*'],
  ]),
  configure('a list that is appended to', METRICS, 'm', [['metrics', APPEND, 'y']]),
  ...(
    [
      ['an unknown setting', 'nonsense', '1'],
      ['no number', 'interval.ms', 'x'],
      ['too short', 'interval.ms', '99'],
      ['an unknown match', 'match', 'colour=red'],
      ['no expression', 'match', 'client_id=('],
    ] as const
  ).map(([label, name, value]) =>
    configure(`of a subscription: ${label}`, METRICS, 'm', [[name, SET, value]]),
  ),
  configure('of no subscription', METRICS, '', [['interval.ms', SET, '1000']]),
  settings('of a subscription', METRICS, 'm'),
  step(
    'resources with settings',
    LIST_CONFIG_RESOURCES_REQUEST,
    LIST_CONFIG_RESOURCES_RESPONSE,
    1,
    {
      resourceTypes: [GROUP, METRICS],
    },
  ),
  configure('a setting that is removed', GROUP, 'g', [['share.auto.offset.reset', REMOVE, null]]),
  configure('the last that is removed', GROUP, 'g', [
    ['consumer.session.timeout.ms', REMOVE, null],
  ]),
  step('subscriptions alone', LIST_CONFIG_RESOURCES_REQUEST, LIST_CONFIG_RESOURCES_RESPONSE, 0, {
    resourceTypes: [],
  }),
  ...['', '1'].flatMap((node) =>
    [
      ['ssl.client.auth', 'required'],
      ['ssl.keystore.location', '/nowhere'],
      ['ssl.cipher.suites', 'a'],
      ['sasl.enabled.mechanisms', 'PLAIN'],
      ['sasl.jaas.config', 'x'],
      ['sasl.login.class', 'x'],
      ['listener.name.plaintext.max.connections', '5'],
      ['listener.name.plaintext.connections.max.reauth.ms', '5'],
      ['listener.name.other.sasl.enabled.mechanisms', 'PLAIN'],
      ['a.name.of.nobody', 'x'],
      ['num.partitions', '3'],
    ].map(([name = '', value = '']) =>
      configure(`of a broker: ${name} of "${node}"`, BROKER, node, [[name, SET, value]]),
    ),
  ),
  settings('settings of a broker by name, one of them unknown', BROKER, '1', [
    ...['ssl.keystore.password', 'log.cleaner.io.max.bytes.per.second', 'nonsense'],
    ...['sasl.mechanism.inter.broker.protocol', 'controller.quorum.fetch.timeout.ms'],
  ]),
  step('a group', OFFSET_COMMIT_REQUEST, OFFSET_COMMIT_RESPONSE, 9, {
    groupId: 'simple',
    generationIdOrMemberEpoch: -1,
    memberId: '',
    groupInstanceId: null,
    retentionTimeMs: -1n,
    topics: [
      {
        name: 'orders',
        topicId: 'AAAAAAAAAAAAAAAAAAAAAA',
        partitions: [
          {
            partitionIndex: 0,
            committedOffset: 1n,
            committedLeaderEpoch: -1,
            committedMetadata: '',
          },
        ],
      },
    ],
  }),
  step('groups with their types', LIST_GROUPS_REQUEST, LIST_GROUPS_RESPONSE, 5, {
    statesFilter: [],
    typesFilter: [],
  }),
]
