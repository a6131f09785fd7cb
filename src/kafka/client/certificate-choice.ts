import { KafkatsError } from '../../base/errors.ts'
import type { ClientCertificate, ClientCredentials } from './credentials.ts'
import { isDropped } from './unreachable.ts'

/**
 * The certificate that a node has accepted, keyed by the first certificate of its keystore. Later
 * connections use only that one, so that the client keeps the same principal.
 */
const ACCEPTED = new WeakMap<ClientCertificate, ClientCertificate>()

/**
 * Opens a connection with each certificate of a keystore in turn, until the node accepts one. Java's client chooses by the authorities
 * that the node names in the handshake, but Node does not show those.
 */
export async function withAcceptedCertificate<T>(
  credentials: ClientCredentials,
  open: (credentials: ClientCredentials) => Promise<T>,
): Promise<T> {
  const { certificate: first, otherCertificates = [] } = credentials
  if (first === undefined) return open(credentials)
  const accepted = ACCEPTED.get(first)
  let failure: unknown
  for (const certificate of accepted === undefined ? [first, ...otherCertificates] : [accepted]) {
    try {
      const opened = await open({ ...credentials, certificate })
      ACCEPTED.set(first, certificate)
      return opened
    } catch (error) {
      if (!(error instanceof KafkatsError && isDropped(error))) throw error
      failure = error
    }
  }
  throw failure
}
