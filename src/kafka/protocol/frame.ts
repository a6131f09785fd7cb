import { int16At } from '../../base/bytes/int32.ts'
import { runToCompletion } from '../../base/concurrency/steps.ts'
import { apiByKey, APIS, type Api } from './api-keys.ts'
import { MalformedMessageError } from './malformed-message-error.ts'
import type { MessageShape } from './message-shape.ts'
import type { Message } from './message.ts'
import {
  readRequestHeader as readHeader,
  writeRequestHeader,
  type RequestHeader,
} from './messages/request-header.ts'
import { readResponseHeader, writeResponseHeader } from './messages/response-header.ts'
import { ProtocolReader } from './reader.ts'
import { ProtocolWriter, type Records, sizeOf, type Tail } from './writer.ts'

/**
 * Frames of a connection: an int32 size, then that many bytes, which are a header and a body.
 *
 *   request header   1   apiKey int16, apiVersion int16, correlationId int32, clientId nullable string
 *                    2   the same and a tagged section, if the api's version is flexible
 *   response header  0   correlationId int32
 *                    1   the same and a tagged section, if the api's version is flexible; never for ApiVersions,
 *                        whose answer has to be read by clients that do not know the broker's versions yet
 *
 * Kafka: common/requests/RequestHeader.java, common/protocol/ApiMessageType.java (generated)
 */
export const FRAME_SIZE_BYTES = 4

/**
 * The bytes of a response that are written in one step, and the length from which data is
 * referenced instead of copied. A response, and the data in it, can be hundreds of MB.
 */
const PIECE_BYTES = 65_536
/**
 * The length from which data in a request is referenced instead of copied. Copying shorter data
 * costs less than a chunk of its own.
 */
const UNCOPIED_BYTES = 4096

export type { RequestHeader }

export function requestHeaderVersion(api: Api, apiVersion: number): number {
  return apiVersion >= api.flexibleFrom ? 2 : 1
}

export function responseHeaderVersion(api: Api, apiVersion: number): number {
  return apiVersion >= api.flexibleFrom && api.key !== APIS.ApiVersions.key ? 1 : 0
}

/** The start of a request's frame, after the size. */
export interface RequestStart {
  readonly api: Api
  readonly header: RequestHeader
  /** A reader that is positioned at the body. */
  readonly reader: ProtocolReader
}

/**
 * Reads the header of a request, and returns it with a reader at the body. The version is not
 * checked here: reading the body does that, and ApiVersions is answered in any version.
 *
 * @param frame the bytes after the size. Buffers that are read from it are views of it.
 *
 * @throws MalformedMessageError if the header does not parse, or the api key is not one of Kafka's
 */
export function readRequestStart(frame: Buffer): RequestStart {
  const reader = new ProtocolReader(frame)
  if (frame.length < 4) {
    throw new MalformedMessageError(`a request of ${frame.length} bytes has no header`)
  }
  const api = apiByKey(int16At(frame, 0))
  if (api === undefined) {
    throw new MalformedMessageError(`there is no API with key ${frame.readInt16BE(0)}`)
  }
  const header = readHeader(reader, requestHeaderVersion(api, int16At(frame, 2)))
  return { api, header, reader }
}

/**
 * An encoded response, as chunks in the order in which they are sent: encoded bytes, and between
 * them large data and slices of log files, which are not copied.
 */
export interface ResponseFrame {
  readonly chunks: readonly Records[]
  /**
   * The rest of the response, which follows the chunks and is encoded only as it is sent. It exists
   * only with the option `keptBytes`.
   */
  readonly tail?: Tail | undefined
  /** The size of the whole frame, including the size prefix and the tail. */
  readonly totalBytes: number
}

/**
 * Encodes a whole response: its size, a header of the right version, and the body.
 *
 * @param options.keptBytes roughly the most encoded bytes to keep in memory at a time. The rest
 * becomes the frame's tail.
 *
 * @returns the frame, or for a long response a generator that returns the frame and yields after
 * about every 64 KiB
 */
export function writeResponseInSteps<T>(
  message: Message<T>,
  request: { readonly apiVersion: number; readonly correlationId: number },
  value: T,
  options: { readonly keptBytes?: number } = {},
): ResponseFrame | Generator<void, ResponseFrame, void> {
  const api = apiOf(message)
  const version = request.apiVersion
  const writer = new ProtocolWriter(undefined, PIECE_BYTES)
  writer.int32(0)
  writeResponseHeader(
    writer,
    { correlationId: request.correlationId },
    responseHeaderVersion(api, version),
  )
  message.write(writer, value, version)
  const chunks = writer.chunks()
  // The writer has no chunks yet if it has deferred the rest of a long array to later steps.
  return chunks === undefined ? finishInSteps(writer, options.keptBytes) : frameOf(writer, chunks)
}

