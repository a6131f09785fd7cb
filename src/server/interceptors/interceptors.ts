import { isPromise } from 'node:util/types'
import { InvalidArgumentError } from '../../errors.ts'
import { sleep } from '../../platform/timers.ts'
import { APIS, type ApiName } from '../../protocol/api-keys.ts'
import { ERROR_CODES, type ErrorName } from '../../error-codes.ts'
import { readRequestStart } from '../../protocol/frame.ts'
import type { ProtocolReader } from '../../protocol/reader.ts'
import type { ApiHandler } from '../network/api-handler.ts'
import type { Answer } from '../network/connection.ts'
import { FAILED_ANSWERS, isFailable, type FailableApi, type RequestOf } from './failed-answers.ts'
import type { RequestContext } from '../network/request-context.ts'

/** A request as an interceptor sees it, before it is handled. */
export interface InterceptedRequest<A extends ApiName = ApiName> {
  readonly api: A
  readonly apiVersion: number
  readonly clientId: string | null
  /** The connection's number, from 1. */
  readonly connectionId: number
  /** `ANONYMOUS` on a listener without authentication. */
  readonly user: string
  /** The request's fields by Kafka's names. Records in it are valid until the interceptor has answered. */
  readonly body: A extends FailableApi ? RequestOf<A> : unknown
}

/** What happens to a request. */
export type Intervention<A extends ApiName = ApiName> =
  /** It is served. */
  | 'pass'
  /** The connection ends; the request is not handled. */
  | 'close'
  /** It is served, and the connection ends before the answer. */
  | 'close-after'
  /** After a delay `then`, which is `pass` by default. */
  | { readonly delayMs: number; readonly then?: Intervention<A> }
  /** The answer has an error for every topic, partition or group that the request names; the request is not handled. */
  | (A extends FailableApi ? { readonly error: ErrorName } : never)

export type Interceptor<A extends ApiName = ApiName> = (
  request: InterceptedRequest<A>,
) => Intervention<A> | Promise<Intervention<A>>

/** A registered interceptor. */
export interface Interception {
  /** How many requests it has seen. */
  readonly calls: number
  remove(): void
  [Symbol.dispose](): void
}

/** An interceptor that fails the next `times` requests and passes the others. */
export function failNext<A extends FailableApi>(times: number, error: ErrorName): Interceptor<A> {
  let left = times
  return () => (left-- > 0 ? { error } : 'pass') as Intervention<A>
}

interface Entry {
  readonly fn: Interceptor
  calls: number
}

/**
 * Functions that tests put between requests and their handlers. The newest interceptor of an api is asked first, the next
 * one only if it passes the request.
 */
export class Interceptors {
  readonly #entries = new Map<number, Entry[]>()
  readonly #stopped = new AbortController()

  /** @throws InvalidArgumentError for a name that is not an api's */
  add<A extends ApiName>(api: A, fn: Interceptor<A>): Interception {
    const known = (APIS as Readonly<Record<string, (typeof APIS)[ApiName]>>)[api]
    if (known === undefined) throw new InvalidArgumentError(`Kafka has no API ${api}`)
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

  /** Whether an interceptor of this api is registered. */
  concern(apiKey: number): boolean {
    return this.#entries.has(apiKey)
  }

  /** Removes all interceptors. */
  clear(): void {
    this.#entries.clear()
  }

  /** Ends all delays; the delayed requests' connections close. */
  stop(): void {
    this.#stopped.abort()
  }

  async handle(
    request: {
      readonly frame: Buffer
      readonly context: RequestContext
      readonly correlationId: number
    },
    handler: ApiHandler,
  ): Promise<Answer> {
    const { frame, context, correlationId } = request
    const serve = (): Answer | Promise<Answer> =>
      handler.handle(readerOf(frame, handler), context, correlationId)
    const seen: InterceptedRequest = {
      api: context.api.name as ApiName,
      apiVersion: context.apiVersion,
      clientId: context.clientId,
      connectionId: context.connection.id,
      user: context.session.principal,
      body: handler.read(readerOf(frame, handler), context.apiVersion),
    }
    for (const entry of this.#entries.get(context.api.key) ?? []) {
      entry.calls++
      let intervention = await this.#unlessStopped(entry.fn(seen))
      while (typeof intervention === 'object' && 'delayMs' in intervention) {
        const { delayMs, then = 'pass' } = intervention
        intervention = await this.#unlessStopped(
          sleep(delayMs, {
            signal: AbortSignal.any([this.#stopped.signal, context.connection.signal]),
          }).then(
            (): Intervention => then,
            (): Intervention => 'close',
          ),
        )
      }
      if (intervention === 'pass') continue
      if (intervention === 'close') return 'close'
      if (intervention === 'close-after') {
        const answer = await serve()
        if (typeof answer === 'object') answer.release?.()
        return 'close'
      }
      const { name } = context.api
      if (!isFailable(name)) {
        throw new InvalidArgumentError(
          `an interceptor answers ${name} with ${intervention.error}, but kafkats cannot build that answer`,
          {
            hint: `it can for ${Object.keys(FAILED_ANSWERS).join(', ')}; use 'close' for other apis`,
          },
        )
      }
      return FAILED_ANSWERS[name].answer(
        readerOf(frame, handler),
        context,
        correlationId,
        ERROR_CODES[intervention.error],
      )
    }
    return serve()
  }

  /** A broker that stops does not wait for an interceptor that never answers. */
  #unlessStopped(
    intervention: Intervention | Promise<Intervention>,
  ): Intervention | Promise<Intervention> {
    // An async interceptor in a Jest test returns a promise of another realm, which `instanceof` would miss.
    if (!isPromise(intervention)) return intervention
    const { signal } = this.#stopped
    return new Promise((resolve, reject) => {
      const close = (): void => resolve('close')
      if (signal.aborted) close()
      else signal.addEventListener('abort', close, { once: true })
      intervention.then(resolve, reject).finally(() => signal.removeEventListener('abort', close))
    })
  }
}

/** A reader at the body of a request. */
function readerOf(frame: Buffer, { maxElements }: ApiHandler): ProtocolReader {
  const { reader } = readRequestStart(frame)
  reader.limitElements(maxElements)
  return reader
}
