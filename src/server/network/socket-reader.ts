import { Socket, type SocketConstructorOpts } from 'node:net'
import { ReadThrottle, type ThrottledSocket } from '../scheduling/read-throttle.ts'
import { LANES } from '../scheduling/lanes.ts'

/** The most that is read before it is known what it belongs to. */
export const CHUNK_BYTES = 65_536

/** Who gets the bytes of a socket. */
export interface Receiver {
  /** Asked after each read: memory to read into next, or how many bytes the next chunk may have. */
  readonly room: () => Buffer | number
  /** The receiver may keep it. */
  readonly onChunk: (chunk: Buffer) => void
  /** So many bytes were read into the start of its {@link room}. */
  readonly onFilled: (bytes: number) => void
}

/** What Node has below a socket. `reading` is what the socket wants. */
interface Handle {
  readonly reading: boolean
  readStart(): number
  readStop(): number
}

const throttle = new ReadThrottle()

/** All sockets read their chunks into it, and they are copied at once. */
const shared = Buffer.allocUnsafeSlow(CHUNK_BYTES)

/**
 * Reads an accepted socket as its receiver wants it. Node's streams read 64 KiB at a time, and once more after a pause: a
 * gigabyte for 10,000 connections. Its option `onread` does neither, but servers do not pass it on, so the connection moves to
 * a socket that has it. With TLS, and on a runtime that is built otherwise, chunks come as the stream gives them.
 *
 * @param accepted nothing was read from it
 * @returns the socket to use from now on
 */
export function readSocket(accepted: Socket, receiver: Receiver): Socket {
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
      if (target === chunk) receiver.onChunk(copyOf(bytes))
      else receiver.onFilled(bytes)
      return true
    },
  }
  inner._handle = null
  const socket = new ClientSocket({ handle, onread, allowHalfOpen: true } as SocketConstructorOpts)
  const isRead = (): boolean => handle.reading && !socket.destroyed && !socket.readableEnded
  const throttled: ThrottledSocket = {
    readAtMs: -Infinity,
    hold: () => void (isRead() && handle.readStop()),
    release: () => void (isRead() && handle.readStart()),
  }
  throttle.add(throttled)
  socket.once('close', () => {
    throttle.delete(throttled)
    // The server counts its connections by the sockets that it made.
    accepted.destroy()
  })
  return socket.resume()
}

/** Thousands may be reset at the same moment. Node reads no more after a failure, so closing can wait for its turn. */
class ClientSocket extends Socket {
  override destroy(error?: NodeJS.ErrnoException): this {
    if (error?.syscall !== 'read') return super.destroy(error)
    LANES.closing.run(() => super.destroy(error))
    return this
  }
}

function copyOf(bytes: number): Buffer {
  const copy = Buffer.allocUnsafe(bytes)
  shared.copy(copy, 0, 0, bytes)
  return copy
}
