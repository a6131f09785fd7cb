import { InvalidArgumentError } from '../../base/errors.ts'
import { systemAuthorities } from '../../base/platform/system-authorities.ts'
import type { ClientSettings, GivenSettings } from './client-settings.ts'

/** Kafka's defaults of `default.api.timeout.ms` and `request.timeout.ms`. */
const RETRY_TIMEOUT_MS = 60_000
const REQUEST_TIMEOUT_MS = 30_000
/**
 * The default interval for refreshing a topic's metadata. Kafka's clients wait five minutes, but a
 * user watches this output, and the request names only one topic.
 */
const METADATA_MAX_AGE_MS = 5000

/**
 * Resolves the client's settings. Flags take precedence over the properties file that they name,
 * and that over the defaults.
 * @throws InvalidConfigError, InvalidArgumentError for a file that cannot be used
 */
export async function resolveSettings(given: GivenSettings): Promise<ClientSettings> {
  const { propertiesFile: file, sasl, resolved } = given
  if (resolved !== undefined) return resolved
  const found =
    file === undefined
      ? {}
      : await (await import('./client-properties.ts')).readClientProperties(file, given)
  const tlsCa = found.tlsCa ?? given.tlsCa ?? (given.tls === true ? systemAuthorities() : undefined)
  if (given.tlsProtocol !== undefined && tlsCa === undefined) {
    throw new InvalidArgumentError(
      `the address begins with ${given.tlsProtocol}://, but the connection would not be encrypted`,
      {
        hint: 'give --tls or --tls-ca FILE, or set security.protocol in the file of --command-config',
      },
    )
  }
  return {
    tlsCa,
    sasl: sasl && { ...sasl, mechanism: sasl.mechanism ?? 'SCRAM-SHA-512' },
    ...found,
    connectTo: given.connectTo,
    retryTimeoutMs: given.retryTimeoutMs ?? found.retryTimeoutMs ?? RETRY_TIMEOUT_MS,
    requestTimeoutMs: found.requestTimeoutMs ?? REQUEST_TIMEOUT_MS,
    isIdempotent: found.isIdempotent ?? true,
    metadataMaxAgeMs: found.metadataMaxAgeMs ?? METADATA_MAX_AGE_MS,
  }
}
