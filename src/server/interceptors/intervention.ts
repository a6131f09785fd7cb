/**
 * The types of interceptors, which are functions that tests put before the broker's request
 * handlers, and the validation of what they return (an intervention).
 * server/interceptors/interceptors.ts applies them.
 */
import { inspect } from 'node:util'
import type { ErrorName } from '../../base/error-codes.ts'
import { InvalidArgumentError } from '../../base/errors.ts'
import type { ApiName } from '../../kafka/protocol/api-keys.ts'
import { checkedOptions, type OptionType } from '../../base/text/options.ts'
import { type InjectedError, injectedErrorOf } from './error-names.ts'
import { type FailableApi, isFailable, type RequestOf } from './error-responses/index.ts'
import { metadataErrorLevel } from './error-responses/topics.ts'
import type { WithTopicNames } from './topic-names.ts'

/** A request as an interceptor sees it, before it is handled. */
export interface InterceptedRequest<A extends ApiName = ApiName> {
  readonly api: A
  readonly apiVersion: number
  readonly clientId: string | null
  /** The number of the request's connection, counted from 1. */
  readonly connectionId: number
  /** The authenticated user, or `ANONYMOUS` on a listener without authentication. */
  readonly user: string
  /**
   * The request's fields by Kafka's names. A topic has its name even if the client has sent only its id.
   * Records in it are valid until the interceptor has answered.
   */
  readonly body: A extends FailableApi ? WithTopicNames<RequestOf<A>> : unknown
}

/** The result of an interceptor, which says what happens to the request. */
export type Intervention<A extends ApiName = ApiName> =
  /** The request is served normally. */
  | void
  | 'pass'
  /** The connection is closed, and the request is not handled. */
  | 'close'
  /** The request is handled, and the connection is closed before the response is sent. */
  | 'close-after'
  /** The request is delayed, and then treated as `then` says, which is `pass` by default. */
  | { readonly delayMs: number; readonly then?: Intervention<A> }
  /** The response has this error where Kafka would put it; the request is not handled. */
  | (A extends FailableApi ? { readonly error: InjectedError } : never)

export type Interceptor<A extends ApiName = ApiName> = (
  request: InterceptedRequest<A>,
) => Intervention<A> | Promise<Intervention<A>>

/** The fate of a request once its delays are over. */
export type InterceptorDecision = 'pass' | 'close' | 'close-after' | { readonly error: ErrorName }

/** An {@link Intervention} with its defaults, and with Kafka's name of its error. */
export type CheckedIntervention =
  | InterceptorDecision
  | { readonly delayMs: number; readonly then: CheckedIntervention }

const ANY: OptionType = { expected: 'anything', accepts: () => true }
const FIELDS = { delayMs: ANY, error: ANY, then: ANY }
/** The longest possible delay. Node runs a timer with a longer one at once. */
const MAX_DELAY_MS = 0x7fffffff

/**
 * Checks what an interceptor has returned, because most test runners check no types.
 * @throws InvalidArgumentError
 */
export function checkedIntervention(api: ApiName, given: unknown): CheckedIntervention {
  if (given === undefined || given === null || given === false) return 'pass'
  if (given === 'pass' || given === 'close' || given === 'close-after') return given
  if (typeof given === 'object' && ('delayMs' in given || 'error' in given)) {
    checkedOptions(given, 'the result of an interceptor', FIELDS, { action: 'did you mean then?' })
    const { delayMs = 0, error, then } = given as Record<string, unknown>
    // `{ delayMs, error }` is short for `{ delayMs, then: { error } }`, so `error` and `then`
    // exclude each other.
    const isAmbiguous = error !== undefined && then !== undefined
    if (!isAmbiguous && !Number.isNaN(Number(delayMs))) {
      if (!('delayMs' in given)) return { error: checkedError(api, error) }
      const next = checkedIntervention(api, error === undefined ? then : { error })
      return { delayMs: Math.min(Number(delayMs), MAX_DELAY_MS), then: next }
    }
  }
  throw new InvalidArgumentError(`an interceptor cannot return ${inspect(given, { depth: 0 })}`, {
    hint: "return nothing, 'pass', 'close', 'close-after', { error } or { delayMs, then }",
  })
}

function checkedError(api: ApiName, given: unknown): ErrorName {
  const error = injectedErrorOf(given)
  if (isFailable(api)) return error
  throw new InvalidArgumentError(`kafkats cannot build an error response to ${api}`, {
    hint: 'close the connection instead',
  })
}

/**
 * Returns an interceptor that fails the next `times` requests and passes the others.
 * @throws InvalidArgumentError for an error that Kafka does not have
 */
export function failNext<A extends FailableApi>(
  times: number,
  error: InjectedError,
): Interceptor<A> {
  if (Number.isNaN(Number(times))) {
    throw new InvalidArgumentError(
      `failNext takes a number of requests first, not ${inspect(times)}`,
    )
  }
  return interveneNext(times, { error: injectedErrorOf(error) })
}

/**
 * Returns an interceptor that applies an intervention to the next `times` requests. A request whose
 * response has no place for the error does not count.
 */
export function interveneNext(times: number, intervention: CheckedIntervention): Interceptor {
  let left = times
  return (request) => (hasEffect(intervention, request) && left-- > 0 ? intervention : 'pass')
}

/**
 * Whether an intervention would affect a request. Only some Metadata requests are unaffected,
 * because their responses have no place for the error.
 * @param request undefined if a test's own interceptor calls the one from {@link interveneNext}
 * without passing the request on
 */
function hasEffect(
  intervention: CheckedIntervention,
  request: InterceptedRequest | undefined,
): boolean {
  if (typeof intervention === 'string' || request?.api !== 'Metadata') return true
  if ('delayMs' in intervention) return hasEffect(intervention.then, request)
  const body = request.body as RequestOf<'Metadata'>
  return metadataErrorLevel(body, request.apiVersion, intervention.error) !== undefined
}
