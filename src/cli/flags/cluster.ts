import { Flags } from '@oclif/core'
import { readFileSync } from 'node:fs'
import { InvalidArgumentError } from '../../errors.ts'
import { commaList } from '../../text/comma-list.ts'
import { readTextFile } from '../../text/text-file.ts'
import { printNote } from '../note.ts'

const MECHANISMS = ['PLAIN', 'SCRAM-SHA-256', 'SCRAM-SHA-512'] as const
const PROTOCOLS = ['PLAINTEXT', 'SSL', 'SASL_PLAINTEXT', 'SASL_SSL'] as const
const ADDRESS = /^(\[[0-9a-f:.]+\]|[^\s:/,@[\]]+):\d{1,5}$/i

/** @param address the flag that names the nodes */
const connectionFlagsFor = (address: 'bootstrap-server' | 'bootstrap-controller') => ({
  'tls-ca': Flags.string({
    summary: 'Connect with TLS and trust the authorities in FILE (PEM).',
    helpValue: 'FILE',
    helpGroup: 'CLUSTER',
    dependsOn: [address],
  }),
  'sasl-user': Flags.string({
    summary: 'Log in as this user.',
    helpValue: 'NAME',
    helpGroup: 'CLUSTER',
    dependsOn: [address, 'sasl-password-file'],
  }),
  'sasl-password-file': Flags.string({
    summary: "Read the user's password from FILE.",
    helpValue: 'FILE',
    helpGroup: 'CLUSTER',
    dependsOn: ['sasl-user'],
  }),
  'sasl-mechanism': Flags.option({
    summary: 'Log in with this mechanism [default: SCRAM-SHA-512].',
    options: MECHANISMS,
    helpGroup: 'CLUSTER',
    dependsOn: ['sasl-user'],
  })(),
})

/** How to connect to the cluster of `--bootstrap-server`; spread them into `flags`. */
export const connectionFlags = connectionFlagsFor('bootstrap-server')
/** The same for the nodes of `--bootstrap-controller`. */
const nodeConnectionFlags = connectionFlagsFor('bootstrap-controller')
export const controllerFlags = {
  'bootstrap-controller': Flags.string({
    summary: 'Ask the controllers of this running cluster.',
    helpValue: 'HOST:PORT',
    helpGroup: 'CLUSTER',
  }),
  ...nodeConnectionFlags,
}

/** How a broker connects to the other nodes of its cluster; spread them into `flags`. */
export const clusterBrokerFlags = {
  ...nodeConnectionFlags,
  'controller-protocol': Flags.option({
    summary: 'Protocol of the controllers [default: that of the brokers].',
    options: PROTOCOLS,
    helpGroup: 'CLUSTER',
    dependsOn: ['bootstrap-controller'],
  })(),
  'controller-mechanism': Flags.option({
    summary: 'Log in to the controllers with this mechanism [default: that of the brokers].',
    options: MECHANISMS,
    helpGroup: 'CLUSTER',
    dependsOn: ['sasl-user'],
  })(),
  'listener-name': Flags.string({
    summary: 'Name of the listener between brokers [default: its protocol].',
    helpValue: 'NAME',
    helpGroup: 'CLUSTER',
    dependsOn: ['bootstrap-controller'],
  }),
}

/** A topic of a running cluster instead of a directory; spread them into `flags`. */
export const clusterFlags = {
  'bootstrap-server': Flags.string({
    summary: 'Work on a topic of this running cluster instead of a directory.',
    helpValue: 'HOST:PORT',
    helpGroup: 'CLUSTER',
    dependsOn: ['topic'],
  }),
  topic: Flags.string({
    summary: 'Use this topic, of the log directory or the cluster.',
    helpValue: 'NAME',
    helpGroup: 'TOPIC',
  }),
  partition: Flags.integer({
    summary: 'Use only this partition of the topic.',
    helpValue: 'N',
    helpGroup: 'TOPIC',
    min: 0,
    dependsOn: ['topic'],
  }),
  ...connectionFlags,
}

