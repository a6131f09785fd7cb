import type { Socket } from 'node:net'

const guarded = new WeakSet<Socket>()

/** Ends the connection instead of the process if the library throws while it reads, as it does for a frame of fewer than 4 bytes. */
export function guardSocket(socket: Socket): void {
  if (guarded.has(socket)) return
  guarded.add(socket)
  const emit = socket.emit.bind(socket)
  socket.emit = (event: string, ...rest: unknown[]): boolean => {
    try {
      return emit(event, ...rest)
    } catch (error) {
      if (event !== 'data') throw error
      socket.destroy()
      return true
    }
  }
}
