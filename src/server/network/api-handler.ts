import type { Api } from '../../protocol/api-keys.ts'
import { type ResponseFrame, writeResponseInSteps } from '../../protocol/frame.ts'
import type { Message } from '../../protocol/message.ts'
import type { ProtocolReader } from '../../protocol/reader.ts'
import type { Records } from '../../protocol/writer.ts'
import type { OpenFile } from '../../storage/index.ts'
import type { Steps } from '../../concurrency/steps.ts'
import type { Answer, Connection } from './connection.ts'
import { ElementBudget } from '../memory/element-budget.ts'
import { FileRecords } from './file-records.ts'
import type { RequestContext } from './request-context.ts'
import { holdFiles } from './response.ts'
import { inLaterTurn, inOwnTurn, runSteps } from '../../concurrency/run-steps.ts'
import { type Lane, SCHEDULER } from '../../concurrency/scheduler.ts'
import { requestLane } from '../scheduling/lanes.ts'
import type { ResponsePart } from './whole-response.ts'
import { Semaphore } from '../../concurrency/semaphore.ts'

/** A handler returns these for no response (acks 0), and to close the connection without one. */
export const NO_RESPONSE = Symbol('no response')
export const CLOSE_CONNECTION = Symbol('close connection')

export type Reply<Response> = Response | typeof NO_RESPONSE | typeof CLOSE_CONNECTION

/** Enough for apis that name groups, members, transactions or settings. */
const DEFAULT_MAX_ELEMENTS = 10_000
/** Requests of an api with more than a thousand elements. Those that wait for others count only above the {@link ElementBudget}. */
const LARGE_AT_ONCE = 8
/** Of apis that name single things. */
export const FEW_ELEMENTS = 100

/** An api and the function that serves it. */
export interface ApiSpec<Request, Response> {
  readonly api: Api
  readonly request: Message<Request>
  readonly response: Message<Response>
  /** Changes what is on disk, so a read-only broker does not serve it. Produce is not marked: a mount refuses it by name. */
  readonly writes?: boolean
  /** Elements of all arrays of one request together; {@link DEFAULT_MAX_ELEMENTS} by default. */
  readonly maxElements?: number
  /** A broker allows it `kafkats.max.request.partitions` elements. */
  readonly namesPartitions?: boolean
  /** Its requests wait for other clients, and keep little of what was decoded meanwhile. */
  readonly waitsForOthers?: boolean
  /** A short request may have a long answer, and does not show it. Its lane begins no other while a long answer is made. */
  readonly mayListMuch?: boolean
  /** Its requests have fields of bytes, and neither the broker nor the response keeps them. */
  readonly keepsNoBytes?: boolean
  /** About the size of the answer, if the request does not show it. Not with {@link mayListMuch}, which would stop the lane that it moves to. */
  readonly responseBytes?: (request: Request, apiVersion: number) => number
  /** Whether a request may take long, however short it is. Such requests share one lane of their api. */
  readonly takesLong?: (request: Request, apiVersion: number) => boolean
  /** Whether a request goes through all that the broker keeps of a kind. Such requests share a lane, and are answered one at a time. Not with {@link mayListMuch}. */
  readonly listsAll?: (request: Request, apiVersion: number) => boolean
  /** Elements that a request stands for, and does not name. */
  readonly impliedElements?: (request: Request) => number
  /** The files from which a response is sent. */
  readonly filesOf?: (response: Response) => Iterable<OpenFile>
  /** Answers a request, synchronously if possible. */
  readonly handle: (
    request: Request,
    context: RequestContext,
  ) => Reply<Response> | Promise<Reply<Response>>
  /** Whether the connection ends after this response was sent. */
  readonly endsConnection?: (response: Response) => boolean
}