interface ConnectionFlags {
  readonly 'tls-ca'?: string | undefined
  readonly 'sasl-user'?: string | undefined
  readonly 'sasl-password-file'?: string | undefined
  readonly 'sasl-mechanism'?: (typeof MECHANISMS)[number] | undefined
}

interface ClusterFlags extends ConnectionFlags {
  readonly 'bootstrap-server'?: string | undefined
  readonly topic?: string | undefined
  readonly partition?: number | undefined
}

/** How to connect and log in to a node. */
export interface Credentials {
  readonly tlsCa: Buffer | undefined
  readonly sasl:
    | {
        readonly mechanism: (typeof MECHANISMS)[number]
        readonly user: string
        readonly password: string
      }
    | undefined
}

/** How to connect to a cluster. */
export interface Connection extends Credentials {
  readonly bootstrap: string
}

/** A topic of a cluster, and how to connect. */
export interface ClusterTarget extends Connection {
  readonly topic: string
  readonly partition: number | undefined
}

/** The topic that the flags name; undefined if they name none. Throws InvalidArgumentError for an invalid address. */
export function clusterTargetOf(flags: ClusterFlags): ClusterTarget | undefined {
  const { 'bootstrap-server': bootstrap, topic, partition } = flags
  if (bootstrap === undefined || topic === undefined) return undefined
  return { ...connectionOf(bootstrap, flags), topic, partition }
}

/** Throws InvalidArgumentError for an invalid address. */
export function connectionOf(bootstrap: string, flags: ConnectionFlags): Connection {
  const addresses = commaList(bootstrap)
  if (addresses.length === 0 || !addresses.every((address) => ADDRESS.test(address))) {
    throw new InvalidArgumentError(
      `"${bootstrap}" is not the address of a broker: give --bootstrap-server HOST:PORT`,
    )
  }
  return { bootstrap: addresses.join(), ...credentialsOf(flags) }
}

export function credentialsOf(flags: ConnectionFlags): Credentials {
  const { 'tls-ca': ca, 'sasl-user': user, 'sasl-password-file': file } = flags
  return {
    tlsCa: ca === undefined ? undefined : readFileSync(ca),
    sasl:
      user === undefined || file === undefined
        ? undefined
        : {
            mechanism: flags['sasl-mechanism'] ?? 'SCRAM-SHA-512',
            user,
            password: readTextFile(file, printNote).replace(/\n$/, ''),
          },
  }
}

/**
 * The same for the controllers of a broker that connects to the others with `credentials`.
 * @throws InvalidArgumentError if their protocol needs more
 */
export function controllerCredentialsOf(
  { tlsCa, sasl }: Credentials,
  flags: {
    readonly 'controller-protocol'?: (typeof PROTOCOLS)[number] | undefined
    readonly 'controller-mechanism'?: (typeof MECHANISMS)[number] | undefined
  },
): Credentials {
  const { 'controller-protocol': protocol, 'controller-mechanism': mechanism } = flags
  const login = sasl && { ...sasl, mechanism: mechanism ?? sasl.mechanism }
  if (protocol === undefined) return { tlsCa, sasl: login }
  const [needsTls, needsLogin] = [protocol.endsWith('SSL'), protocol.startsWith('SASL_')]
  const missing =
    needsTls && tlsCa === undefined
      ? '--tls-ca'
      : needsLogin && login === undefined
        ? '--sasl-user'
        : undefined
  if (missing !== undefined) {
    throw new InvalidArgumentError(`${protocol} needs ${missing}`)
  }
  return { tlsCa: needsTls ? tlsCa : undefined, sasl: needsLogin ? login : undefined }
}

/** Throws InvalidArgumentError unless exactly one of a directory and a cluster is named. */
export function needOneTarget(paths: number, cluster: ClusterTarget | undefined): void {
  if (paths === 0 && cluster === undefined) {
    throw new InvalidArgumentError(
      'give the directory of a partition, or --bootstrap-server and --topic',
    )
  }
  if (paths > 0 && cluster !== undefined) {
    throw new InvalidArgumentError('a directory and --bootstrap-server exclude each other')
  }
}
