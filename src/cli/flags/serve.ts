import { Flags } from '@oclif/core'
import { clusterBrokerFlags } from './cluster.ts'
import { configFlag } from './common.ts'
import { LOG_FORMATS } from '../log-lines.ts'
import { parseInitialTopic } from './parse.ts'
import { parseHostPort, type HostPort } from '../../base/text/host-port.ts'

export const DEFAULT_LISTEN = '127.0.0.1:9092'
/**
 * The default address of a broker that runs beside a child command (`serve -- COMMAND`). Port 0
 * takes any free port.
 */
export const FREE_PORT = '127.0.0.1:0'

/** The flags that only a single node can use, and that a broker in a cluster refuses. */
export const SINGLE_NODE_FLAGS = [
  'read-only',
  'adopt',
  'release-version',
  'topic',
  'schema-registry-port',
] as const

const addressFlag = Flags.custom<HostPort>({
  helpValue: 'HOST:PORT',
  parse: (text) => Promise.resolve(parseHostPort(text)),
})

/** The flags of the `serve` command. */
export const serveFlags = {
  'config-file': Flags.string({
    summary: 'Read configs from a Kafka server.properties; flags override them.',
    helpValue: 'FILE',
  }),
  listen: addressFlag({
    summary: `Listen on this address; port 0 takes a free one [default: ${DEFAULT_LISTEN}].`,
  }),
  advertise: addressFlag({
    summary: 'Advertise this address to clients [default: the one it listens on].',
  }),
  topic: Flags.custom<string[]>({
    summary:
      'Create this topic if it is missing, by default with num.partitions partitions; repeatable.',
    helpValue: 'NAME[:PARTITIONS]',
    multiple: true,
    multipleNonGreedy: true,
    parse: (text) => {
      parseInitialTopic(text)
      // oclif types the parser of a repeatable flag by the whole list, but calls it for each value.
      return Promise.resolve(text as unknown as string[])
    },
  })(),
  'read-only': Flags.boolean({ summary: 'Write nothing, and reject requests that would write.' }),
  'to-end': Flags.boolean({
    summary: 'Serve records after the high watermark too.',
    dependsOn: ['read-only'],
  }),
  'accept-loss': Flags.boolean({
    summary: 'Start, or with --read-only serve, even if records are lost or would be.',
  }),
  'no-backup': Flags.boolean({ summary: 'Keep no backup of what recovery truncates.' }),
  adopt: Flags.string({
    summary: 'Copy the partitions into a new log directory NEW, and serve that.',
    description:
      'Use this for the directory of a Kafka with ZooKeeper, or of one node of a cluster. "kafkats adopt" has more options.',
    helpValue: 'NEW',
    exclusive: ['read-only'],
  }),
  'release-version': Flags.string({
    summary: 'Format a new directory for this release of Kafka [default: 4.4].',
    helpValue: 'RELEASE',
    exclusive: ['read-only'],
  }),
  brokers: Flags.integer({
    summary: 'Run a test cluster of N brokers and a controller in this process.',
    description:
      'Broker 1 has the ports of --listen and --advertise, and the others have the following ones. DIR gets the log directories broker1, broker2, and so on. Topics have three replicas, or N if that is fewer.',
    helpValue: 'N',
    helpGroup: 'TEST CLUSTER',
    min: 1,
    exclusive: [
      ...['accept-loss', 'adopt', 'bootstrap-controller'],
      ...['config-file', 'metrics', 'no-backup', 'read-only', 'release-version'],
    ],
  }),
  control: addressFlag({
    summary: 'Serve an HTTP endpoint on loopback with which tests inject faults.',
    description:
      'It makes requests fail, and with --brokers it stops, kills and isolates brokers and moves leaders; docs/reference/test-broker.md lists its paths. A command after "--" finds it in KAFKATS_CONTROL_URL.',
    helpGroup: 'TEST CLUSTER',
  }),
  'control-file': Flags.string({
    summary: 'Write the URL of --control to FILE when ready; FILE is removed at the end.',
    helpValue: 'FILE',
    helpGroup: 'TEST CLUSTER',
    dependsOn: ['control'],
  }),
  'bootstrap-controller': Flags.string({
    summary: 'Join the cluster of these controllers, separated by commas.',
    helpValue: 'HOST:PORT',
    helpGroup: 'CLUSTER',
    relationships: [{ type: 'some', flags: ['node-id', 'config-file'] }],
    exclusive: [...SINGLE_NODE_FLAGS],
  }),
  'node-id': Flags.integer({
    summary: 'Use this node id in the cluster.',
    helpValue: 'N',
    helpGroup: 'CLUSTER',
    min: 0,
    max: 2_147_483_647,
    relationships: [{ type: 'some', flags: ['bootstrap-controller', 'config-file'] }],
  }),
  rack: Flags.string({
    summary: 'Register in this rack, so that replicas are spread over racks.',
    helpValue: 'NAME',
    helpGroup: 'CLUSTER',
    relationships: [{ type: 'some', flags: ['bootstrap-controller', 'config-file'] }],
  }),
  ...clusterBrokerFlags,
  'ready-file': Flags.string({
    summary: 'Write HOST:PORT to FILE when ready; FILE is removed at the end.',
    helpValue: 'FILE',
  }),
  'schema-registry-port': Flags.integer({
    summary: 'Serve a Schema Registry on this port; 0 takes a free one.',
    description:
      'It has the host, the TLS and the users of the broker, and keeps its schemas in the topic _schemas. A command after "--" finds it in SCHEMA_REGISTRY_URL. docs/schema-registry.md explains its use.',
    helpValue: 'N',
    min: 0,
    max: 65_535,
  }),
  metrics: addressFlag({
    summary: 'Serve /metrics for Prometheus, and /health, on this address.',
  }),
  'log-format': Flags.option({
    summary: 'Log the message alone, with its time and level, or as JSON.',
    options: LOG_FORMATS,
    default: 'plain' as const,
  })(),
  'broker-config': configFlag({
    summary: 'Set a broker config by its Kafka name; repeatable.',
    description:
      'Limits that Kafka does not have begin with "kafkats.max.", as in kafkats.max.groups=500000. docs/limits.md lists them.',
  }),
  config: configFlag({
    summary: 'Set the default of a topic config by its Kafka name; repeatable.',
  }),
  'tls-cert': Flags.string({
    summary: 'Serve TLS with this certificate chain (PEM).',
    helpValue: 'FILE',
    helpGroup: 'SECURITY',
    dependsOn: ['tls-key'],
  }),
  'tls-key': Flags.string({
    summary: 'Use this private key (PEM) for the certificate.',
    helpValue: 'FILE',
    helpGroup: 'SECURITY',
    dependsOn: ['tls-cert'],
  }),
  'sasl-users': Flags.string({
    summary: 'Require SASL authentication, and read the users from this file.',
    helpValue: 'FILE',
    helpGroup: 'SECURITY',
  }),
  'allow-cleartext-passwords': Flags.boolean({
    summary: 'Accept PLAIN without TLS.',
    helpGroup: 'SECURITY',
    dependsOn: ['sasl-users'],
  }),
  'allow-anonymous': Flags.boolean({
    summary: 'Accept clients without authentication on an address other than loopback.',
    helpGroup: 'SECURITY',
  }),
}
