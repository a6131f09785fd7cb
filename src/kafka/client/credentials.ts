/**
 * The types of the TLS settings and SASL logins with which kafkats connects to a broker or
 * controller.
 */
import { createSecureContext, type SecureContext } from 'node:tls'
import type { KafkatsError } from '../../base/errors.ts'
import { trustOptions } from '../../base/platform/trust.ts'
import type { ConnectTo } from '../../base/text/connect-to.ts'

export const PASSWORD_MECHANISMS = ['PLAIN', 'SCRAM-SHA-256', 'SCRAM-SHA-512'] as const

export interface PasswordLogin {
  readonly mechanism: (typeof PASSWORD_MECHANISMS)[number]
  readonly user: string
  readonly password: string
  /** Whether `user` and `password` are the id and the HMAC of a delegation token, for SCRAM. */
  readonly isDelegationToken?: boolean | undefined
}

export interface TokenLogin {
  readonly mechanism: 'OAUTHBEARER'
  /** Returns an access token that is valid now. */
  readonly token: () => Promise<string>
  /**
   * The SASL extensions that are sent with the token, such as the `logicalCluster` of a hosted
   * service.
   */
  readonly extensions: ReadonlyMap<string, string>
}

/** The login to Amazon MSK. */
export interface IamLogin {
  readonly mechanism: 'AWS_MSK_IAM' | 'OAUTHBEARER'
  /** Creates the signed message or token for one login to a broker. */
  readonly sign: (host: string) => Promise<Proof>
  /** Returns the error for the message of a rejected login, if it knows the cause. */
  readonly rejection: (message: string) => KafkatsError | undefined
}

export interface KerberosLogin {
  readonly mechanism: 'GSSAPI'
  /**
   * Performs one login to a broker.
   * @param host the broker's advertised name, which is part of its principal
   * @param send sends a message, and returns the broker's reply
   * @param closed ends the wait for the KDC when the connection ends
   */
  readonly exchange: (
    host: string,
    send: (message: Buffer) => Promise<Buffer>,
    closed: AbortSignal,
  ) => Promise<void>
  /** Returns the error for the message of a rejected login. */
  readonly rejection: (message: string) => KafkatsError
}

/** A token or a signed message that proves the client's identity in a login. */
export interface Proof {
  readonly text: string
  /** The parts of `text` that must never appear in output. */
  readonly secrets: readonly string[]
}

export type ClientLogin = PasswordLogin | TokenLogin | IamLogin | KerberosLogin

/** A certificate with its chain, and its key, in PEM and not encrypted. */
export interface ClientCertificate {
  readonly cert: string
  readonly key: string
}

/** How a broker connects and logs in to another node. */
export interface InterNodeCredentials {
  /** The certificate authorities to trust, in PEM. If they are given, connections use TLS. */
  readonly tlsCa?: Buffer | undefined
  readonly sasl?: PasswordLogin | undefined
}

/** How a client connects and logs in to a node. */
export interface ClientCredentials extends Pick<InterNodeCredentials, 'tlsCa'> {
  /** `client.id`, by which a cluster applies quotas. */
  readonly clientId?: string | undefined
  readonly connectTo?: ConnectTo | undefined
  readonly certificate?: ClientCertificate | undefined
  /**
   * The other certificates of a keystore with several keys. They are tried if a node rejects
   * {@link certificate}.
   */
  readonly otherCertificates?: readonly ClientCertificate[] | undefined
  /** Whether the node's certificate is verified, which is the default. */
  readonly checksCertificate?: boolean | undefined
  /** Whether the node's certificate must match its host name, which is the default. */
  readonly checksHostName?: boolean | undefined
  readonly sasl?: ClientLogin | undefined
}

/**
 * The cached TLS contexts, because a system's certificate authorities take 50 ms to parse. The key
 * is the client certificate if there is one, and otherwise the authorities.
 */
const CONTEXTS = new WeakMap<object, SecureContext>()

/**
 * Returns the TLS context for the authorities and the client certificate, which are parsed only at
 * the first call.
 */
export function secureContextOf(ca: Buffer, certificate?: ClientCertificate): SecureContext {
  let context = CONTEXTS.get(certificate ?? ca)
  if (context === undefined) {
    context = createSecureContext({ ...trustOptions(ca), ...certificate })
    CONTEXTS.set(certificate ?? ca, context)
  }
  return context
}
