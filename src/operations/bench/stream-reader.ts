import { createServer, type Socket } from 'node:net'
import { zeroedBuffer } from '../../base/platform/allocation.ts'
import { linuxCalls, POLLIN, pollOne, type LinuxCalls } from '../../base/platform/linux.ts'

/**
 * The other end of `bench stream`, in a separate process, so that its time is not the sender's. Arguments: `discard` or
 * `copy`, and a path for a unix socket or nothing for a TCP port. Prints its address, and ends when stdin does.
 *
 *   discard  the kernel drops the bytes (MSG_TRUNC): TCP on Linux alone; elsewhere as copy
 *   copy     into one buffer, which is used again
 */
const [mode = 'copy', path] = process.argv.slice(2)
const READ_BYTES = 1024 * 1024
/** recv(2) of TCP takes the bytes off the queue without copying them. */
const MSG_TRUNC = 0x20

const server = createServer({ pauseOnConnect: true }, (socket) => {
  const calls = mode === 'discard' && path === undefined ? linuxCalls() : undefined
  if (calls === undefined) {
    socket.on('data', () => undefined)
    socket.resume()
  } else drop(socket, calls)
  socket.on('error', () => undefined)
})

/** Takes everything from a socket without looking at it; ends when the sender has. */
function drop(socket: Socket, calls: LinuxCalls): void {
  const { _handle: handle } = socket as unknown as { readonly _handle: { readonly fd: number } }
  const buffer = zeroedBuffer(READ_BYTES)
  do pollOne(calls, handle.fd, POLLIN, -1)
  while (calls.recv(handle.fd, buffer, MSG_TRUNC) > 0)
  socket.destroy()
}

server.listen(path === undefined ? { port: 0, host: '127.0.0.1' } : { path }, () => {
  const address = server.address()
  process.stdout.write(
    `${typeof address === 'object' && address !== null ? address.port : (address ?? '')}\n`,
  )
})
process.stdin.resume().on('end', () => process.exit(0))
