/**
 * The flags with which commands name a running cluster and log in to it, and the functions that
 * turn them into connection options.
 */
import { Flags } from '@oclif/core'
import { InvalidArgumentError } from '../../base/errors.ts'
import { commaList } from '../../base/text/comma-list.ts'
import { findTlsProtocol, isHostPort, withoutListener } from '../../base/text/host-port.ts'
import { pemBlocks, pemText } from '../../base/text/pem.ts'
import { readTextFile } from '../../base/text/text-file.ts'
import { type ConnectTo, parseConnectTo } from '../../base/text/connect-to.ts'
import { printNote } from '../note.ts'
import { topicFlags } from './topic.ts'

const MECHANISMS = ['PLAIN', 'SCRAM-SHA-256', 'SCRAM-SHA-512'] as const
const PROTOCOLS = ['PLAINTEXT', 'SSL', 'SASL_PLAINTEXT', 'SASL_SSL'] as const
/** The limit of `--retry-timeout`, one day. Node's timers overflow at 24 days. */
const MAX_RETRY_SECONDS = 86_400

type Mechanism = (typeof MECHANISMS)[number]
type AddressFlag = 'bootstrap-server' | 'bootstrap-controller'

/**
 * Returns the oclif options that allow a flag only together with one of the given address flags.
 */
const requiringAddress = (addresses: readonly AddressFlag[]) =>
  addresses.length === 1
    ? { dependsOn: [...addresses] }
    : { relationships: [{ type: 'some' as const, flags: [...addresses] }] }

/**
 * Returns the flags for TLS and SASL that clients and brokers share. They need one of the given
 * address flags.
 */
const loginFlagsFor = (...addresses: AddressFlag[]) => ({
  'tls-ca': Flags.string({
    summary: 'Connect with TLS and trust the CA certificates in FILE (PEM).',
    helpValue: 'FILE',
    helpGroup: 'CLUSTER',
    ...requiringAddress(addresses),
  }),
  'sasl-user': Flags.string({
    summary: 'Authenticate as this SASL user.',
    helpValue: 'NAME',
    helpGroup: 'CLUSTER',
    dependsOn: ['sasl-password-file'],
    relationships: [{ type: 'some', flags: addresses }],
  }),
  'sasl-password-file': Flags.string({
    summary: "Read the user's password from FILE.",
    helpValue: 'FILE',
    helpGroup: 'CLUSTER',
    dependsOn: ['sasl-user'],
  }),
  'sasl-mechanism': Flags.option({
    summary: 'Authenticate with this SASL mechanism [default: SCRAM-SHA-512].',
    options: MECHANISMS,
    helpGroup: 'CLUSTER',
    dependsOn: ['sasl-user'],
  })(),
})

/**
 * Returns all flags with which a client connects to the nodes that one of the given address flags
 * names.
 */
const clientFlagsFor = (...addresses: AddressFlag[]) => ({
  'command-config': Flags.string({
    summary: 'Connect with the configs in this client.properties or kcat.conf.',
    helpValue: 'FILE',
    helpGroup: 'CLUSTER',
    ...requiringAddress(addresses),
  }),
  tls: Flags.boolean({
    summary: "Connect with TLS and trust the system's CAs.",
    helpGroup: 'CLUSTER',
    ...requiringAddress(addresses),
  }),
  ...loginFlagsFor(...addresses),
  'connect-to': Flags.string({
    summary:
      'Reach the node that advertises one HOST:PORT at another, such as a tunnel; repeatable.',
    helpValue: 'ADVERTISED=ADDRESS',
    helpGroup: 'CLUSTER',
    multiple: true,
    multipleNonGreedy: true,
    ...requiringAddress(addresses),
  }),
  'retry-timeout': Flags.integer({
    summary: 'Retry a failed request this long [default: 60].',
    helpValue: 'SECONDS',
    helpGroup: 'CLUSTER',
    min: 0,
    max: MAX_RETRY_SECONDS,
    ...requiringAddress(addresses),
  }),
})

/**
 * The flags that say how to connect to the cluster of `--bootstrap-server`. A command spreads them
 * into its `flags`.
 */
export const connectionFlags = clientFlagsFor('bootstrap-server')

const clusterInsteadFlag = Flags.string({
  summary: 'Ask this running cluster instead of reading a directory.',
  helpValue: 'HOST:PORT',
  helpGroup: 'CLUSTER',
})

/** The flags of a command that describes either a log directory or a whole running cluster. */
export const summaryFlags = { 'bootstrap-server': clusterInsteadFlag, ...connectionFlags }

/** Like {@link summaryFlags}, for a command that can also ask the controllers. */
export const controllerFlags = {
  'bootstrap-server': clusterInsteadFlag,
  'bootstrap-controller': Flags.string({
    summary: 'Ask the controllers of this running cluster.',
    helpValue: 'HOST:PORT',
    helpGroup: 'CLUSTER',
    exclusive: ['bootstrap-server'],
  }),
  ...clientFlagsFor('bootstrap-server', 'bootstrap-controller'),
}

