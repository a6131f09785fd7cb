import { isIP } from 'node:net'
import { connect as connectTls } from 'node:tls'
import { ERROR_CODES } from '../../base/error-codes.ts'
import { BrokerUnreachableError, type KafkatsError } from '../../base/errors.ts'
import { messageOf } from '../../base/platform/system-errors.ts'
import { formatHostPort } from '../../base/text/host-port.ts'
import { socketAddressOf } from '../../base/text/connect-to.ts'
import type { ClientCredentials } from './credentials.ts'
import { SASL_HANDSHAKE } from './exchanges.ts'
import { type Address, NodeConnection } from './node-connection.ts'
import { certificateProblem, isCertificateProblem, isDropped } from './unreachable.ts'

const PROBE_MS = 2000

type Mismatch = readonly [problem: string, hint: string]

/**
 * Finds out whether a node has dropped a connection because it expects another security protocol. A node says nothing in that case, so
 * this connects once more in the other way. It sends no password.
 *
 * @returns an error that names the protocol; undefined if that is not the cause
 */
export async function protocolMismatch(
  address: Address,
  credentials: ClientCredentials,
  failure: KafkatsError,
): Promise<KafkatsError | undefined> {
  const { cause } = failure
  const isUnexplained = isDropped(failure) && !isCertificateProblem(failure)
  const mismatch = isUnexplained ? await mismatchAt(address, credentials) : undefined
  if (mismatch === undefined) return undefined
  const [problem, hint] = mismatch
  return new BrokerUnreachableError(`${formatHostPort(address)} ${problem}`, { cause, hint })
}

async function mismatchAt(
  address: Address,
  credentials: ClientCredentials,
): Promise<Mismatch | undefined> {
  const { tlsCa, sasl, connectTo } = credentials
  const node = await tryToOpen(address, { ...credentials, sasl: undefined })
  if (node !== undefined) {
    const mismatch = sasl === undefined ? await loginExpected(node) : undefined
    await node.close()
    return mismatch
  }
  const tls = await tlsAt(address.host, socketAddressOf(connectTo, address))
  if (tlsCa === undefined) return tls === 'none' ? undefined : TLS_EXPECTED
  if (tls === 'asks for a certificate') return certificateProblem(credentials)
  const plain = tls === 'none' ? await tryToOpen(address, { connectTo }) : undefined
  await plain?.close()
  return plain === undefined ? undefined : NO_TLS
}

const none = (): undefined => undefined

const TLS_EXPECTED: Mismatch = [
  'expects TLS',
  'add --tls, or --tls-ca FILE for a CA of your own; in the file of --command-config, set security.protocol to SSL or SASL_SSL',
]
const NO_TLS: Mismatch = [
  'does not use TLS',
  'connect without TLS, or to the port of a listener with TLS',
]

function tryToOpen(
  address: Address,
  credentials: ClientCredentials,
): Promise<NodeConnection | undefined> {
  return NodeConnection.open(address, credentials, PROBE_MS).catch(none)
}

/**
 * Returns a mismatch if the node expects a SASL login. Such a listener responds to an unknown
 * mechanism with the mechanisms that it has.
 */
async function loginExpected(node: NodeConnection): Promise<Mismatch | undefined> {
  const response = await node.send(SASL_HANDSHAKE, { mechanism: '' }).catch(none)
  if (response?.errorCode !== ERROR_CODES.UNSUPPORTED_SASL_MECHANISM) return undefined
  return [
    `expects a SASL login with ${response.mechanisms.join(' or ')}`,
    'give --sasl-user and --sasl-password-file, or a client.properties with --command-config',
  ]
}

/**
 * Probes whether the node uses TLS, and whether it asks for a client certificate. Nothing is sent
 * after the handshake, so the node's certificate need not be verified.
 */
function tlsAt(
  servername: string,
  { host, port }: Address,
): Promise<'none' | 'spoken' | 'asks for a certificate'> {
  return new Promise((resolve) => {
    const name = isIP(servername) === 0 && { servername }
    const socket = connectTls({ host, port, ...name, rejectUnauthorized: false }, () => {
      // A client learns of signature algorithms only from a request for its certificate.
      resolve(socket.getSharedSigalgs().length > 0 ? 'asks for a certificate' : 'spoken')
      socket.destroy()
    })
    socket.setTimeout(PROBE_MS, () => socket.destroy())
    socket.on('error', (error) => {
      const message = messageOf(error)
      // TLS 1.2 ends the handshake itself for lack of a certificate.
      if (/alert (handshake failure|bad certificate)/.test(message))
        resolve('asks for a certificate')
      else resolve(message.includes('alert') ? 'spoken' : 'none')
    })
    socket.on('close', () => resolve('none'))
  })
}
