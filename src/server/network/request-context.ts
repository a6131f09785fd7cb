import type { Api } from '../../kafka/protocol/api-keys.ts'
import type { RequestSchedule } from '../scheduling/request-schedule.ts'
import type { Rights } from '../security/authorizer.ts'
import type { Connection } from './connection.ts'
import type { Endpoint } from './listener.ts'

/** The state of a connection's client, which lives as long as the connection. */
export interface ClientSession {
  /** The user's name, which is `ANONYMOUS` until the client has authenticated. */
  principal: string
}

/** Everything about a request but its body. Kafka: common/requests/RequestContext.java */
export interface RequestContext {
  readonly api: Api
  readonly apiVersion: number
  /** The size of the request's frame, without the four bytes that give that size. */
  readonly requestBytes: number
  /** The client id from the header, shortened by `truncateLongName` if it is very long. */
  readonly clientId: string | null
  readonly connection: Connection
  readonly schedule: RequestSchedule
  readonly session: ClientSession
  /** The operations that the client is authorized to perform. */
  readonly rights: Rights
  /** The address that clients of this listener connect to. */
  readonly advertised: Endpoint
}