/** The flags with which the broker of `serve` connects to the other nodes of its cluster. */
export const clusterBrokerFlags = {
  ...loginFlagsFor('bootstrap-controller'),
  'controller-protocol': Flags.option({
    summary: 'Use this security protocol for the controllers [default: that of the brokers].',
    options: PROTOCOLS,
    helpGroup: 'CLUSTER',
    dependsOn: ['bootstrap-controller'],
  })(),
  'controller-mechanism': Flags.option({
    summary: 'Authenticate to the controllers with this mechanism [default: that of the brokers].',
    options: MECHANISMS,
    helpGroup: 'CLUSTER',
    dependsOn: ['sasl-user'],
  })(),
  'listener-name': Flags.string({
    summary: 'Use this name for the listener between brokers [default: its protocol].',
    helpValue: 'NAME',
    helpGroup: 'CLUSTER',
    dependsOn: ['bootstrap-controller'],
  }),
}

/** The flags of a command that can work on a topic of a running cluster instead of a directory. */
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
  partition: topicFlags.partition,
  ...connectionFlags,
  'command-config': Flags.string({
    summary: 'Connect to the cluster or the registry with this client.properties or kcat.conf.',
    helpValue: 'FILE',
    helpGroup: 'CLUSTER',
    relationships: [{ type: 'some', flags: ['bootstrap-server', 'schema-registry'] }],
  }),
}

interface LoginFlags {
  readonly 'tls-ca'?: string | undefined
  readonly 'sasl-user'?: string | undefined
  readonly 'sasl-password-file'?: string | undefined
  readonly 'sasl-mechanism'?: Mechanism | undefined
}

interface ConnectionFlags extends LoginFlags {
  readonly 'command-config'?: string | undefined
  readonly tls?: boolean | undefined
  readonly 'connect-to'?: readonly string[] | undefined
  readonly 'retry-timeout'?: number | undefined
}

interface ClusterFlags extends ConnectionFlags {
  readonly 'bootstrap-server'?: string | undefined
  readonly topic?: string | undefined
  readonly partition?: number | undefined
}

interface Login {
  readonly mechanism: Mechanism
  readonly user: string
  readonly password: string
}

/**
 * The CA certificates and the SASL login that the flags give. Each is undefined if its flag is
 * absent.
 */
export interface FlagCredentials {
  readonly tlsCa: Buffer | undefined
  readonly sasl: Login | undefined
}

/**
 * The address of a cluster and the way to connect to it, as the flags give them. `propertiesFile`
 * is the file of `--command-config`, which has not been read yet.
 */
export interface ClusterConnectionOptions extends Pick<FlagCredentials, 'tlsCa'> {
  readonly bootstrap: string
  readonly propertiesFile: string | undefined
  readonly tls: boolean | undefined
  readonly tlsProtocol: string | undefined
  /**
   * The SASL login of the flags. Its mechanism is undefined without `--sasl-mechanism`, so that the
   * properties file can name one.
   */
  readonly sasl:
    | (Omit<Login, 'mechanism'> & { readonly mechanism: Mechanism | undefined })
    | undefined
  readonly connectTo: ConnectTo
  readonly retryTimeoutMs: number | undefined
  readonly onNote: (text: string) => void
}

/**
 * A topic of a running cluster, and the connection to it. `partition` is undefined if all
 * partitions are meant.
 */
export interface ClusterTarget extends ClusterConnectionOptions {
  readonly topic: string
  readonly partition: number | undefined
}

/**
 * Returns the topic and the cluster that the flags name, or undefined without `--bootstrap-server`.
 * Throws InvalidArgumentError for an invalid address.
 */
export function clusterTargetOf(flags: ClusterFlags): ClusterTarget | undefined {
  const { 'bootstrap-server': bootstrap, topic, partition } = flags
  if (bootstrap === undefined || topic === undefined) return undefined
  return { ...connectionOf(bootstrap, flags), topic, partition }
}

interface GivenIsolation {
  readonly isolation?: 'read_uncommitted' | 'read_committed' | undefined
}

/**
 * Returns the cluster from which a command reads records, if the flags name one, and the isolation
 * level. Without `--isolation`, the level is the `isolation.level` in the file of
 * `--command-config`.
 */
export async function consumerOf(
  flags: Omit<ClusterFlags, 'topic' | 'partition'> & GivenIsolation,
): Promise<{ readonly target: ClusterConnectionOptions | undefined } & GivenIsolation> {
  const { 'bootstrap-server': bootstrap } = flags
  const named = bootstrap === undefined ? undefined : connectionOf(bootstrap, flags)
  if (named === undefined || flags.isolation !== undefined) {
    return { target: named, isolation: flags.isolation }
  }
  const { resolvedTarget } = await import('../../operations/cluster/resolved-target.ts')
  const target = await resolvedTarget(named)
  return { target, isolation: target.resolved.isolation }
}

