import { createServer, type Socket } from 'node:net'
import { zeroedBuffer } from '../../base/platform/allocation.ts'
import { linuxCalls, POLLIN, pollOne, type LinuxCalls } from '../../base/platform/linux.ts'

/**
 * The program that receives the bytes of `bench stream` (operations/bench/stream.ts). It runs in a
 * separate process, so that its CPU time does not count as the sender's. It prints its port or
 * path, and ends when its stdin does.
 *
 * The first argument is the mode. The second is the path of a unix socket, or absent for a TCP
 * port.
 *
 *    discard  the kernel drops the bytes (MSG_TRUNC); only for TCP on Linux, and otherwise like copy
 *    copy     the bytes are copied into the process, and ignored
 */
const [mode = 'copy', path] = process.argv.slice(2)
const READ_BYTES = 1024 * 1024
/** With this flag, recv(2) on a TCP socket takes the bytes off the queue without copying them. */
const MSG_TRUNC = 0x20

const server = createServer({ pauseOnConnect: true }, (socket) => {
  const calls = mode === 'discard' && path === undefined ? linuxCalls() : undefined
  if (calls === undefined) {
    socket.on('data', () => undefined)
    socket.resume()
  } else drop(socket, calls)
  socket.on('error', () => undefined)
})

/**
 * Discards everything that arrives on a socket. It blocks until the sender has closed the
 * connection.
 */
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
