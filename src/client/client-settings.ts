import type { ClientCredentials, PasswordLogin } from './credentials.ts'

/** What the flags of a command say about connecting. They go before the file. */
export interface GivenSettings {
  /** A `client.properties` of Kafka's tools, or a file of kcat. */
  readonly propertiesFile?: string | undefined
  /** Connect with TLS even without {@link tlsCa}. */
  readonly tls?: boolean | undefined
  /** The protocol with TLS that an address begins with. It does not switch TLS on, but forbids a connection without. */
  readonly tlsProtocol?: string | undefined
  /** PEM of the authorities to trust; given, connections use TLS. */
  readonly tlsCa?: Buffer | undefined
  readonly sasl?: GivenLogin | undefined
  readonly retryTimeoutMs?: number | undefined
  /** Called with the settings of the file that are ignored. */
  readonly onNote?: ((text: string) => void) | undefined
  /** What these settings have been resolved to. The file may be a pipe, which can be read only once. */
  readonly resolved?: ClientSettings | undefined
}

export interface GivenLogin extends Pick<PasswordLogin, 'user' | 'password'> {
  /** By default that of the file, or else SCRAM-SHA-512. */
  readonly mechanism?: PasswordLogin['mechanism'] | undefined
}

/** The partitioner that a client's file names. */
export interface ConfiguredPartitioner {
  /** It has the form `name=value`. */
  readonly setting: string
  readonly file: string
}

/** How a client connects to the nodes of a cluster, and how long it waits for them. */
export interface ClientSettings extends ClientCredentials {
  /** How long a request is repeated after its first failure. */
  readonly retryTimeoutMs: number
  /** The `isolation.level` of the file. */
  readonly isolation?: 'read_uncommitted' | 'read_committed' | undefined
  readonly partitioner?: ConfiguredPartitioner | undefined
  /** How long one response may take. */
  readonly requestTimeoutMs: number
  /** Batches carry a producer id and a sequence, by which a broker recognizes one that is sent again. */
  readonly isIdempotent: boolean
  /** How long a reader uses what it knows of a topic's partitions and their offsets. */
  readonly metadataMaxAgeMs: number
}