/**
 * Returns the connection that {@link summaryFlags} name, or undefined if the command reads paths
 * instead. Throws InvalidArgumentError unless exactly one of the two is given.
 */
export function connectionInsteadOf(
  paths: readonly unknown[],
  flags: Omit<ClusterFlags, 'topic' | 'partition'>,
): ClusterConnectionOptions | undefined {
  const { 'bootstrap-server': bootstrap } = flags
  if ((paths.length === 0) === (bootstrap === undefined)) {
    throw new InvalidArgumentError('give either a directory or --bootstrap-server')
  }
  return bootstrap === undefined ? undefined : connectionOf(bootstrap, flags)
}

/**
 * Returns the connection to a comma-separated list of addresses. Throws InvalidArgumentError for an
 * invalid address.
 * @param flag the flag that gave the addresses, for the error
 */
export function connectionOf(
  bootstrap: string,
  flags: ConnectionFlags,
  flag: AddressFlag | 'from-bootstrap-server' = 'bootstrap-server',
): ClusterConnectionOptions {
  const addresses = commaList(bootstrap).map(withoutListener)
  if (addresses.length === 0 || !addresses.every(isHostPort)) {
    throw new InvalidArgumentError(
      // A login before an @ is masked, so that the message shows no password.
      `"${bootstrap.replace(/^([\w.-]+:\/\/)?.*@/s, '$1***@')}" is not the address of a ${flag === 'bootstrap-controller' ? 'controller' : 'broker'}: give --${flag} HOST:PORT`,
    )
  }
  const { tlsCa, sasl } = credentialsOf(flags)
  const routeFlag = flag === 'from-bootstrap-server' ? '--from-connect-to' : '--connect-to'
  const seconds = flags['retry-timeout']
  return {
    bootstrap: addresses.join(),
    propertiesFile: flags['command-config'],
    tls: flags.tls,
    tlsProtocol: findTlsProtocol(commaList(bootstrap)),
    tlsCa,
    sasl: sasl && { ...sasl, mechanism: flags['sasl-mechanism'] },
    connectTo: parseConnectTo(routeFlag, flags['connect-to'] ?? []),
    retryTimeoutMs: seconds === undefined ? undefined : 1000 * seconds,
    onNote: printNote,
  }
}

/**
 * Returns the flags with which the user has reached a cluster and logged in, as the words of a command line.
 * None of them is a secret, because a password is always in a file.
 */
export function loginWordsOf(flags: ConnectionFlags): string[] {
  const names = [
    ...(['command-config', 'tls-ca'] as const),
    ...(['sasl-user', 'sasl-password-file', 'sasl-mechanism'] as const),
  ]
  return [
    ...(flags.tls === true ? ['--tls'] : []),
    ...names.flatMap((name) => (flags[name] === undefined ? [] : [`--${name}`, flags[name]])),
    ...(flags['connect-to'] ?? []).flatMap((route) => ['--connect-to', route]),
  ]
}

export function credentialsOf(flags: LoginFlags): FlagCredentials {
  const { 'tls-ca': ca, 'sasl-user': user, 'sasl-password-file': file } = flags
  return {
    tlsCa: ca === undefined ? undefined : authoritiesIn(ca),
    sasl:
      user === undefined || file === undefined
        ? undefined
        : {
            mechanism: flags['sasl-mechanism'] ?? 'SCRAM-SHA-512',
            user,
            password: readTextFile(file).replace(/\n$/, ''),
          },
  }
}

function authoritiesIn(file: string): Buffer {
  const blocks = pemBlocks(readTextFile(file)).filter(({ label }) => label.endsWith('CERTIFICATE'))
  if (blocks.length > 0) return Buffer.from(pemText(blocks))
  throw new InvalidArgumentError(`--tls-ca: ${file} holds no certificate in PEM`, {
    hint: 'a truststore in JKS or PKCS#12 goes into the file of --command-config, as ssl.truststore.location',
  })
}

/**
 * Returns the credentials with which a broker connects to the controllers. They are those that it
 * uses for other brokers, changed by `--controller-protocol` and `--controller-mechanism`.
 * @throws InvalidArgumentError if the protocol needs a CA or a login that was not given
 */
export function controllerCredentialsOf(
  { tlsCa, sasl }: FlagCredentials,
  flags: {
    readonly 'controller-protocol'?: (typeof PROTOCOLS)[number] | undefined
    readonly 'controller-mechanism'?: Mechanism | undefined
  },
): FlagCredentials {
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

/**
 * Throws InvalidArgumentError unless the command line names either paths or a cluster, but not
 * both.
 * @param paths the number of paths
 */
export function needOneTarget(paths: number, cluster: ClusterConnectionOptions | undefined): void {
  if (paths === 0 && cluster === undefined) {
    throw new InvalidArgumentError(
      'give the directory of a partition, or --bootstrap-server and --topic',
    )
  }
  if (paths > 0 && cluster !== undefined) {
    throw new InvalidArgumentError('a directory and --bootstrap-server exclude each other')
  }
}
