/**
 * The runtime types of the options of `startBroker`, `Broker.start` and `startCluster`, against
 * which `checkedOptions` (base/text/options.ts) validates them.
 */
import {
  BOOLEAN,
  checkArgument,
  FUNCTION,
  internal,
  isPlainObject,
  OBJECT,
  objectOf,
  oneOf,
  type OptionType,
  type OptionTypes,
  PATH,
  required,
  STRING,
  WHOLE_NUMBER,
} from '../../base/text/options.ts'
import type { BrokerOptions, TlsIdentity } from '../broker-options.ts'
import type { SaslOptions } from '../security/authentication.ts'
import type { SaslUser } from '../security/users.ts'

/** A port may be a string of digits, because it often comes from an environment variable. */
const PORT: OptionType = {
  expected: 'a port from 0 to 65535',
  accepts: (value) =>
    ['number', 'string'].includes(typeof value) &&
    /^\d+$/.test(String(value)) &&
    Number(value) <= 65_535,
  checked: Number,
}

const CONFIG_VALUE: OptionType = {
  expected: 'a string',
  accepts: (value) => ['string', 'number', 'bigint', 'boolean'].includes(typeof value),
}

const CONFIGS = byName("{ 'min.insync.replicas': '2' }", (value, name) => {
  checkArgument(value, `the config ${name}`, CONFIG_VALUE)
  return String(value)
})

const TOPIC = objectOf(
  '{ partitions: 3 }',
  { partitions: WHOLE_NUMBER, config: CONFIGS, replicationFactor: WHOLE_NUMBER },
  // Hints for the names that Kafka's admin clients use for a new topic.
  {
    configEntries: 'did you mean config?',
    numPartitions: 'did you mean partitions?',
    replicaAssignment: 'create the topic with an admin client',
    replicas: 'did you mean replicationFactor?',
  },
)

const REGISTRY = objectOf('{ port, compatibility }', { port: PORT, compatibility: STRING })

const PEM: OptionType = {
  expected: 'PEM, as a string or a Buffer',
  accepts: (value) => [value].flat().every((each) => STRING.accepts(each) || Buffer.isBuffer(each)),
  isSecret: true,
}
const PASSWORD: OptionType = { ...STRING, isSecret: true }

const TLS = objectOf('{ cert, key }', {
  cert: required(PEM),
  key: required(PEM),
  passphrase: PASSWORD,
  minVersion: oneOf(['TLSv1', 'TLSv1.1', 'TLSv1.2', 'TLSv1.3']),
} satisfies OptionTypes<TlsIdentity>)

const USER = objectOf('{ name, password }', {
  name: required(STRING),
  password: PASSWORD,
  verifiers: objectOf("{ 'SCRAM-SHA-256': scramVerifier(…) }", {
    'SCRAM-SHA-256': { ...OBJECT, isSecret: true },
    'SCRAM-SHA-512': { ...OBJECT, isSecret: true },
  }),
  isPlainOnly: internal(BOOLEAN),
} satisfies OptionTypes<SaslUser>)

const SASL = objectOf('{ users: [{ name, password }] }', {
  users: required(listOf('a user of sasl', { ...USER, isSecret: true })),
  mechanisms: listOf('a mechanism of sasl', oneOf(['PLAIN', 'SCRAM-SHA-256', 'SCRAM-SHA-512'])),
  allowCleartextPasswords: BOOLEAN,
  isFromFile: internal(BOOLEAN),
} satisfies OptionTypes<SaslOptions>)

/** The options that a single broker and a test cluster both have. */
export const SHARED_OPTION_TYPES = {
  topics: byName('{ orders: { partitions: 3 } }', (topic, name) =>
    checkArgument(topic, `the topic ${name}`, TOPIC),
  ),
  dir: PATH,
  host: STRING,
  port: PORT,
  advertised: objectOf('{ host, port }', { host: required(STRING), port: required(PORT) }),
  brokerConfig: CONFIGS,
  config: CONFIGS,
  tls: { ...TLS, isSecret: true },
  sasl: { ...SASL, isSecret: true },
  allowAnonymous: BOOLEAN,
  acceptLoss: BOOLEAN,
  schemaRegistry: {
    expected: `true, or ${REGISTRY.expected}`,
    accepts: (value) => BOOLEAN.accepts(value) || REGISTRY.accepts(value),
    checked: (value, what) => (isPlainObject(value) ? checkArgument(value, what, REGISTRY) : value),
    // A user may mistakenly pass the URL of another registry, which may contain a login.
    isSecret: true,
  },
  clock: {
    expected: 'an object such as { now(), after(ms, run) }',
    accepts: (value) =>
      isPlainObject(value) && [value['now'], value['after']].every(FUNCTION.accepts),
  },
  onFailure: FUNCTION,
  onTaskFailure: FUNCTION,
} satisfies Partial<OptionTypes<BrokerOptions>>

export const BROKER_OPTION_TYPES: OptionTypes<BrokerOptions> = {
  ...SHARED_OPTION_TYPES,
  backup: BOOLEAN,
  lenientReplication: BOOLEAN,
  nodeId: WHOLE_NUMBER,
  readOnly: BOOLEAN,
  releaseVersion: STRING,
  toEnd: BOOLEAN,
  onClosed: FUNCTION,
  onOffline: FUNCTION,
  onWritability: FUNCTION,
}

/** Hints for option names that other libraries have, each saying what to use here. */
export const OPTION_HINTS: Readonly<Record<string, string>> = {
  acls: "brokerConfig switches ACLs on, with 'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer'",
  brokers: 'startCluster({ brokers: 3 }) starts several brokers',
  ssl: 'did you mean tls?',
}

/**
 * Returns the type of an object whose keys the user chooses. A value of undefined counts as absent.
 */
function byName(example: string, checked: (value: unknown, name: string) => unknown): OptionType {
  return {
    expected: `an object such as ${example}`,
    accepts: isPlainObject,
    checked: (object) => {
      const given = Object.entries(object as object).filter(([, value]) => value !== undefined)
      return Object.fromEntries(given.map(([name, value]) => [name, checked(value, name)]))
    },
  }
}

function listOf(what: string, type: OptionType): OptionType {
  return {
    expected: 'a list',
    accepts: Array.isArray,
    checked: (list) => (list as unknown[]).map((each) => checkArgument(each, what, type)),
    isSecret: true,
  }
}
