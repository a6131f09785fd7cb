import type { ConnectTo } from '../../base/text/connect-to.ts'
import type { ClientCredentials, PasswordLogin } from './credentials.ts'

/**
 * The connection settings that the user gives as flags. They override the settings of the
 * properties file.
 */
export interface GivenSettings {
  /** A `client.properties` of Kafka's tools, or a file of kcat. */
  readonly propertiesFile?: string | undefined
  /** Connect with TLS even without {@link tlsCa}. */
  readonly tls?: boolean | undefined
  /**
   * The security protocol with TLS that prefixes a bootstrap address, such as `SSL`. It does not
   * switch TLS on, but forbids a connection without TLS.
   */
  readonly tlsProtocol?: string | undefined
  /** The certificate authorities to trust, in PEM. If they are given, connections use TLS. */
  readonly tlsCa?: Buffer | undefined
  readonly sasl?: GivenLogin | undefined
  readonly connectTo?: ConnectTo | undefined
  readonly retryTimeoutMs?: number | undefined
  /** Receives notes for the user, such as the names of the file's settings that are ignored. */
  readonly onNote?: ((text: string) => void) | undefined
  /**
   * The result of resolving these settings earlier. It is reused because the file may be a pipe,
   * which can be read only once.
   */
  readonly resolved?: ClientSettings | undefined
}

export interface GivenLogin extends Pick<PasswordLogin, 'user' | 'password'> {
  /** The SASL mechanism. It defaults to that of the properties file, or else to SCRAM-SHA-512. */
  readonly mechanism?: PasswordLogin['mechanism'] | undefined
}

/** The partitioner that a client's file names. */
export interface ConfiguredPartitioner {
  /** The line of the file that chooses the partitioner, as `name=value`. */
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
  /**
   * Whether batches carry a producer id and a sequence, by which a broker recognizes a duplicate
   * (`enable.idempotence`).
   */
  readonly isIdempotent: boolean
  /** How long a reader caches a topic's partitions and their offsets. */
  readonly metadataMaxAgeMs: number
}
