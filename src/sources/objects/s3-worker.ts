/**
 * The worker thread in which the asynchronous AWS SDK runs, so that the synchronous engine can
 * block until a response arrives. sources/objects/s3-store.ts is the other side.
 */
import { GetObjectCommand } from '@aws-sdk/client-s3'
import { IDLE_TIMEOUT_MS } from '../../base/aws-settings.ts'
import type { Readable } from 'node:stream'
import { finished } from 'node:stream/promises'
import { parentPort, workerData } from 'node:worker_threads'
import { unpooledBuffer } from '../../base/platform/allocation.ts'
import { errorCodeOf, messageOf } from '../../base/platform/system-errors.ts'
import { findHomeDirectory } from '../../base/platform/user.ts'
import { s3Client } from './s3-client.ts'
import { listPrefix } from './s3-listing.ts'
import type { S3Failure, S3Outcome, S3Range, S3Request, S3WorkerData } from './s3-messages.ts'

const HEARTBEAT_MS = 1000
/**
 * The number of attempts to read a response's body. The SDK retries a request that fails, but not
 * one whose body breaks off.
 */
const BODY_ATTEMPTS = 3

// The SDK throws for a user without a home directory. This change affects only this thread, which
// has its own copy of the environment.
if (findHomeDirectory() === undefined) process.env['HOME'] = '/'

const { bucket, options, port, signal } = workerData as S3WorkerData
const client = await s3Client(options, (note) => port.postMessage(note))

async function read(key: string, position: number, length: number): Promise<S3Range> {
  const range = `bytes=${position}-${position + length - 1}`
  for (let attempt = 1; ; attempt++) {
    const response = await client.send(
      new GetObjectCommand({ Bucket: bucket, Key: key, Range: range }),
    )
    const { ETag: etag, ContentLength, ContentRange = '' } = response
    const body = response.Body as Readable
    const [, start = '0', size = ContentLength] = /(\d+)-\d+\/(\d+)$/.exec(ContentRange) ?? []
    const facts = { etag, size: size === undefined ? undefined : Number(size) }
    if (Number(start) !== position || (ContentLength ?? length) !== length) {
      body.destroy()
      return { ...facts, bytes: undefined }
    }
    try {
      return { ...facts, bytes: await collect(body, length) }
    } catch (error) {
      if (attempt === BODY_ATTEMPTS) throw error
    }
  }
}

async function collect(body: Readable, length: number): Promise<ArrayBuffer> {
  const bytes = unpooledBuffer(length)
  let done = 0
  const idle = setTimeout(
    () => body.destroy(new Error('the response has stalled')),
    IDLE_TIMEOUT_MS,
  )
  // An iterator over the stream would join pieces, and so copy them once more.
  body.on('data', (piece: Buffer) => {
    done += piece.copy(bytes, done)
    idle.refresh()
  })
  await finished(body).finally(() => clearTimeout(idle))
  if (done < length) throw new Error(`the response has ended after ${done} of ${length} bytes`)
  return bytes.buffer
}

function failureOf(error: unknown): S3Failure {
  const { name = 'Error', $metadata } = error as {
    name?: string
    $metadata?: { httpStatusCode?: number }
  }
  const message = messageOf(error) || (errorCodeOf(error) ?? name)
  return { name, message, code: errorCodeOf(error), status: $metadata?.httpStatusCode }
}

async function respond(id: number, request: S3Request): Promise<void> {
  let outcome: S3Outcome
  let moved: ArrayBuffer[] = []
  try {
    if (request.kind === 'list')
      outcome = { result: await listPrefix(client, { bucket, prefix: request.prefix }) }
    else {
      const result = await read(request.key, request.position, request.length)
      if (result.bytes !== undefined) moved = [result.bytes]
      outcome = { result }
    }
  } catch (error) {
    outcome = { failure: failureOf(error) }
  }
  port.postMessage([id, outcome], moved)
  wake()
}

function wake(): void {
  Atomics.add(signal, 0, 1)
  Atomics.notify(signal, 0)
}

port.on('message', ([id, request]: [number, S3Request]) => void respond(id, request))
setInterval(wake, HEARTBEAT_MS)
parentPort?.postMessage('ready')
