import type * as Library from '@platformatic/kafka'
import type { Socket } from 'node:net'
import { MalformedMessageError } from '../protocol/malformed-message-error.ts'

/** The `context` of our connections. A program that embeds kafkats may use the library, too. */
export const OWN_CONTEXT = Symbol('kafkats')

/** Kafka takes requests of 100 MiB by default, and so no larger batches. */
const MAX_ANSWER_BYTES = 256 * 1024 * 1024
const SIZE_BYTES = 4

let loading: Promise<typeof Library> | undefined

/** Loads the client library. It guards each connection with {@link OWN_CONTEXT} before its first answer. */
export function clientLibrary(): Promise<typeof Library> {
  return (loading ??= import('@platformatic/kafka').then((library) => {
    library.connectionsConnectsChannel.end.subscribe((message) => {
      const { connection, error } = message as { connection: Library.Connection; error?: unknown }
      if (connection.context !== OWN_CONTEXT || error !== undefined) return
      guard(connection.socket)
      // Requests in progress are rejected, too; without a listener the process would end.
      connection.on('error', () => undefined)
      // If the other side closes it, the library would still renew its login.
      connection.once('close', () => void connection.close())
    })
    return library
  }))
}

/** Ends the connection instead of the process if the library throws while it reads, as it does for a frame of fewer than 4 bytes. */
function guard(socket: Socket): void {
  const emit = socket.emit.bind(socket)
  const follow = frameSizes()
  socket.emit = (event: string, ...rest: unknown[]): boolean => {
    try {
      if (event === 'data') follow(rest[0] as Buffer)
      return emit(event, ...rest)
    } catch (error) {
      if (event !== 'data') throw error
      socket.destroy(error instanceof MalformedMessageError ? error : undefined)
      return true
    }
  }
}

/** @returns takes what arrives, and throws at a size that no answer has: the library would keep all that follows */
function frameSizes(): (chunk: Buffer) => void {
  const size: number[] = []
  /** In the next chunk. */
  let at = 0
  return (chunk) => {
    while (at < chunk.length) {
      if (size.push(chunk.readUInt8(at++)) < SIZE_BYTES) continue
      const bytes = Buffer.from(size.splice(0)).readUInt32BE()
      if (bytes > MAX_ANSWER_BYTES)
        throw new MalformedMessageError(`it has ${bytes} bytes, of ${MAX_ANSWER_BYTES} at most`, {})
      at += bytes
    }
    at -= chunk.length
  }
}
