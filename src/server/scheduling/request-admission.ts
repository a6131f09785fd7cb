/**
 * Keeps large or expensive requests from monopolizing the event loop and the heap. Requests wait in
 * lanes, which are the scheduler's queues (server/scheduling/lanes.ts), and their size is measured
 * in elements, which are the items of all arrays in the body.
 *
 * A permit in this file is a slot of a semaphore, and has nothing to do with the storage engine's
 * permit for recovery.
 */
import type { Lane } from '../../base/concurrency/scheduler.ts'
import { Semaphore } from '../../base/concurrency/semaphore.ts'
import { isSteps, type Steps } from '../../base/concurrency/steps.ts'
import type { Api } from '../../kafka/protocol/api-keys.ts'
import type { Message } from '../../kafka/protocol/message.ts'
import type { ProtocolReader } from '../../kafka/protocol/reader.ts'
import { ElementBudget } from '../memory/element-budget.ts'
import {
  CLOSE_CONNECTION,
  type HandlerFunction,
  type Reply,
  type ReplyOrPromise,
  type RequestHook,
} from '../network/reply.ts'
import type { RequestContext } from '../network/request-context.ts'
import { listingLane, longRequestLane, requestLane } from './lanes.ts'
import { ELEMENT_BYTES, FEW_ELEMENTS, MANY_ELEMENTS, type RequestCost } from './request-cost.ts'

/** How many requests of one API that take more than one step to decode may be in progress at once. */
const PERMITS = 8

/** A request whose body has not been decoded completely. */
interface Undecoded {
  readonly reader: ProtocolReader
  readonly context: RequestContext
  readonly onRequest: RequestHook | undefined
  /** The reader's `elementsLeft` before decoding. The difference is the number of decoded elements. */
  readonly maxElements: number
}

/**
 * Decides when the requests of one API are decoded and handled. A small, cheap request, which is
 * nearly every request, passes straight through to its handler. The others may wait at three
 * points:
 *
 * 1. A request with more than 100 elements waits in the `large` lane while the `ElementBudget` has
 *    paused that.
 * 2. A request with more than 1,000 elements waits for a permit.
 * 3. A request that its `RequestCost` shows to be more expensive than it looks waits in a lane with
 *    similar requests.
 *
 * At the first two points a request waits undecoded, because its objects take many times the size
 * of its frame.
 */
export class RequestAdmission<Request, Response> {
  readonly #api: Api
  readonly #message: Message<Request>
  readonly #cost: RequestCost<Request>
  readonly #handler: HandlerFunction<Request, Response>
  readonly #permits: Semaphore
  readonly #elements = new ElementBudget()

  constructor(spec: {
    readonly api: Api
    readonly request: Message<Request>
    readonly cost?: RequestCost<Request>
    readonly handle: HandlerFunction<Request, Response>
  }) {
    this.#api = spec.api
    this.#message = spec.request
    this.#cost = spec.cost ?? {}
    this.#handler = spec.handle
    this.#permits = new Semaphore(this.#cost.waitsForOthers === true ? Infinity : PERMITS)
  }