function* finishInSteps(
  writer: ProtocolWriter,
  keptBytes?: number,
): Generator<void, ResponseFrame, void> {
  const { chunks, tail } = yield* writer.chunksInSteps(keptBytes)
  return frameOf(writer, chunks, tail)
}

/**
 * Completes a frame by filling in its size prefix.
 *
 * @param writer the writer that began the frame
 */
function frameOf(writer: ProtocolWriter, chunks: readonly Records[], tail?: Tail): ResponseFrame {
  let totalBytes = tail?.sizeInBytes ?? 0
  for (const chunk of chunks) totalBytes += sizeOf(chunk)
  writer.setInt32(0, totalBytes - FRAME_SIZE_BYTES)
  return { chunks, tail, totalBytes }
}

/** {@link writeResponseInSteps} without a pause. */
export function writeResponse<T>(
  ...response: Parameters<typeof writeResponseInSteps<T>>
): ResponseFrame {
  const written = writeResponseInSteps(...response)
  // A short response is a frame already, and a long one is a generator.
  if ('totalBytes' in written) return written
  for (;;) {
    const step = written.next()
    if (step.done === true) return step.value
  }
}

/**
 * Encodes a whole request, as a client sends it: its size, a header of the right version, and the
 * body.
 */
export function writeRequest<T>(
  message: Message<T>,
  request: {
    readonly apiVersion: number
    readonly correlationId: number
    readonly clientId: string | null
  },
  value: T,
): Buffer {
  const writer = new ProtocolWriter()
  writeUnsizedRequest(writer, message, request, value)
  writer.view().writeInt32BE(writer.length - FRAME_SIZE_BYTES)
  return writer.view()
}

/**
 * {@link writeRequest} without a copy of large data, which must not change until it is sent. A new buffer for each Produce
 * would cause full garbage collections.
 */
export function writeRequestChunks<T>(
  ...request: Parameters<typeof writeRequest<T>>
): readonly Buffer[] {
  const writer = new ProtocolWriter(undefined, UNCOPIED_BYTES)
  writeUnsizedRequest(writer, ...request)
  return runToCompletion(finishInSteps(writer)).chunks as readonly Buffer[]
}

/** {@link writeRequest} in steps of some 64 KiB, for a request without slices of files. */
export function* writeRequestInSteps<T>(
  ...request: Parameters<typeof writeRequest<T>>
): Generator<void, Buffer, void> {
  const writer = new ProtocolWriter(undefined, PIECE_BYTES)
  writeUnsizedRequest(writer, ...request)
  const { chunks } = yield* finishInSteps(writer)
  const frame = Buffer.concat(chunks as readonly Buffer[])
  // Sending copies the frame again, so let other work run between the two copies.
  yield
  return frame
}

function writeUnsizedRequest<T>(
  writer: ProtocolWriter,
  ...[message, request, value]: Parameters<typeof writeRequest<T>>
): void {
  const api = apiOf(message)
  const { apiVersion, correlationId, clientId } = request
  writer.int32(0)
  writeRequestHeader(
    writer,
    { requestApiKey: api.key, requestApiVersion: apiVersion, correlationId, clientId },
    requestHeaderVersion(api, apiVersion),
  )
  message.write(writer, value, apiVersion)
}

/**
 * Decodes a response, as a client receives it.
 *
 * @param frame the bytes after the size
 */
export function readResponse<T>(
  message: Message<T>,
  frame: Buffer,
  apiVersion: number,
): { readonly correlationId: number; readonly value: T } {
  const reader = new ProtocolReader(frame)
  const header = readResponseHeader(reader, responseHeaderVersion(apiOf(message), apiVersion))
  return { correlationId: header.correlationId, value: message.read(reader, apiVersion) }
}

/**
 * Decodes the body of a response like {@link readResponse}, but yields regularly within long
 * arrays.
 */
export function* readResponseInSteps<T>(
  message: Message<T>,
  frame: Buffer,
  apiVersion: number,
): Generator<void, T, void> {
  const reader = new ProtocolReader(frame)
  readResponseHeader(reader, responseHeaderVersion(apiOf(message), apiVersion))
  for (;;) {
    const value = reader.readSome(message.read, apiVersion)
    if (value !== undefined) return value
    yield
  }
}

function apiOf(message: MessageShape): Api {
  const api = apiByKey(message.apiKey)
  if (api === undefined) throw new MalformedMessageError(`${message.name} belongs to no api`)
  return api
}
