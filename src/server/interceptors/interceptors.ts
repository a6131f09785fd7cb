import assert from 'node:assert'
import { inspect } from 'node:util'
import { isPromise } from 'node:util/types'
import { InvalidArgumentError } from '../../base/errors.ts'
import { sleep } from '../../base/platform/timers.ts'
import { APIS, type ApiName } from '../../kafka/protocol/api-keys.ts'
import { readRequestStart } from '../../kafka/protocol/frame.ts'
import type { ProtocolReader } from '../../kafka/protocol/reader.ts'
import type { BrokerOptions } from '../broker-options.ts'
import type { ApiHandler } from '../network/api-handler.ts'
import type { RequestOutcome } from '../network/connection.ts'
import type { RequestInterceptor } from '../network/request-dispatcher.ts'
import type { BrokerServices } from '../services.ts'
import type { PendingRequest } from './error-responses/failure.ts'
import { ERROR_RESPONSES, isFailable } from './error-responses/index.ts'
import {
  checkedIntervention,
  type InterceptorDecision,
  type InterceptedRequest,
  type Interceptor,
} from './intervention.ts'
import { addTopicNames } from './topic-names.ts'

/** A registered interceptor. */
export interface Interception {
  /** The number of requests that the interceptor has been called for. */
  readonly calls: number
  remove(): void
  [Symbol.dispose](): void
}

/** The responses of these APIs wait for other clients, so {@link Interceptors.clear} does not wait for them. */
const WAITING_APIS: readonly ApiName[] = ['Fetch', 'JoinGroup', 'ShareFetch', 'SyncGroup']

interface Entry {
  readonly fn: Interceptor
  calls: number
}

/**
 * The interceptors of a broker: functions that tests put between requests and their handlers, to
 * delay or fail a request or to close its connection. The newest interceptor of an API is called
 * first, and the next one only if that passes the request on.
 */
export class Interceptors {
  readonly #entries = new Map<number, Entry[]>()
  /**
   * The controller that is aborted to release the requests that interceptors are delaying. The
   * reason of the abort is the {@link InterceptorDecision} for them.
   */
  #releaseController = new AbortController()
  readonly #unanswered = new Set<Promise<RequestOutcome>>()