  /**
   * Decodes the body at `reader`'s position and runs the handler, and waits before either if the
   * request has to.
   */
  serve(
    reader: ProtocolReader,
    context: RequestContext,
    onRequest: RequestHook | undefined,
  ): ReplyOrPromise<Response> {
    const request = { reader, context, onRequest, maxElements: reader.elementsLeft }
    const body = this.#decodeSome(request)
    const isLarge = this.#chooseLaneBySize(request, body)
    if (isLarge && context.schedule.lane.isBlocked) {
      // Drop the objects that were decoded so far. Decoding starts again after the wait.
      reader.forgetSome()
      return afterAdmission(context, () => this.#continue(request, this.#decodeSome(request)))
    }
    return this.#continue(request, body)
  }

  /**
   * Decodes up to 1,000 more elements. Returns the body, or undefined if it is not complete yet.
   */
  #decodeSome({ reader, context }: Undecoded): Request | undefined {
    return reader.readSome(this.#message.read, context.apiVersion)
  }

  /**
   * Corrects the lane, which the connection chose by the frame's size, by the number of elements.
   * Returns whether the request is large.
   */
  #chooseLaneBySize({ reader, context, maxElements }: Undecoded, body?: Request): boolean {
    const { schedule } = context
    // Implied elements are those that a request stands for without listing them, such as the
    // partitions of a fetch session.
    const impliedElements = body === undefined ? 0 : (this.#cost.impliedElements?.(body) ?? 0)
    const impliedBytes = impliedElements * ELEMENT_BYTES
    if (impliedElements > FEW_ELEMENTS) {
      if (impliedBytes > context.requestBytes)
        schedule.moveTo(requestLane(this.#api.key, impliedBytes))
    } else if (impliedElements > 0) {
      // This request finishes in one step, so only the connection's next one can take another lane.
      context.connection.history.setMinResponseBytes(impliedBytes)
    }
    const isLarge =
      this.#cost.mayListMuch !== true &&
      (body === undefined ||
        Math.max(maxElements - reader.elementsLeft, impliedElements) > FEW_ELEMENTS)
    if (isLarge) schedule.moveTo(schedule.lane.large)
    return isLarge
  }

  #continue(request: Undecoded, body: Request | undefined): ReplyOrPromise<Response> {
    return body === undefined ? this.#decodeWithPermit(request) : this.#handleDecoded(request, body)
  }

  async #decodeWithPermit(request: Undecoded): Promise<Reply<Response>> {
    const { connection, schedule } = request.context
    // The request is about to wait for a permit, so drop the objects that were decoded so far.
    if (this.#permits.isFull) request.reader.forgetSome()
    try {
      await this.#permits.acquire(false, connection.signal)
    } catch {
      // The connection was closed during the wait.
      return CLOSE_CONNECTION
    }
    const release = this.#holdPermit(request.context)
    // The reply is returned and not awaited, so that this call does not keep the body alive.
    return schedule
      .runLater(() => schedule.run(this.#decodeRest(request)))
      .then((body) => this.#handleDecoded(request, body))
      .finally(release)
  }

  /**
   * Attaches an acquired permit to the request, and returns a function that releases it unless the
   * request has already done so.
   */
  #holdPermit({ connection, schedule }: RequestContext): () => void {
    let isHeld = true
    const release = (): void => {
      if (isHeld) this.#permits.release()
      isHeld = false
    }
    // A request that begins a long wait gives its permit up, as long as its elements fit the budget.
    const releaseEarly = (): void => {
      if (!this.#elements.isExceeded) release()
    }
    schedule.holdPermit(releaseEarly)
    connection.onRelease(releaseEarly)
    return release
  }

  *#decodeRest(request: Undecoded): Steps<Request> {
    for (;;) {
      const body = this.#decodeSome(request)
      if (body !== undefined) return body
      yield
    }
  }

  /**
   * Runs the hook and then the handler. The elements of a large request count against the
   * `ElementBudget` until its reply is ready.
   */
  #handleDecoded(
    { reader, context, onRequest, maxElements }: Undecoded,
    body: Request,
  ): ReplyOrPromise<Response> {
    const { schedule } = context
    const { lane } = schedule
    const elements = maxElements - reader.elementsLeft
    const hook = onRequest?.(body)
    const reply =
      hook === undefined
        ? this.#start(body, elements, context)
        : hook.then(() => schedule.runLater(() => this.#start(body, elements, context)))
    const isCounted = elements > FEW_ELEMENTS && this.#cost.waitsForOthers !== true
    return isCounted && reply instanceof Promise
      ? this.#elements.hold(reply, elements, lane)
      : reply
  }

  #start(body: Request, elements: number, context: RequestContext): ReplyOrPromise<Response> {
    if (this.#chooseLaneByCost(body, elements, context))
      return afterAdmission(context, () => this.#handle(body, context))
    if (elements > MANY_ELEMENTS)
      return context.schedule.runLater(() => this.#handle(body, context))
    return this.#handle(body, context)
  }

  /**
   * Moves the request to another lane if it costs more than its size suggests, and returns whether
   * it has moved.
   */
  #chooseLaneByCost(body: Request, elements: number, context: RequestContext): boolean {
    const { schedule, apiVersion, requestBytes } = context
    const { listsAll, takesLong, responseBytes, waitsForOthers } = this.#cost
    const moveTo = (lane: Lane): true => (schedule.moveTo(lane), true)
    if (listsAll?.(body, apiVersion) === true) return moveTo(listingLane(this.#api))
    const isLarge = elements > FEW_ELEMENTS
    // No budget counts the elements of such a request, so it must not queue once it is decoded.
    if (isLarge && waitsForOthers === true) return false
    if (takesLong?.(body, apiVersion) === true) {
      schedule.releasePermit()
      return moveTo(longRequestLane(this.#api))
    }
    const bytes = responseBytes?.(body, apiVersion) ?? 0
    const expectedBytes = Math.max(
      requestBytes,
      (isLarge ? elements : FEW_ELEMENTS) * ELEMENT_BYTES,
    )
    if (bytes <= expectedBytes) return false
    // A large request may pause the lane that it came through, so it must not queue in such a lane.
    return moveTo(isLarge ? longRequestLane(this.#api) : requestLane(this.#api.key, bytes))
  }

  #handle(body: Request, context: RequestContext): ReplyOrPromise<Response> {
    const handled = this.#handler(body, context)
    return isSteps(handled) ? context.schedule.run<Reply<Response>>(handled) : handled
  }
}

/** Queues the request in its lane as a new one, and runs `work` when it is admitted, unless its client has gone. */
async function afterAdmission<Response>(
  { schedule, connection }: RequestContext,
  work: () => ReplyOrPromise<Response>,
): Promise<Reply<Response>> {
  await new Promise<void>((resolve) => schedule.lane.admit(resolve, connection.signal))
  return connection.isClosed ? CLOSE_CONNECTION : work()
}
