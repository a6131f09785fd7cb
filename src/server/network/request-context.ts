import type { Api } from '../../protocol/api-keys.ts'
import type { Rights } from '../security/authorizer.ts'
import type { Connection } from './connection.ts'
import type { Endpoint } from './listener.ts'

/** The client of a connection. It lives as long as the connection. */
export interface ClientSession {
  /** `ANONYMOUS` until a user has authenticated. */
  principal: string
}

/** A request without its body. */
export interface RequestContext {
  readonly api: Api
  readonly apiVersion: number
  /** Of the whole request, without the size in front of it. */
  readonly requestBytes: number
  /** See `keptName`. */
  readonly clientId: string | null
  readonly connection: Connection
  readonly session: ClientSession
  /** What the client may do. */
  readonly rights: Rights
  /** The address that clients of this listener connect to. */
  readonly advertised: Endpoint
}
