import type * as Library from '@platformatic/kafka'
import type { Socket } from 'node:net'
import { APIS } from '../protocol/api-keys.ts'
import { MalformedMessageError } from '../protocol/malformed-message-error.ts'

/** The `context` of our connections. A program that embeds kafkats may use the library, too. */
export const OWN_CONTEXT = Symbol('kafkats')

/** Kafka takes requests of 100 MiB by default, and so no larger batches. */
const MAX_ANSWER_BYTES = 256 * 1024 * 1024
const SIZE_BYTES = 4
/** Smaller chunks of an answer are joined: the library keeps each, and walks through all in one turn. */
const MIN_CHUNK_BYTES = 16 * 1024
/** No network cuts so fine. One read of TLS may bring 90,000 records of a byte. */
const MAX_HELD_CHUNKS = 2000
/** The library parses these at once, SCRAM's in quadratic time. Kafka's have about 200 bytes. */
const MAX_LOGIN_ANSWER_BYTES = 2048
const LOGIN_APIS: readonly number[] = [APIS.SaslHandshake.key, APIS.SaslAuthenticate.key]

let loading: Promise<typeof Library> | undefined

/** Loads the client library. It guards each connection with {@link OWN_CONTEXT} before its first answer. */
export function clientLibrary(): Promise<typeof Library> {
  return (loading ??= import('@platformatic/kafka').then((library) => {
    library.connectionsConnectsChannel.end.subscribe((message) => {
      const { connection, error } = message as { connection: Library.Connection; error?: unknown }
      if (connection.context !== OWN_CONTEXT || error !== undefined) return
      guard(connection.socket)
      limitLoginAnswers(connection)
      // Requests in progress are rejected, too; without a listener the process would end.
      connection.on('error', () => undefined)
      // If the other side closes it, the library would still renew its login.
      connection.once('close', () => void connection.close())
    })
    return library
  }))
}

function limitLoginAnswers(connection: Library.Connection): void {
  const send = connection.send.bind(connection)
  connection.send = (apiKey, version, payload, parse, ...rest) => {
    const limited: typeof parse = (...answer) => {
      ensureAtMost(answer[3].buffer.length, MAX_LOGIN_ANSWER_BYTES)
      return parse(...answer)
    }
    send(apiKey, version, payload, LOGIN_APIS.includes(apiKey) ? limited : parse, ...rest)
  }
}

function ensureAtMost(bytes: number, most: number): void {
  if (bytes > most) throw new MalformedMessageError(`it has ${bytes} bytes, of ${most} at most`, {})
}

/** Ends the connection instead of the process if the library throws while it reads, as it does for a frame of fewer than 4 bytes. */
function guard(socket: Socket): void {
  const emit = socket.emit.bind(socket)
  const follow = frameSizes()
  const held: Buffer[] = []
  let heldBytes = 0
  socket.emit = (event: string, ...rest: unknown[]): boolean => {
    if (event !== 'data') return emit(event, ...rest)
    if (socket.destroyed) return true
    const chunk = rest[0] as Buffer
    try {
      heldBytes += chunk.length
      if (follow(chunk) && heldBytes < MIN_CHUNK_BYTES) {
        if (held.push(chunk) > MAX_HELD_CHUNKS)
          throw new MalformedMessageError('it comes a few bytes at a time', {})
        return true
      }
      heldBytes = 0
      if (held.length > 0) emit(event, Buffer.concat(held.splice(0)))
      return emit(event, chunk)
    } catch (error) {
      socket.destroy(error instanceof MalformedMessageError ? error : undefined)
      return true
    }
  }
}

/**
 * @returns takes what arrives, and says whether it lies inside an answer that needs more. It throws at a size that no answer has:
 *   the library would keep all that follows
 */
function frameSizes(): (chunk: Buffer) => boolean {
  const size: number[] = []
  /** In the next chunk. */
  let at = 0
  return (chunk) => {
    const isInside = at > chunk.length
    while (at < chunk.length) {
      if (size.push(chunk.readUInt8(at++)) < SIZE_BYTES) continue
      const bytes = Buffer.from(size.splice(0)).readUInt32BE()
      ensureAtMost(bytes, MAX_ANSWER_BYTES)
      at += bytes
    }
    at -= chunk.length
    return isInside
  }
}
