/** Checks and reads the JSON bodies of the schema registry's HTTP requests. */
import type { IncomingMessage } from 'node:http'
import { messageOf } from '../../base/platform/system-errors.ts'
import type { Setting } from '../../kafka/internal-topics/schemas/records.ts'
import { isRecord } from '../../kafka/schema-types/is-record.ts'
import { RegistryError } from './errors.ts'

const MAX_BODY_BYTES = 1024 * 1024
/**
 * The accepted content types. A web page can send none of them to another site, so it cannot
 * exploit a login that the browser remembers.
 */
const MEDIA_TYPE = /^application\/(json|octet-stream|vnd\.schemaregistry(\.v1)?\+json) *(;|$)/i

/**
 * Returns the most bytes that a request's body can have, according to its headers.
 * @throws RegistryError if the content type is not accepted, or the body is too large
 */
export function announcedBytes({ headers }: IncomingMessage): number {
  if (
    // A missing content type counts as JSON, unless an Origin header shows that a web page has sent
    // the request.
    !MEDIA_TYPE.test(
      headers['content-type'] ?? (headers.origin === undefined ? 'application/json' : ''),
    )
  )
    throw new RegistryError(
      'mediaType',
      'the body needs the header "Content-Type: application/json"',
    )
  const bytes = Number(headers['content-length'] ?? MAX_BODY_BYTES)
  if (bytes > MAX_BODY_BYTES) throw tooLarge()
  return bytes
}

/** Reads a JSON object of at most `size` bytes, and leaves out its null members. */
export async function readBody(
  request: IncomingMessage,
  size: number,
): Promise<{ readonly body: Setting; readonly length: number }> {
  const bytes = Buffer.allocUnsafe(size)
  let length = 0
  let json: unknown
  try {
    for await (const chunk of request.iterator({
      destroyOnReturn: false,
    }) as AsyncIterable<Buffer>) {
      if (length + chunk.length > size) throw tooLarge()
      length += chunk.copy(bytes, length)
    }
    json = JSON.parse(new TextDecoder('utf-8', { fatal: true }).decode(bytes.subarray(0, length)))
  } catch (error) {
    throw error instanceof RegistryError
      ? error
      : new RegistryError('badRequest', `the body is not JSON: ${messageOf(error)}`)
  }
  if (!isRecord(json)) throw new RegistryError('badRequest', 'the body is not a JSON object')
  return {
    body: Object.fromEntries(Object.entries(json).filter(([, value]) => value !== null)),
    length,
  }
}

function tooLarge(): RegistryError {
  return new RegistryError('tooLarge', 'the body has more than 1 MiB')
}
