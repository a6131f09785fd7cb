import type { InterNodeCredentials } from '../../kafka/client/credentials.ts'
import { InvalidArgumentError } from '../../base/errors.ts'
import type { SaslOptions } from '../security/authentication.ts'
import { type SecurityProtocol, securityProtocolOf } from '../security/protocol.ts'

/** The security of the inter-broker listener, which is also that of the broker's own connections to the others. */
export interface InterBrokerSecurity {
  readonly protocol: SecurityProtocol
  /** The users who may authenticate; undefined without SASL. */
  readonly sasl: SaslOptions | undefined
}

/**
 * Derives the inter-broker security from the listener's options and the broker's own credentials.
 * All brokers of a cluster use the same protocol, so a broker that authenticates to the others
 * requires authentication too.
 * @throws InvalidArgumentError if TLS or SASL is configured for only one of the two directions
 */
export function interBrokerSecurityOf(
  listener: { readonly tls?: unknown; readonly sasl?: SaslOptions | undefined },
  { tlsCa, sasl: own }: InterNodeCredentials,
): InterBrokerSecurity {
  const hasTls = listener.tls !== undefined
  if (hasTls !== (tlsCa !== undefined)) {
    throw new InvalidArgumentError(
      hasTls
        ? 'the connections to the other brokers need TLS, too'
        : 'the other brokers connect with TLS, too, and this one has no certificate',
      { hint: 'give both --tls-cert and --tls-ca' },
    )
  }
  if (own === undefined) {
    if (listener.sasl === undefined) {
      return { protocol: securityProtocolOf(listener), sasl: undefined }
    }
    throw new InvalidArgumentError('this broker must also authenticate to the other brokers', {
      hint: 'give --sasl-user and --sasl-password-file',
    })
  }
  const { users = [], allowCleartextPasswords = false } = listener.sasl ?? {}
  const isPlain = own.mechanism === 'PLAIN'
  // SCRAM users are in the metadata, but each broker has to know the PLAIN user of the others, which is its own.
  const isUnknown = isPlain && !users.some(({ name }) => name === own.user)
  return {
    protocol: securityProtocolOf({ ...listener, sasl: own }),
    sasl: {
      ...listener.sasl,
      users: isUnknown
        ? [...users, { name: own.user, password: own.password, isPlainOnly: true }]
        : users,
      allowCleartextPasswords: allowCleartextPasswords || isPlain,
    },
  }
}