/** An api as the dispatcher sees it: bytes in, answer out. */
export interface ApiHandler {
  readonly api: Api
  /** See {@link ApiSpec.writes}. */
  readonly writes: boolean
  /** A request with more elements in its arrays is malformed. */
  readonly maxElements: number
  /** See {@link ApiSpec.namesPartitions}. */
  readonly namesPartitions: boolean
  /** See {@link ApiSpec.keepsNoBytes}. */
  readonly keepsNoBytes?: boolean
  /** First and last version that ApiVersions lists, both included; Produce starts at 0, which is not served. */
  readonly versions: readonly [first: number, last: number]
  /** Decodes the request's body, for interceptors. */
  readonly read: (reader: ProtocolReader, apiVersion: number) => unknown
  /**
   * `correlationId` goes into the response's header. The reader is at the start of the body.
   * @param onRequest sees the decoded body; it is handled when that has ended
   */
  readonly handle: (
    reader: ProtocolReader,
    context: RequestContext,
    correlationId: number,
    onRequest?: RequestHook,
  ) => Answer | Promise<Answer>
}

type RequestHook = (body: unknown) => Promise<void> | void

/** About what a message takes to name an element. */
export const ELEMENT_BYTES = 32

/** A short request can ask for all that the broker keeps, and dozens of such answers can be under way. */
const ENCODING = { keptBytes: 8 * 1024 * 1024 }

