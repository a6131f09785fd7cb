/**
 * Turns errors of sockets, TLS and decoding into BrokerUnreachableErrors that name the cause, and
 * classifies those errors.
 */
import { BrokerUnreachableError, KafkatsError } from '../../base/errors.ts'
import { isUntrusted } from '../../base/platform/system-authorities.ts'
import { errorCodeOf, messageOf, systemErrorReason } from '../../base/platform/system-errors.ts'
import { formatHostPort, type HostPort } from '../../base/text/host-port.ts'
import { MalformedMessageError } from '../protocol/malformed-message-error.ts'
import { findRoute, NO_ROUTES, routeText } from '../../base/text/connect-to.ts'
import type { ClientCredentials } from './credentials.ts'
import { ClosedByNodeError } from './frame-socket.ts'

const OTHER_NAME = 'ERR_TLS_CERT_ALTNAME_INVALID'
const DROPPED = /^(ECONNRESET|EPIPE|EPROTO|ERR_SSL_)/
/** The alerts with which a node turns down a client's certificate, or the lack of one. */
const CERTIFICATE_ALERT =
  /alert (bad certificate|certificate \w+|unknown ca|unsupported certificate)/

/**
 * Returns the error that says why a node gave no response. Its message begins with the address. A
 * KafkatsError is returned unchanged.
 */
export function unreachable(
  node: HostPort,
  error: unknown,
  credentials: ClientCredentials,
): KafkatsError {
  const route = findRoute(credentials.connectTo, node)
  const address =
    formatHostPort(node) + (route ? ` (through ${formatHostPort(route.address)})` : '')
  if (error instanceof MalformedMessageError) {
    const message = `${address} sent a response that cannot be read: ${error.message}`
    return new BrokerUnreachableError(message, { cause: error })
  }
  if (error instanceof KafkatsError) return error
  const [problem, hint] = tlsProblem(error, credentials) ?? [`does not answer: ${reasonOf(error)}`]
  return new BrokerUnreachableError(`${address} ${problem}`, {
    cause: error,
    hint: errorCodeOf(error) === OTHER_NAME ? otherNameHint(node, credentials) : hint,
  })
}

function otherNameHint(node: HostPort, { connectTo = NO_ROUTES }: ClientCredentials): string {
  const route = findRoute(connectTo, node)
  const advice = route
    ? `check that ${routeText(connectTo, route)} leads to that node`
    : `connect by a name that the certificate has, through a tunnel with ${connectTo.flag} NAME:PORT=${formatHostPort(node)}`
  return `${advice}; an empty ssl.endpoint.identification.algorithm turns this check off`
}

function reasonOf(error: unknown): string {
  if (errorCodeOf(error) === 'EPIPE') return 'the connection was cut'
  // OpenSSL puts its reason between an error number and a place in its source.
  const [, ofTls] = /:SSL routines:[^:]*:([^:]+):/.exec(messageOf(error)) ?? []
  return ofTls === undefined ? systemErrorReason(error) : `TLS failed with "${ofTls}"`
}

/** Whether the node has accepted a connection, and then ended it or answered in another protocol. */
export function isDropped({ cause }: KafkatsError): boolean {
  return (
    cause instanceof ClosedByNodeError ||
    cause instanceof MalformedMessageError ||
    DROPPED.test(errorCodeOf(cause) ?? '')
  )
}

/** Whether the two sides could not agree on certificates. Another attempt does not change that. */
export function isCertificateProblem(error: KafkatsError): boolean {
  return tlsProblem(error.cause, {}) !== undefined
}

function tlsProblem(
  error: unknown,
  credentials: ClientCredentials,
): readonly [problem: string, hint?: string] | undefined {
  const [code, message] = [errorCodeOf(error) ?? '', messageOf(error)]
  if (isUntrusted(code)) {
    return [
      `has a certificate that is not trusted: ${message}`,
      'name the CA certificate that signed it with --tls-ca, or with ssl.truststore.location in a file',
    ]
  }
  if (code === 'CERT_HAS_EXPIRED') return ['has a certificate that has expired']
  if (code === 'CERT_NOT_YET_VALID') {
    return ['has a certificate that is not valid yet', 'check the clock of this machine']
  }
  if (code === OTHER_NAME) {
    return [`has a certificate for another name: ${message.replace(/^[^:]*: /, '')}`]
  }
  if (CERTIFICATE_ALERT.test(message)) return certificateProblem(credentials)
  // In TLS 1.2 this alert stands both for a rejected client certificate and for the lack of a
  // common cipher.
  if (!message.includes('alert handshake failure')) return undefined
  const [problem, hint] = certificateProblem(credentials)
  return [`${problem}, or has no cipher in common with kafkats`, hint]
}

/**
 * Returns the message and hint for a node that rejects the client's certificate, or the lack of
 * one.
 */
export function certificateProblem({
  certificate,
  otherCertificates: others = [],
}: ClientCredentials): readonly [problem: string, hint: string] {
  return certificate === undefined
    ? [
        'requires a client certificate',
        'name the certificate and its key with ssl.keystore.location in the file of --command-config',
      ]
    : [
        `rejected the client certificate${others.length === 0 ? '' : `s of all ${others.length + 1} keys in the keystore`}`,
        "the certificate must be valid now, and signed by a CA in the broker's truststore",
      ]
}
