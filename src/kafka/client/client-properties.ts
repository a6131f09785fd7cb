import { CorruptCheckpointError, InvalidConfigError } from '../../base/errors.ts'
import { systemAuthorities } from '../../base/platform/system-authorities.ts'
import { jaasOptions } from '../../base/text/jaas.ts'
import type { ClientSettings, ConfiguredPartitioner, GivenSettings } from './client-settings.ts'
import { readConfigFile } from './config-file.ts'
import { ClientConfigValues, type SettingGetter } from './config-values.ts'
import { type ClientLogin, PASSWORD_MECHANISMS } from './credentials.ts'
import { authoritiesOf, certificatesOf } from './key-stores.ts'
import { hasTokenSource, tokenLoginOf } from './oauth.ts'

const PROTOCOLS = ['PLAINTEXT', 'SSL', 'SASL_PLAINTEXT', 'SASL_SSL']
const JAAS = 'sasl.jaas.config'
/** The largest allowed timeout. Node's timers overflow above it. */
const MAX_TIMEOUT_MS = 0x7fffffff

/** The client settings that a properties file specifies. */
export type ClientProperties = { [Name in keyof ClientSettings]?: ClientSettings[Name] | undefined }

/**
 * Reads the file that Kafka's tools take with `--command-config`, or kcat with `-F`. If a file has
 * both Java's and librdkafka's name for a setting, Java's wins. A single note to the user names the
 * ignored settings that could matter. No message shows a password or a key.
 *
 * Kafka: clients/CommonClientConfigs.java, common/config/SslConfigs.java,
 * common/config/SaslConfigs.java
 * @param given the settings from flags, which override the file; the result includes them
 * @throws InvalidConfigError
 */
export async function readClientProperties(
  file: string,
  given: GivenSettings,
): Promise<ClientProperties> {
  try {
    return await interpret(file, given)
  } catch (error) {
    if (!(error instanceof InvalidConfigError || error instanceof CorruptCheckpointError))
      throw error
    throw new InvalidConfigError(error.message, { file, hint: error.hint })
  }
}

async function interpret(file: string, given: GivenSettings): Promise<ClientProperties> {
  const values = new ClientConfigValues(readConfigFile(file))
  const { get } = values
  const protocol = get('security.protocol')?.toUpperCase() ?? 'PLAINTEXT'
  if (!PROTOCOLS.includes(protocol)) {
    throw new InvalidConfigError(`security.protocol is not one of ${PROTOCOLS.join(', ')}`)
  }
  const hasTls = protocol.endsWith('SSL') || given.tls === true || given.tlsCa !== undefined
  const hasSasl = protocol.startsWith('SASL_') || given.sasl !== undefined
  const jaas = hasSasl && given.sasl === undefined ? get(JAAS) : undefined
  const options = new ClientConfigValues(jaas === undefined ? new Map() : jaasOptions(jaas, JAAS))
  const properties = {
    ...(hasTls && (await tlsOf(values, given))),
    sasl: hasSasl ? await loginOf(values, options, given) : undefined,
    clientId: values.exact('client.id')?.trim(),
    isolation: values.choice('isolation.level', ['read_uncommitted', 'read_committed']),
    partitioner: partitionerOf(get, file),
    retryTimeoutMs: timeoutOf(get, 'default.api.timeout.ms'),
    requestTimeoutMs: timeoutOf(get, 'request.timeout.ms'),
    metadataMaxAgeMs: metadataMaxAgeOf(get),
    isIdempotent: get('enable.idempotence')?.toLowerCase() !== 'false',
  }
  const ignored = [...values.ignored(), ...options.ignored()]
  if (ignored.length > 0) given.onNote?.(`kafkats ignores ${ignored.join(', ')} in ${file}`)
  return properties
}

async function tlsOf(
  values: ClientConfigValues,
  { tlsCa }: GivenSettings,
): Promise<ClientProperties> {
  const { get } = values
  // Settings that a flag overrides are marked as used, so that they are not reported as ignored.
  if (tlsCa !== undefined)
    for (const prefix of ['ssl.truststore.', 'ssl.ca.']) values.takeAll(prefix)
  const authorities = tlsCa ?? (await authoritiesOf(get)) ?? systemAuthorities()
  const [certificate, ...otherCertificates] = await certificatesOf(get)
  const isUnchecked = /^(false|f|0)$/i.test(get('enable.ssl.certificate.verification') ?? '')
  return {
    tlsCa: authorities,
    certificate,
    otherCertificates,
    checksCertificate: tlsCa !== undefined || !isUnchecked,
    checksHostName:
      values.choice('ssl.endpoint.identification.algorithm', ['', 'none']) === undefined,
  }
}

/**
 * Builds the SASL login from the flags, or else from the file.
 * @param options the options of the login module in `sasl.jaas.config`
 */
