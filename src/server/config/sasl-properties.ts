/**
 * Reads the SASL settings from a Kafka `server.properties` file: the logins that a listener
 * accepts, and the broker's own login at other nodes.
 */
import { InvalidConfigError } from '../../base/errors.ts'
import type { SaslOptions } from '../security/authentication.ts'
import type { SaslMechanism } from '../security/users.ts'
import { jaasOptions } from '../../base/text/jaas.ts'
import type { PropertyReader } from './property-reader.ts'

const MECHANISMS: readonly SaslMechanism[] = ['PLAIN', 'SCRAM-SHA-256', 'SCRAM-SHA-512']
/** Kafka's default mechanism, which kafkats does not support. */
const DEFAULT_MECHANISM = 'GSSAPI'
/** The prefix of a JAAS option that gives a PLAIN user's password, as in `user_alice="…"`. */
const USER_PREFIX = 'user_'

/** The credentials with which a broker logs in to another node. */
export interface Login {
  readonly mechanism: SaslMechanism
  readonly user: string
  readonly password: string
}

/**
 * Returns the mechanisms and users that a listener accepts. PLAIN users are in the file, while
 * SCRAM users are in the metadata and are not returned.
 *
 * Kafka: common/security/plain/internals/PlainServerCallbackHandler.java
 * @throws InvalidConfigError
 */
export function acceptedLogins(properties: PropertyReader, listener: string): SaslOptions {
  const setting = 'sasl.enabled.mechanisms'
  const enabled = properties.ofListener(listener, setting) ?? DEFAULT_MECHANISM
  const mechanisms = enabled.split(',').map((each) => supported(each.trim(), setting))
  const hasPlain = mechanisms.includes('PLAIN')
  const options = hasPlain ? optionsOf(properties, listener, 'PLAIN') : []
  const users = [...options]
    .filter(([name]) => name.startsWith(USER_PREFIX))
    .map(([name, password]) => ({
      name: name.slice(USER_PREFIX.length),
      password,
      isPlainOnly: true,
    }))
  return { users, mechanisms, allowCleartextPasswords: hasPlain, isFromFile: true }
}

/**
 * Returns the credentials with which the broker logs in to other nodes through a listener.
 * @param setting the name of the setting that gives the mechanism
 * @throws InvalidConfigError
 */
export function ownLogin(properties: PropertyReader, listener: string, setting: string): Login {
  const mechanism = supported(properties.get(setting) ?? DEFAULT_MECHANISM, setting)
  const options = optionsOf(properties, listener, mechanism)
  const [user, password] = [options.get('username'), options.get('password')]
  if (user !== undefined && password !== undefined) return { mechanism, user, password }
  throw new InvalidConfigError(`${jaasSetting(listener, mechanism)} lacks username or password`)
}

function supported(name: string, setting: string): SaslMechanism {
  const mechanism = MECHANISMS.find((each) => each === name)
  if (mechanism !== undefined) return mechanism
  throw new InvalidConfigError(`${setting}: kafkats does not support ${name}`, {
    hint: `it supports ${MECHANISMS.join(', ')}`,
  })
}

function jaasSetting(listener: string, mechanism: SaslMechanism): string {
  return `listener.name.${listener.toLowerCase()}.${mechanism.toLowerCase()}.sasl.jaas.config`
}

function optionsOf(
  properties: PropertyReader,
  listener: string,
  mechanism: SaslMechanism,
): ReadonlyMap<string, string> {
  const setting = jaasSetting(listener, mechanism)
  const text = properties.ofListener(listener, `${mechanism.toLowerCase()}.sasl.jaas.config`)
  if (text !== undefined) return jaasOptions(text, setting)
  throw new InvalidConfigError(`${setting} is missing`, {
    hint: 'kafkats does not read the file of java.security.auth.login.config',
  })
}
