/**
 * The security protocols of listeners, with Kafka's ids. Kafka:
 * common/security/auth/SecurityProtocol.java
 */
export const SECURITY_PROTOCOLS = {
  PLAINTEXT: 0,
  SSL: 1,
  SASL_PLAINTEXT: 2,
  SASL_SSL: 3,
} as const

export type SecurityProtocol = keyof typeof SECURITY_PROTOCOLS

/** Returns a listener's security protocol, from whether it has TLS and SASL options. */
export function securityProtocolOf(listener: {
  readonly tls?: unknown
  readonly sasl?: unknown
}): SecurityProtocol {
  const hasTls = listener.tls !== undefined
  if (listener.sasl === undefined) return hasTls ? 'SSL' : 'PLAINTEXT'
  return hasTls ? 'SASL_SSL' : 'SASL_PLAINTEXT'
}
