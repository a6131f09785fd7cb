/** The signature of a request handler, and the values that it may return. */
import type { Steps } from '../../base/concurrency/steps.ts'
import type { RequestContext } from './request-context.ts'

/** A handler returns this to send no response, as for a produce request with acks=0. */
export const NO_RESPONSE = Symbol('no response')
/** A handler returns this to close the connection without a response. */
export const CLOSE_CONNECTION = Symbol('close connection')

export type Reply<Response> = Response | typeof NO_RESPONSE | typeof CLOSE_CONNECTION

/** A reply, or a promise of one. */
export type ReplyOrPromise<Response> = Reply<Response> | Promise<Reply<Response>>

/**
 * Handles a decoded request. If its work grows with the request or with the broker's state, the
 * handler is a generator: at each `yield` the broker may serve other clients, and it waits for a
 * yielded promise. A generator keeps its request in memory, so a handler that waits for minutes
 * returns a promise instead.
 */
export type HandlerFunction<Request, Response> = (
  request: Request,
  context: RequestContext,
) => ReplyOrPromise<Response> | Steps<ReplyOrPromise<Response>>

/**
 * A callback that sees a decoded request before its handler does. The handler waits for a returned
 * promise.
 */
export type RequestHook = (body: unknown) => Promise<void> | void