  /** @throws InvalidArgumentError for a name that is not an API's, or if `fn` is not a function */
  add<A extends ApiName>(api: A, fn: Interceptor<A>): Interception {
    if (!Object.hasOwn(APIS, api)) throw new InvalidArgumentError(`Kafka has no API ${api}`)
    if (typeof fn !== 'function') {
      throw new InvalidArgumentError(`an interceptor must be a function, not ${inspect(fn)}`)
    }
    const known = APIS[api]
    const entry: Entry = { fn: fn as unknown as Interceptor, calls: 0 }
    this.#entries.set(known.key, [entry, ...(this.#entries.get(known.key) ?? [])])
    const remove = (): void => {
      const others = (this.#entries.get(known.key) ?? []).filter((each) => each !== entry)
      if (others.length === 0) this.#entries.delete(known.key)
      else this.#entries.set(known.key, others)
    }
    return {
      get calls() {
        return entry.calls
      },
      remove,
      [Symbol.dispose]: remove,
    }
  }

  /**
   * Removes all interceptors, and resolves when the requests that they were delaying are served.
   * Closing their connections instead would make the clients send them again later.
   */
  async clear(): Promise<void> {
    this.#entries.clear()
    this.#releaseController.abort('pass' satisfies InterceptorDecision)
    this.#releaseController = new AbortController()
    await Promise.allSettled(this.#unanswered)
  }

  /** Ends all delays, and closes the connections of the delayed requests. */
  stop(): void {
    this.#releaseController.abort('close' satisfies InterceptorDecision)
  }

  /**
   * Returns the hook through which the dispatcher of one listener applies the interceptors.
   * @param onFailure receives the errors that interceptors throw. Without it they become process
   * warnings.
   */
  forListener(services: BrokerServices, onFailure: BrokerOptions['onFailure']): RequestInterceptor {
    return {
      concerns: (apiKey) => this.#entries.has(apiKey),
      handle: async ({ frame, context, correlationId }, handler) => {
        const readBody = (): ProtocolReader => readerOf(frame, handler)
        const { api, apiVersion, clientId, connection, session } = context
        const request: InterceptedRequest = {
          api: api.name as ApiName,
          apiVersion,
          clientId,
          connectionId: connection.id,
          user: session.principal,
          body: handler.read(readBody(), apiVersion),
        }
        addTopicNames(request.body, services.metadata.image)
        const decided = this.#decide(request, connection.signal).catch((error: unknown) => {
          if (onFailure === undefined) warnOf(request, error)
          else onFailure(error, connection)
          return 'close' as const
        })
        const pending = { readBody, context, correlationId, handler, services }
        const answer = decided.then((decision) => carryOut(decision, pending))
        if (!WAITING_APIS.includes(request.api)) this.#unanswered.add(answer)
        return answer.finally(() => this.#unanswered.delete(answer))
      },
    }
  }

  /**
   * Calls the interceptors of the request's API, waits out their delays, and resolves to the
   * decision.
   * @param closed aborts when the request's connection closes
   */
  async #decide(request: InterceptedRequest, closed: AbortSignal): Promise<InterceptorDecision> {
    const { api } = request
    const released = this.#releaseController.signal
    for (const entry of this.#entries.get(APIS[api].key) ?? []) {
      entry.calls++
      let intervention = checkedIntervention(api, await unlessReleased(entry.fn(request), released))
      while (typeof intervention === 'object' && 'delayMs' in intervention) {
        const signal = AbortSignal.any([released, closed])
        await sleep(intervention.delayMs, { signal }).catch(() => undefined)
        if (closed.aborted) return 'close'
        if (released.aborted) return released.reason as InterceptorDecision
        intervention = intervention.then
      }
      // Older interceptors get the request only if this one passes it and `clear` has not removed
      // them.
      if (intervention !== 'pass' || released.reason === 'pass') return intervention
    }
    return 'pass'
  }
}

/**
 * Returns an interceptor's result. If that is a promise, it resolves early to the reason of
 * `signal` when that aborts, so that a stop or a reset does not wait for an interceptor that never
 * answers.
 */
function unlessReleased(intervention: unknown, signal: AbortSignal): unknown {
  // An async interceptor in a Jest test returns a promise of another realm, which `instanceof` would miss.
  if (!isPromise(intervention)) return intervention
  return new Promise((resolve, reject) => {
    const release = (): void => resolve(signal.reason)
    if (signal.aborted) release()
    else signal.addEventListener('abort', release, { once: true })
    intervention.then(resolve, reject).finally(() => signal.removeEventListener('abort', release))
  })
}

async function carryOut(
  decision: InterceptorDecision,
  pending: PendingRequest,
): Promise<RequestOutcome> {
  const { readBody, context, correlationId, handler } = pending
  if (decision === 'close') return 'close'
  if (typeof decision === 'object') {
    const { name } = context.api
    assert(isFailable(name), `an error for ${name} has been refused`)
    return ERROR_RESPONSES[name].answer(pending, decision.error)
  }
  const answer = await handler.handle(readBody(), context, correlationId)
  if (decision === 'pass') return answer
  // The decision is `close-after`: the request has been handled, and its response is dropped.
  if (typeof answer === 'object') answer.release?.()
  return 'close'
}

function warnOf({ api }: InterceptedRequest, error: unknown): void {
  process.emitWarning(`an interceptor of ${api} failed, so the connection was closed`, {
    code: 'KAFKATS_INTERCEPTOR_FAILED',
    detail: inspect(error),
  })
}

/** Returns a reader that is positioned at the body of a request. */
function readerOf(frame: Buffer, { maxElements }: ApiHandler): ProtocolReader {
  const { reader } = readRequestStart(frame)
  reader.limitElements(maxElements)
  return reader
}
