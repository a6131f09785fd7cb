import { Socket } from 'node:net'
import { ReadThrottle, type ThrottledSocket } from '../scheduling/read-throttle.ts'
import { LANES } from '../scheduling/lanes.ts'

/** The most bytes that are read at once before it is known which frame they belong to. */
export const READ_CHUNK_BYTES = 65_536

/** The consumer of a socket's bytes. */
export interface SocketReceiver {
  /**
   * Called after each read. Returns the buffer for the next read, or the maximum size of the next
   * chunk.
   */
  readonly room: () => Buffer | number
  /** Returns the memory for a chunk. By default it is newly allocated. */
  readonly allocate?: (bytes: number) => Buffer
  /** Delivers a chunk, which the receiver may keep. */
  readonly onChunk: (chunk: Buffer) => void
  /** Reports that `bytes` were read into the start of the buffer from {@link room}. */
  readonly onFilled: (bytes: number) => void
}

/** Node's internal handle of a socket. `reading` says whether the socket wants to be read. */
interface Handle {
  readonly reading: boolean
  readStart(): number
  readStop(): number
}

/**
 * Stops and restarts the reads of all sockets, through their `suspend` and `release`. See
 * `ReadThrottle`.
 */
const throttle = new ReadThrottle()

/** All sockets read their chunks into this buffer, from which they are copied at once. */
const SHARED_MEMORY = new ArrayBuffer(READ_CHUNK_BYTES)
const shared = Buffer.from(SHARED_MEMORY)

/**
 * Reads an accepted socket exactly as its receiver asks. Node's streams read 64 KiB at a time, and
 * once more after a pause, which is a gigabyte for 10,000 connections. The option `onread` avoids
 * both, but a server cannot pass it, so the handle is moved to a new socket that has it. With TLS,
 * or on a runtime without such handles, chunks come as the stream delivers them.
 *
 * @param accepted a socket from which nothing has been read
 * @returns the socket to use from now on
 */
export function readSocket(accepted: Socket, receiver: SocketReceiver): Socket {
  const inner = accepted as unknown as { _handle?: Handle | null }
  const { _handle: handle } = inner
  if (handle?.constructor.name !== 'TCP' || !('useUserBuffer' in handle)) {
    return accepted.on('data', receiver.onChunk).resume()
  }
  let chunk = shared
  const onread = {
    buffer: (): Buffer => {
      const room = receiver.room()
      if (typeof room !== 'number') return room
      if (room !== chunk.length) chunk = shared.subarray(0, room)
      return chunk
    },
    callback: (bytes: number, target: Uint8Array): boolean => {
      throttle.noteRead(throttled)
      if (target === chunk) receiver.onChunk(copyOf(bytes, receiver))
      else receiver.onFilled(bytes)
      return true
    },
  }
  // Detach the handle from the accepted socket, so that only the new socket owns it.
  inner._handle = null
  const options: object = { handle, onread, allowHalfOpen: true }
  const socket = new ClientSocket(options)
  const isBeingRead = (): boolean => handle.reading && !socket.destroyed && !socket.readableEnded
  const throttled: ThrottledSocket = {
    readAtMs: -Infinity,
    suspend: () => void (isBeingRead() && handle.readStop()),
    release: () => void (isBeingRead() && handle.readStart()),
  }
  throttle.add(throttled)
  socket.once('close', () => {
    throttle.delete(throttled)
    // The server counts its connections by the sockets that it created.
    accepted.destroy()
  })
  return socket.resume()
}

/**
 * A socket that defers its destruction after a read error to the scheduler
 * (server/scheduling/lanes.ts). Thousands of connections can be reset at once, and Node reads no
 * more after an error, so closing them can wait.
 */
class ClientSocket extends Socket {
  override destroy(error?: NodeJS.ErrnoException): this {
    if (error?.syscall !== 'read') return super.destroy(error)
    LANES.closing.run(() => super.destroy(error))
    return this
  }
}

function copyOf(bytes: number, { allocate }: SocketReceiver): Buffer {
  const copy = allocate?.(bytes) ?? Buffer.allocUnsafe(bytes)
  copy.set(new Uint8Array(SHARED_MEMORY, 0, bytes))
  return copy
}
