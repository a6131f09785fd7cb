/** Reads the `ssl.` settings of a listener from a Kafka `server.properties` file. */
import type { SecureVersion } from 'node:tls'
import { InvalidConfigError } from '../../base/errors.ts'
import { commaList } from '../../base/text/comma-list.ts'
import type { PropertyReader } from './property-reader.ts'

/** The TLS versions that can be a listener's minimum, oldest first. */
const TLS_VERSIONS = ['TLSv1.2', 'TLSv1.3'] as const

/**
 * The certificate authorities that a broker trusts, as a PEM file or PEM text. Undefined stands for
 * the default authorities.
 */
export type Truststore =
  | { readonly location: string }
  | { readonly certificates: string }
  | undefined

/** Where the key and the certificate of a listener are, in PEM. */
export interface Keystore {
  /** The path of a file, or the PEM text itself. */
  readonly source:
    | { readonly location: string }
    | { readonly certificateChain: string; readonly key: string }
  readonly passphrase: string | undefined
}

/**
 * Reads the keystore settings of a listener. Stores in Java's own formats are refused.
 *
 * Kafka: common/security/ssl/DefaultSslEngineFactory.java
 * @throws InvalidConfigError
 */
export function keystoreOf(properties: PropertyReader, listener: string): Keystore {
  const get = (name: string): string | undefined => properties.ofListener(listener, name)
  const location = get('ssl.keystore.location')
  const passphrase = get('ssl.key.password')
  ensurePem('ssl.keystore.type', get('ssl.keystore.type'), location)
  if (location !== undefined) return { source: { location }, passphrase }
  const certificateChain = get('ssl.keystore.certificate.chain')
  const key = get('ssl.keystore.key')
  if (certificateChain === undefined || key === undefined) {
    throw new InvalidConfigError(`the certificate of the listener ${listener} is missing`, {
      hint: 'ssl.keystore.location names a PEM file with certificate and key',
    })
  }
  return { source: { certificateChain, key }, passphrase }
}

/**
 * Returns the oldest TLS version in a listener's `ssl.enabled.protocols`, or undefined if that
 * names no supported version. It applies wherever the listener's certificate comes from.
 */
export function oldestTlsOf(
  properties: PropertyReader,
  listener: string,
): SecureVersion | undefined {
  const enabled = commaList(properties.ofListener(listener, 'ssl.enabled.protocols') ?? '')
  return TLS_VERSIONS.find((each) => enabled.includes(each))
}

/**
 * Reads the truststore that a broker uses when it connects to other nodes through a listener.
 * @throws InvalidConfigError
 */
export function truststoreOf(properties: PropertyReader, listener: string): Truststore {
  const get = (name: string): string | undefined => properties.ofListener(listener, name)
  const [type, location] = [get('ssl.truststore.type'), get('ssl.truststore.location')]
  const certificates = get('ssl.truststore.certificates')
  if (location === undefined && certificates === undefined) return undefined
  ensurePem('ssl.truststore.type', type, location)
  return location === undefined ? { certificates: certificates ?? '' } : { location }
}

function ensurePem(setting: string, type = 'JKS', location: string | undefined): void {
  if (type.toUpperCase() === 'PEM') return
  throw new InvalidConfigError(`${setting} is ${type}, and the broker of kafkats reads only PEM`, {
    file: location,
    hint: '"openssl pkcs12 -in STORE.p12 -nodes -out STORE.pem" converts a store; "keytool -importkeystore" makes the .p12 of a .jks',
  })
}
