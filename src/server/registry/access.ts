import type { IncomingMessage } from 'node:http'
import { SCHEMAS_TOPIC } from '../../kafka/internal-topics/internal-topics.ts'
import { isLoopback } from '../../base/platform/loopback.ts'
import { hasPageHeaders, requestedHost } from '../security/web-pages.ts'
import type { BrokerCalls, RegistrySetup } from './thread-calls.ts'
import { RegistryError } from './errors.ts'

/** Applies the broker's users and ACLs to the HTTP requests of the schema registry. */
export class RegistryAccess {
  readonly #broker: BrokerCalls
  readonly #setup: RegistrySetup
  /**
   * The Basic token with which each socket has logged in. As at the broker, a login lasts as long
   * as its connection.
   */
  readonly #logins = new WeakMap<object, string>()

  constructor(broker: BrokerCalls, setup: RegistrySetup) {
    this.#broker = broker
    this.#setup = setup
  }

  /**
   * Authenticates a request, and returns its user. If the broker has no users, that is ANONYMOUS,
   * but requests from web pages are refused, and on a loopback listener also requests for a foreign
   * host name.
   */
  async userOf(request: IncomingMessage): Promise<string> {
    const { hasUsers, host, advertisedHost } = this.#setup
    if (!hasUsers) {
      const asked = requestedHost(request)
      if (hasPageHeaders(request))
        throw new RegistryError('forbidden', 'requests from web pages are refused')
      if (!isLoopback(host) || isLoopback(asked) || asked === advertisedHost.toLowerCase())
        return 'ANONYMOUS'
      throw new RegistryError(
        'forbidden',
        `requests for the host ${asked} are refused, because the broker does not advertise it`,
      )
    }
    const { headers, socket } = request
    const token = /^basic +(\S+)$/i.exec(headers.authorization ?? '')?.[1] ?? ''
    const [, user, password = ''] =
      /^([^:]+):(.*)$/s.exec(Buffer.from(token, 'base64').toString()) ?? []
    if (user === undefined)
      throw new RegistryError('unauthenticated', 'the schema registry needs a user and a password')
    if (
      this.#logins.get(socket) !== token &&
      !(await this.#broker.logIn(user, password, addressOf(request)))
    )
      throw new RegistryError('unauthenticated', 'the user or the password is wrong')
    this.#logins.set(socket, token)
    return user
  }

  async authorize(
    request: IncomingMessage,
    user: string,
    operation: 'read' | 'write',
  ): Promise<void> {
    if (!this.#setup.hasAuthorizer || (await this.#broker.may(operation, user, addressOf(request))))
      return
    throw new RegistryError(
      'forbidden',
      `the user ${user} may not ${operation} the topic ${SCHEMAS_TOPIC}`,
    )
  }
}

/**
 * Returns the client's address. A client that has disconnected has none, and is refused, because an
 * ACL might deny its address.
 */
function addressOf({ socket }: IncomingMessage): string {
  if (socket.remoteAddress === undefined)
    throw new RegistryError('forbidden', 'the connection is closed')
  return socket.remoteAddress
}