async function loginOf(
  values: ClientConfigValues,
  options: ClientConfigValues,
  { sasl: given, onNote }: GivenSettings,
): Promise<ClientLogin> {
  const { get } = values
  const name = get('sasl.mechanism') ?? get('sasl.mechanisms')
  const mechanism = PASSWORD_MECHANISMS.find((each) => each === name)
  if (given !== undefined) {
    values.takeAll('sasl.')
    return { ...given, mechanism: given.mechanism ?? mechanism ?? 'SCRAM-SHA-512' }
  }
  if (name === 'AWS_MSK_IAM' || (name === 'OAUTHBEARER' && hasTokensOfAws(values, options))) {
    return (await import('./iam/iam-login.ts')).iamLoginOf(name, values, options, onNote)
  }
  if (name === 'GSSAPI' || (name === undefined && !hasOtherLogin(values))) {
    return (await import('./kerberos/kerberos-login.ts')).kerberosLoginOf(values, options)
  }
  if (mechanism === undefined && name !== 'OAUTHBEARER') {
    const problem =
      name === undefined
        ? 'sasl.mechanism is missing, and its default, GSSAPI (Kerberos), does not fit the login in the file'
        : `sasl.mechanism: kafkats does not support ${/^[\w-]+$/.test(name) ? name : 'this one'}`
    throw new InvalidConfigError(problem, {
      hint: `it supports ${PASSWORD_MECHANISMS.join(', ')}, OAUTHBEARER, GSSAPI and AWS_MSK_IAM`,
    })
  }
  if (mechanism === undefined) return tokenLoginOf(get, options)
  const user = options.exact('username') ?? get('sasl.username')
  const password = options.exact('password') ?? get('sasl.password')
  if (user === undefined || password === undefined) {
    const hasJaas = get(JAAS) !== undefined
    if (!hasJaas && (user ?? password ?? get('sasl.mechanisms')) !== undefined) {
      throw new InvalidConfigError(
        `sasl.${user === undefined ? 'username' : 'password'} is missing`,
        {
          hint: 'add it to the file, or give --sasl-user and --sasl-password-file',
        },
      )
    }
    throw new InvalidConfigError(
      `${JAAS} ${hasJaas ? 'lacks username or password' : 'is missing'}`,
      {
        hint: 'it has the form MODULE required username="…" password="…"; or give --sasl-user and --sasl-password-file',
      },
    )
  }
  const isDelegationToken = options.get('tokenauth')?.toLowerCase() === 'true'
  return { mechanism, user, password, isDelegationToken }
}

/** Whether the file describes a login that is not Kerberos, which is the default of all clients. */
function hasOtherLogin(values: ClientConfigValues): boolean {
  return values.get(JAAS) === undefined
    ? values.names().some((name) => /^sasl\.(username|password|oauthbearer\.)/.test(name))
    : !values.matches(JAAS, /Krb5LoginModule/)
}

function hasTokensOfAws(values: ClientConfigValues, options: ClientConfigValues): boolean {
  return (
    values.matches('sasl.login.callback.handler.class', /\.IAMOAuthBearerLoginCallbackHandler$/) &&
    !hasTokenSource(values.get, options)
  )
}

/**
 * Returns the setting that chooses the partitioner, if the file has one. Java's producer ignores
 * `partitioner.ignore.keys` if a class is set. kcat also accepts the prefix `topic.`.
 */
function partitionerOf(get: SettingGetter, file: string): ConfiguredPartitioner | undefined {
  const [setting] = Object.entries({
    'partitioner.class': get('partitioner.class'),
    'partitioner.ignore.keys': get('partitioner.ignore.keys')
      ?.toLowerCase()
      .match(/^true$/)?.[0],
    partitioner: get('topic.partitioner') ?? get('partitioner'),
  }).flatMap(([name, value]) => (value === undefined ? [] : `${name}=${value}`))
  return setting === undefined ? undefined : { setting, file }
}

function timeoutOf(get: SettingGetter, name: string): number | undefined {
  const text = get(name)
  if (text === undefined) return undefined
  if (/^\d+$/.test(text) && Number(text) <= MAX_TIMEOUT_MS) return Number(text)
  throw new InvalidConfigError(
    `${name} is not a number of milliseconds from 0 to ${MAX_TIMEOUT_MS}`,
  )
}

/**
 * Returns the interval at which metadata is refreshed, under librdkafka's name or else Java's.
 * Returns undefined, for the default, if the value is not a number of milliseconds.
 */
function metadataMaxAgeOf(get: (name: string) => string | undefined): number | undefined {
  const text = get('topic.metadata.refresh.interval.ms') ?? get('metadata.max.age.ms') ?? ''
  return /^\d+$/.test(text) ? Number(text) : undefined
}
