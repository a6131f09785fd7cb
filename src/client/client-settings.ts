import type { ClientCredentials, PasswordLogin } from './credentials.ts'

/** What the flags of a command say about connecting. They go before the file. */
export interface GivenSettings {
  /** A `client.properties` of Kafka's tools. */
  readonly propertiesFile?: string | undefined
  /** Connect with TLS even without {@link tlsCa}. */
  readonly tls?: boolean | undefined
  /** PEM of the authorities to trust; given, connections use TLS. */
  readonly tlsCa?: Buffer | undefined
  readonly sasl?: GivenLogin | undefined
  readonly retryTimeoutMs?: number | undefined
}

export interface GivenLogin extends Pick<PasswordLogin, 'user' | 'password'> {
  /** By default that of the file, or else SCRAM-SHA-512. */
  readonly mechanism?: PasswordLogin['mechanism'] | undefined
}

/** How a client connects to the nodes of a cluster, and how long it waits for them. */
export interface ClientSettings extends ClientCredentials {
  /** How long a request is repeated after its first failure. */
  readonly retryTimeoutMs: number
  /** How long one response may take. */
  readonly requestTimeoutMs: number
  /** Batches carry a producer id and a sequence, by which a broker recognizes one that is sent again. */
  readonly isIdempotent: boolean
}