/** Puts the codecs around a handler. */
export function serveApi<Request, Response>(spec: ApiSpec<Request, Response>): ApiHandler {
  const { api, request, response, handle, endsConnection } = spec
  const answer = (
    reply: Reply<Response>,
    context: RequestContext,
    correlationId: number,
  ): Answer | Promise<Answer> => {
    if (reply === NO_RESPONSE) return 'none'
    if (reply === CLOSE_CONNECTION) return 'close'
    const { apiVersion, connection } = context
    const written = writeResponseInSteps(response, { apiVersion, correlationId }, reply, ENCODING)
    const thenClose = endsConnection?.(reply) === true
    if ('chunks' in written) return answerOf(written, thenClose)
    // Retention, compaction and deletion may close files between two steps.
    const release = holdFiles(spec.filesOf?.(reply) ?? [])
    const steps = function* (): Steps<Answer> {
      try {
        return { ...answerOf(yield* written, thenClose), release }
      } catch (error) {
        release()
        throw error
      }
    }
    return inLaterTurn(connection, () => runSteps(connection, steps()))
  }
  function* readRest(reader: ProtocolReader, apiVersion: number): Steps<Request> {
    for (;;) {
      const body = reader.readSome(request.read, apiVersion)
      if (body !== undefined) return body
      yield
    }
  }
  const large = new Semaphore(spec.waitsForOthers === true ? Infinity : LARGE_AT_ONCE)
  const kept = new ElementBudget()
  const read = (
    reader: ProtocolReader,
    context: RequestContext,
    onRequest: RequestHook | undefined,
  ): Reply<Response> | Promise<Reply<Response>> => {
    const { apiVersion, connection } = context
    const allowed = reader.elementsLeft
    const first = reader.readSome(request.read, apiVersion)
    const implied = first === undefined ? 0 : (spec.impliedElements?.(first) ?? 0)
    const impliedBytes = implied * ELEMENT_BYTES
    if (implied > FEW_ELEMENTS && impliedBytes > context.requestBytes)
      connection.lane = requestLane(api.key, impliedBytes)
    // A narrow one is done in one step, so only the next can come by another lane.
    if (implied > 0 && implied <= FEW_ELEMENTS) connection.history.implies(impliedBytes)
    const isWide =
      spec.mayListMuch !== true &&
      (first === undefined || Math.max(allowed - reader.elementsLeft, implied) > FEW_ELEMENTS)
    if (isWide) connection.lane = connection.lane.large
    const { lane } = connection
    const goOn = (body: Request): Reply<Response> | Promise<Reply<Response>> => {
      const elements = allowed - reader.elementsLeft
      const before = onRequest?.(body)
      const reply =
        before === undefined
          ? begin(body, elements, context)
          : before.then(() => inLaterTurn(connection, () => begin(body, elements, context)))
      const keepsMany = elements > FEW_ELEMENTS && spec.waitsForOthers !== true
      return keepsMany && reply instanceof Promise ? kept.hold(reply, elements, lane) : reply
    }
    const take = (body: Request | undefined): Reply<Response> | Promise<Reply<Response>> => {
      if (body !== undefined) return goOn(body)
      if (large.isFull) reader.forgetSome()
      return asLarge(connection, () =>
        inLaterTurn(connection, () => runSteps(connection, readRest(reader, apiVersion))).then(
          goOn,
        ),
      )
    }
    if (!isWide || !lane.isHeld) return take(first)
    reader.forgetSome()
    return new Promise<void>((pass) => lane.admit(pass, connection.signal)).then(() =>
      connection.isClosed ? CLOSE_CONNECTION : take(reader.readSome(request.read, apiVersion)),
    )
  }
  const asLarge = async (
    connection: Connection,
    work: () => Promise<Reply<Response>>,
  ): Promise<Reply<Response>> => {
    try {
      await large.acquire(false, connection.signal)
    } catch {
      return CLOSE_CONNECTION
    }
    let hasPlace = true
    const leave = (): void => {
      if (hasPlace) large.release()
      hasPlace = false
    }
    // From then on it waits for others, perhaps for minutes.
    connection.releasePermit = () => {
      if (!kept.isExceeded) leave()
    }
    connection.onRelease(connection.releasePermit)
    return work().finally(leave)
  }
  const begin = (
    body: Request,
    elements: number,
    context: RequestContext,
  ): Reply<Response> | Promise<Reply<Response>> => {
    const { connection, apiVersion, requestBytes } = context
    if (spec.listsAll?.(body, apiVersion) === true)
      return handleIn(SCHEDULER.lane(`lists of ${api.name}`, { maxBegun: 1 }), body, context)
    const hasMany = elements > FEW_ELEMENTS
    // Only those that are counted may wait decoded with many elements.
    const mayMove = !hasMany || spec.waitsForOthers !== true
    const bytes = mayMove ? (spec.responseBytes?.(body, apiVersion) ?? 0) : 0
    const isShort =
      bytes <= (hasMany ? elements : FEW_ELEMENTS) * ELEMENT_BYTES || bytes <= requestBytes
    const takesLong = mayMove && spec.takesLong?.(body, apiVersion) === true
    if (isShort && !takesLong) return inOwnTurn(connection, elements, () => handle(body, context))
    // It looks small and is not, so it waits among those that name all they ask for. One that is counted may stop the lane that it
    // came by, so it waits in one by which none comes.
    const lane =
      hasMany || takesLong ? SCHEDULER.lane(`long ${api.name}`) : requestLane(api.key, bytes)
    if (takesLong) connection.releasePermit?.()
    return handleIn(lane, body, context)
  }
  const handleIn = (
    lane: Lane,
    body: Request,
    context: RequestContext,
  ): Promise<Reply<Response>> => {
    const { connection } = context
    connection.lane = lane
    return new Promise<void>((goOn) => lane.admit(goOn, connection.signal)).then(() =>
      connection.isClosed ? CLOSE_CONNECTION : handle(body, context),
    )
  }
  return {
    api,
    writes: spec.writes === true,
    maxElements: spec.maxElements ?? DEFAULT_MAX_ELEMENTS,
    namesPartitions: spec.namesPartitions === true,
    keepsNoBytes: spec.keepsNoBytes === true,
    versions: api.advertised,
    read: (reader, apiVersion) => request.read(reader, apiVersion),
    handle: (reader, context, correlationId, onRequest) => {
      const reply = read(reader, context, onRequest)
      if (!(reply instanceof Promise)) return answer(reply, context, correlationId)
      // One event may end the waiting of thousands.
      const answered = reply.then((settled) =>
        context.connection.lane.canContinue()
          ? answer(settled, context, correlationId)
          : inLaterTurn(context.connection, () => answer(settled, context, correlationId)),
      )
      return spec.mayListMuch === true
        ? answered.finally(context.connection.lane.pause())
        : answered
    },
  }
}

function answerOf({ chunks, tail }: ResponseFrame, thenClose: boolean): Exclude<Answer, string> {
  const parts = chunks.map(partOf)
  if (tail === undefined) return thenClose ? { parts, thenClose } : { parts }
  const pieces = function* (): Generator<readonly ResponsePart[], void, void> {
    for (const piece of tail.pieces) yield piece.map(partOf)
  }
  return { parts, tail: { length: tail.sizeInBytes, pieces: pieces() }, thenClose }
}

function partOf(chunk: Records): ResponsePart {
  if (Buffer.isBuffer(chunk)) return chunk
  if (chunk instanceof FileRecords) return chunk.slice
  throw new TypeError('records are neither bytes nor a slice of a file')
}
