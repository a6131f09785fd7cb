import { CorruptCheckpointError, InvalidConfigError } from '../errors.ts'
import { systemAuthorities } from '../platform/system-authorities.ts'
import { parseProperties } from '../storage/index.ts'
import { jaasOptions } from '../text/jaas.ts'
import { readSmallFile, readTextFile } from '../text/text-file.ts'
import type { ClientSettings, GivenLogin, GivenSettings } from './client-settings.ts'
import { PASSWORD_MECHANISMS, type PasswordLogin, type TokenLogin } from './credentials.ts'
import { authoritiesOf, certificateOf, type Setting } from './key-stores.ts'
import { tokenLoginOf } from './oauth.ts'

const PROTOCOLS = ['PLAINTEXT', 'SSL', 'SASL_PLAINTEXT', 'SASL_SSL']
const JAAS = 'sasl.jaas.config'
/** Node's timers overflow above it. */
const MAX_TIMEOUT_MS = 0x7fffffff

/** The settings that a file has. */
export type ClientProperties = { [Name in keyof ClientSettings]?: ClientSettings[Name] | undefined }

/**
 * Reads the file that Kafka's tools take with `--command-config`. Like them it passes over the settings that it has no use for. No error
 * shows a password or a key.
 *
 * Kafka: clients/CommonClientConfigs.java, common/config/SslConfigs.java, common/config/SaslConfigs.java
 * @param given what goes before the file; the result includes it
 * @throws InvalidConfigError
 */
export async function readClientProperties(
  file: string,
  given: GivenSettings,
): Promise<ClientProperties> {
  try {
    return await interpret(parseProperties(textOf(file)), given)
  } catch (error) {
    if (!(error instanceof InvalidConfigError || error instanceof CorruptCheckpointError))
      throw error
    throw new InvalidConfigError(error.message, { file, hint: error.hint })
  }
}

/** Java reads one byte as a character. That would hide the first setting behind a byte order mark, and all of them in UTF-16. */
function textOf(file: string): string {
  const text = readSmallFile(file).toString('latin1')
  return /^(\xef\xbb\xbf|\xff\xfe|\xfe\xff)/.test(text) || text.includes('\0')
    ? readTextFile(file)
    : text
}

async function interpret(
  values: ReadonlyMap<string, string>,
  given: GivenSettings,
): Promise<ClientProperties> {
  const get: Setting = (name) => {
    const value = values.get(name)?.trim()
    if (values.has('config.providers') && /\$\{[^}]+:[^}]*\}/.test(value ?? '')) {
      throw new InvalidConfigError(
        `${name} refers to config.providers, which kafkats does not support`,
        {
          hint: 'write the value itself into the file',
        },
      )
    }
    return value === '' ? undefined : value
  }
  const protocol = get('security.protocol')?.toUpperCase() ?? 'PLAINTEXT'
  if (!PROTOCOLS.includes(protocol)) {
    throw new InvalidConfigError(`security.protocol is not one of ${PROTOCOLS.join(', ')}`)
  }
  const hasTls = protocol.endsWith('SSL') || given.tls === true || given.tlsCa !== undefined
  const hasSasl = protocol.startsWith('SASL_') || given.sasl !== undefined
  return {
    ...(hasTls && {
      tlsCa: given.tlsCa ?? (await authoritiesOf(get)) ?? systemAuthorities(),
      certificate: await certificateOf(get),
      checksHostName: values.get('ssl.endpoint.identification.algorithm')?.trim() !== '',
    }),
    sasl: hasSasl ? await loginOf(get, given.sasl) : undefined,
    retryTimeoutMs: timeoutOf(get, 'default.api.timeout.ms'),
    requestTimeoutMs: timeoutOf(get, 'request.timeout.ms'),
    isIdempotent: get('enable.idempotence')?.toLowerCase() !== 'false',
  }
}

async function loginOf(
  get: Setting,
  given: GivenLogin | undefined,
): Promise<PasswordLogin | TokenLogin> {
  const name = get('sasl.mechanism')
  const mechanism = PASSWORD_MECHANISMS.find((each) => each === name)
  if (given !== undefined) {
    return { ...given, mechanism: given.mechanism ?? mechanism ?? 'SCRAM-SHA-512' }
  }
  if (mechanism === undefined && name !== 'OAUTHBEARER') {
    const problem =
      name === undefined
        ? 'sasl.mechanism is missing, and kafkats does not support its default, GSSAPI (Kerberos)'
        : `sasl.mechanism: kafkats does not support ${/^[\w-]+$/.test(name) ? name : 'this one'}`
    throw new InvalidConfigError(problem, {
      hint: `it supports ${PASSWORD_MECHANISMS.join(', ')} and OAUTHBEARER`,
    })
  }
  const jaas = get(JAAS)
  const options = jaas === undefined ? new Map<string, string>() : jaasOptions(jaas, JAAS)
  if (mechanism === undefined) return tokenLoginOf(get, options)
  const [user, password] = [options.get('username'), options.get('password')]
  if (user === undefined || password === undefined) {
    throw new InvalidConfigError(
      `${JAAS} ${jaas === undefined ? 'is missing' : 'lacks username or password'}`,
      {
        hint: 'it has the form MODULE required username="…" password="…"; or give --sasl-user and --sasl-password-file',
      },
    )
  }
  const isDelegationToken = options.get('tokenauth')?.toLowerCase() === 'true'
  return { mechanism, user, password, isDelegationToken }
}

function timeoutOf(get: Setting, name: string): number | undefined {
  const text = get(name)
  if (text === undefined) return undefined
  if (/^\d+$/.test(text) && Number(text) <= MAX_TIMEOUT_MS) return Number(text)
  throw new InvalidConfigError(
    `${name} is not a number of milliseconds from 0 to ${MAX_TIMEOUT_MS}`,
  )
}
