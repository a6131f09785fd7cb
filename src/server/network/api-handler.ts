/**
 * Wraps the handler function of a Kafka API with the decoding of its requests and the encoding of
 * its responses. Long work is split into steps, between which it waits in a lane, a queue of the
 * broker's scheduler (server/scheduling/lanes.ts).
 */
import type { Steps } from '../../base/concurrency/steps.ts'
import type { Api } from '../../kafka/protocol/api-keys.ts'
import { type ResponseFrame, writeResponseInSteps } from '../../kafka/protocol/frame.ts'
import type { Message } from '../../kafka/protocol/message.ts'
import type { ProtocolReader } from '../../kafka/protocol/reader.ts'
import type { Records } from '../../kafka/protocol/writer.ts'
import type { OpenFile } from '../../storage/index.ts'
import { RequestAdmission } from '../scheduling/request-admission.ts'
import type { RequestCost } from '../scheduling/request-cost.ts'
import type { RequestOutcome } from './connection.ts'
import { SegmentRecords } from './segment-records.ts'
import {
  CLOSE_CONNECTION,
  type HandlerFunction,
  NO_RESPONSE,
  type Reply,
  type RequestHook,
} from './reply.ts'
import type { RequestContext } from './request-context.ts'
import { pinResponseFiles } from './response-transfer.ts'
import type { ResponsePart } from './whole-response.ts'

/**
 * The default limit on the array elements of a request. It is enough for the APIs that list groups,
 * members, transactions or configs.
 */
const DEFAULT_MAX_ELEMENTS = 10_000

/**
 * A response above `keptBytes` is encoded twice, once to learn its size and again while it is sent,
 * so that dozens of them fit in memory. A handler must therefore return nothing that changes later.
 */
const ENCODING = { keptBytes: 8 * 1024 * 1024 }

/** An API and the function that handles its requests. */
export interface ApiSpec<Request, Response> {
  readonly api: Api
  readonly request: Message<Request>
  readonly response: Message<Response>
  /**
   * Whether the API changes data on disk, so that a read-only broker does not offer it. Produce is
   * an exception: it is offered, and returns an error.
   */
  readonly writes?: boolean
  readonly cost?: RequestCost<Request>
  readonly handle: HandlerFunction<Request, Response>
  /** Lists the segment files that a response refers to. They are kept open until it is sent. */
  readonly filesOf?: (response: Response) => Iterable<OpenFile>
  /** Whether the connection is closed once this response is sent. */
  readonly endsConnection?: (response: Response) => boolean
}

/** An API as the dispatcher sees it: it takes the bytes of a request and returns those of a response. */
export interface ApiHandler {
  readonly api: Api
  /** See {@link ApiSpec.writes}. */
  readonly writes: boolean
  /**
   * The maximum number of elements in a request's arrays. A request with more is rejected as
   * malformed.
   */
  readonly maxElements: number
  /** See {@link RequestCost.namesPartitions}. */
  readonly namesPartitions: boolean
  /** See {@link RequestCost.keepsNoBytes}. */
  readonly keepsNoBytes?: boolean
  /** The versions that ApiVersions lists, both included. As in Kafka, Produce lists 0 to 2 but rejects them. */
  readonly versions: readonly [first: number, last: number]
  /** Decodes the body of a request without handling it. Interceptors use this. */
  readonly read: (reader: ProtocolReader, apiVersion: number) => unknown
  /** Serves one request. `reader` is positioned at the start of its body. */
  readonly handle: (
    reader: ProtocolReader,
    context: RequestContext,
    correlationId: number,
    onRequest?: RequestHook,
  ) => RequestOutcome | Promise<RequestOutcome>
}

/** Makes a handler that decodes a request, passes it to `spec.handle` and encodes the reply. */
export function serveApi<Request, Response>(spec: ApiSpec<Request, Response>): ApiHandler {
  const { api, cost = {} } = spec
  const admission = new RequestAdmission(spec)
  return {
    api,
    writes: spec.writes === true,
    maxElements: cost.maxElements ?? DEFAULT_MAX_ELEMENTS,
    namesPartitions: cost.namesPartitions === true,
    keepsNoBytes: cost.keepsNoBytes === true,
    versions: api.advertised,
    read: (reader, apiVersion) => spec.request.read(reader, apiVersion),
    handle: (reader, context, correlationId, onRequest) => {
      const reply = admission.serve(reader, context, onRequest)
      if (!(reply instanceof Promise)) return encode(spec, reply, context, correlationId)
      const { schedule } = context
      // One event can complete thousands of waiting requests, and their responses must take turns.
      const answer = reply.then((settled) =>
        schedule.lane.canContinue()
          ? encode(spec, settled, context, correlationId)
          : schedule.runLater(() => encode(spec, settled, context, correlationId)),
      )
      // If the response can be very long, the lane starts no other request until this one is
      // encoded.
      return cost.mayListMuch === true ? answer.finally(schedule.lane.pause()) : answer
    },
  }
}

/**
 * Encodes a short response immediately, and a long one in steps that let other work run in between.
 */
function encode<Request, Response>(
  spec: ApiSpec<Request, Response>,
  reply: Reply<Response>,
  { apiVersion, schedule }: RequestContext,
  correlationId: number,
): RequestOutcome | Promise<RequestOutcome> {
  if (reply === NO_RESPONSE) return 'none'
  if (reply === CLOSE_CONNECTION) return 'close'
  const header = { apiVersion, correlationId }
  const written = writeResponseInSteps(spec.response, header, reply, ENCODING)
  const thenClose = spec.endsConnection?.(reply) === true
  // A short response is already a finished frame. For a long one, `written` is a generator that has
  // yet to run.
  if ('totalBytes' in written) return answerOf(written, thenClose)
  // Retention, compaction or the deletion of a topic may close a file between two steps.
  const release = pinResponseFiles(spec.filesOf?.(reply) ?? [])
  const steps = function* (): Steps<RequestOutcome> {
    try {
      return { ...answerOf(yield* written, thenClose), release }
    } catch (error) {
      release()
      throw error
    }
  }
  return schedule.runLater(() => schedule.run(steps()))
}

function answerOf(
  { chunks, tail }: ResponseFrame,
  thenClose: boolean,
): Exclude<RequestOutcome, string> {
  const parts = chunks.map(partOf)
  if (tail === undefined) return thenClose ? { parts, thenClose } : { parts }
  const pieces = function* (): Generator<readonly ResponsePart[], void, void> {
    for (const piece of tail.pieces) yield piece.map(partOf)
  }
  return { parts, tail: { length: tail.sizeInBytes, pieces: pieces() }, thenClose }
}

function partOf(chunk: Records): ResponsePart {
  if (Buffer.isBuffer(chunk)) return chunk
  if (chunk instanceof SegmentRecords) return chunk.slice
  throw new TypeError('records are neither bytes nor a slice of a file')
}
