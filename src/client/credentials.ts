import type { ConnectionOptions } from '@platformatic/kafka'
import { OWN_CONTEXT } from './library.ts'

/** How to connect and log in to a node. */
export interface Credentials {
  /** PEM of the authorities to trust; given, connections use TLS. */
  readonly tlsCa?: Buffer | undefined
  readonly sasl?:
    | {
        readonly mechanism: 'PLAIN' | 'SCRAM-SHA-256' | 'SCRAM-SHA-512'
        readonly user: string
        readonly password: string
      }
    | undefined
}

export const CLIENT_ID = 'kafkats'

/** The same for the client library. */
export function libraryOptions({
  tlsCa,
  sasl,
}: Credentials): Pick<ConnectionOptions, 'tls' | 'sasl' | 'context'> {
  return {
    context: OWN_CONTEXT,
    ...(tlsCa !== undefined && { tls: { ca: tlsCa } }),
    ...(sasl !== undefined && {
      sasl: { mechanism: sasl.mechanism, username: sasl.user, password: sasl.password },
    }),
  }
}
