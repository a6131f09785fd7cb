import type { Steps } from '../../base/concurrency/steps.ts'
import type { RequestContext } from './request-context.ts'

/** A handler returns this to send no response, as for a produce request with acks=0. */
export const NO_RESPONSE = Symbol('no response')
/** A handler returns this to close the connection without a response. */
export const CLOSE_CONNECTION = Symbol('close connection')

export type Reply<Response> = Response | typeof NO_RESPONSE | typeof CLOSE_CONNECTION

/** A reply that is either there or will come. */
export type Replying<Response> = Reply<Response> | Promise<Reply<Response>>

/**
 * Handles a decoded request. If its work grows with the request or with the broker's state, it is
 * a generator: at each `yield` the broker may serve other clients, and it waits for a yielded
 * promise. A generator keeps its request alive, so before a wait of minutes it returns a promise.
 */
export type Handle<Request, Response> = (
  request: Request,
  context: RequestContext,
) => Replying<Response> | Steps<Replying<Response>>

/** Sees a decoded request before its handler does. The handler waits for a returned promise. */
export type RequestHook = (body: unknown) => Promise<void> | void
