import { spawnSync } from 'node:child_process'
import { closeSync, openSync, readFileSync, readSync, writeFileSync, writeSync } from 'node:fs'
import { constants } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { beforeEach, describe, expect, it } from 'vitest'
import {
  enlargePipe,
  linuxCalls,
  type LinuxCalls,
  POLL_ENTRY_BYTES,
  polledEvents,
  POLLHUP,
  POLLIN,
  pollOne,
  POLLOUT,
  writePollEntry,
} from '../../../src/base/platform/linux.ts'
import { atEndOfTest } from '../../support/cleanup.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { fdOf, socketPair } from '../../support/server/socket-pair.ts'
import { IS_LINUX } from '../../linux-tests.ts'
import { needLinux } from '../../support/linux.ts'

const { EAGAIN, EBADF, EINVAL, EPIPE } = constants.errno
const CLOSED_FD = 99_999
const MSG_NOSIGNAL = 0x4000
const F_DUPFD = 0
const F_SETLK = 6
const F_WRLCK = 1
const F_GETFL = 3
const F_GETPIPE_SZ = 1032
const O_ACCMODE = 3
const O_RDONLY = 0
const EFD_NONBLOCK = 0o4000

const MODULE = fileURLToPath(
  new URL(`../../../packages/linux/prebuilt/linux-${process.arch}.node`, import.meta.url),
)

it('loads wherever it is built for', () => {
  expect(linuxCalls() !== undefined).toBe(IS_LINUX)
})

function openFile(text: string, flags = 'r+'): { readonly path: string; readonly fd: number } {
  const path = join(temporaryDir(), 'file')
  writeFileSync(path, text)
  const fd = openSync(path, flags)
  atEndOfTest(() => {
    closeSync(fd)
  })
  return { path, fd }
}

describe('the calls', () => {
  beforeEach(needLinux)

  const calls = linuxCalls() as LinuxCalls
  const buffer = Buffer.alloc(100)

  /** What arrives next at a socket. */
  function received(fd: number): string {
    expect(pollOne(calls, fd, POLLIN, 10_000) & POLLIN).toBe(POLLIN)
    const length = calls.recv(fd, buffer, 0)
    return length < 0 ? `errno ${-length}` : buffer.toString('latin1', 0, length)
  }

  it('sendfile sends a range of a file, and leaves its position', async () => {
    const { socket, peer } = await socketPair()
    const { fd } = openFile('0123456789')
    expect(calls.sendfile(fdOf(socket), fd, 3, 4)).toBe(4)
    expect(received(fdOf(peer))).toBe('3456')
    expect(calls.sendfile(fdOf(socket), fd, 8, 100)).toBe(2)
    expect(received(fdOf(peer))).toBe('89')
    expect(calls.sendfile(fdOf(socket), fd, 10, 1)).toBe(0)
    expect(calls.sendfile(fdOf(socket), fd, 2 ** 40, 1)).toBe(0)
    expect(readSync(fd, buffer, 0, 100, null)).toBe(10)
  })

  it('sendfile reads beyond 4 GiB', async () => {
    const { socket, peer } = await socketPair()
    const { fd } = openFile('')
    writeSync(fd, 'far', 2 ** 32 + 5)
    expect(calls.sendfile(fdOf(socket), fd, 2 ** 32 + 5, 100)).toBe(3)
    expect(received(fdOf(peer))).toBe('far')
  })

  it('sendfile reports a closed file, a closed socket, and a range that is none', async () => {
    const { socket } = await socketPair()
    const { fd } = openFile('0123456789')
    expect(calls.sendfile(fdOf(socket), CLOSED_FD, 0, 1)).toBe(-EBADF)
    expect(calls.sendfile(CLOSED_FD, fd, 0, 1)).toBe(-EBADF)
    expect(calls.sendfile(fdOf(socket), fd, -1, 1)).toBe(-EINVAL)
    expect(calls.sendfile(fdOf(socket), fd, 0, -1)).toBe(-EINVAL)
  })

  it('send and sendfile report a full socket, which poll says has no space', async () => {
    const { socket, peer } = await socketPair()
    const { fd } = openFile('0123456789')
    const chunk = Buffer.alloc(1024 * 1024)
    let sent = 0
    let last = 0
    while ((last = calls.send(fdOf(socket), chunk, MSG_NOSIGNAL)) > 0) sent += last
    expect(sent).toBeGreaterThan(0)
    expect(last).toBe(-EAGAIN)
    expect(calls.sendfile(fdOf(socket), fd, 0, 10)).toBe(-EAGAIN)
    expect(pollOne(calls, fdOf(socket), POLLOUT, 0)).toBe(0)
    while (pollOne(calls, fdOf(socket), POLLOUT, 0) === 0) {
      pollOne(calls, fdOf(peer), POLLIN, 10_000)
      expect(calls.recv(fdOf(peer), chunk, 0)).toBeGreaterThan(0)
    }
    expect(calls.send(fdOf(socket), chunk, MSG_NOSIGNAL)).toBeGreaterThan(0)
  })

  it('send takes the bytes of a view; recv fills one, and reports that there is nothing', async () => {
    const { socket, peer } = await socketPair()
    expect(calls.recv(fdOf(peer), buffer, 0)).toBe(-EAGAIN)
    const view = new Uint8Array(Buffer.from('abcdefgh')).subarray(2, 5)
    expect(calls.send(fdOf(socket), view, MSG_NOSIGNAL)).toBe(3)
    expect(pollOne(calls, fdOf(peer), POLLIN, 10_000)).toBe(POLLIN)
    buffer.fill('.')
    expect(calls.recv(fdOf(peer), buffer.subarray(1, 3), 0)).toBe(2)
    expect(buffer.toString('latin1', 0, 5)).toBe('.cd..')
    expect(received(fdOf(peer))).toBe('e')
    expect(calls.send(CLOSED_FD, view, 0)).toBe(-EBADF)
    expect(calls.recv(CLOSED_FD, buffer, 0)).toBe(-EBADF)
  })

  it('recv returns 0 and send fails when the other end has gone', async () => {
    const { socket, peer } = await socketPair()
    const fd = fdOf(socket)
    peer.destroy()
    expect(pollOne(calls, fd, POLLIN, 10_000) & POLLIN).toBe(POLLIN)
    expect(calls.recv(fd, buffer, 0)).toBe(0)
    calls.send(fd, buffer, MSG_NOSIGNAL)
    expect(pollOne(calls, fd, 0, 10_000) & POLLHUP).toBe(POLLHUP)
    expect(calls.send(fd, buffer, MSG_NOSIGNAL)).toBe(-EPIPE)
  })

  it('poll looks at all entries, and only at whole ones', async () => {
    const { socket, peer } = await socketPair()
    const entries = Buffer.alloc(3 * POLL_ENTRY_BYTES + 7, 0xff)
    writePollEntry(entries, 0, fdOf(peer), POLLIN)
    writePollEntry(entries, 1, fdOf(socket), POLLOUT)
    writePollEntry(entries, 2, CLOSED_FD, POLLIN)
    expect(calls.poll(entries, -1)).toBe(2)
    const POLLNVAL = 0x20
    expect([0, 1, 2].map((i) => polledEvents(entries, i))).toEqual([0, POLLOUT, POLLNVAL])
    expect(entries.subarray(3 * POLL_ENTRY_BYTES)).toEqual(Buffer.alloc(7, 0xff))
    expect(calls.poll(new Uint8Array(0), 0)).toBe(0)
  })

  it('fcntl duplicates a descriptor, and close closes it', () => {
    const { path, fd } = openFile('', 'r')
    const copy = calls.fcntl(fd, F_DUPFD, 500)
    expect(copy).toBeGreaterThanOrEqual(500)
    expect(readFileSync(`/proc/self/fd/${copy}`)).toEqual(readFileSync(path))
    expect(calls.fcntl(copy, F_GETFL, 0) & O_ACCMODE).toBe(O_RDONLY)
    expect(calls.close(copy)).toBe(0)
    expect(calls.close(copy)).toBe(-EBADF)
    expect(calls.fcntl(copy, F_GETFL, 0)).toBe(-EBADF)
  })

  it('lock keeps other processes out until the file is closed', () => {
    const { path, fd } = openFile('')
    const other = (): string => {
      const code = `const fd = require('node:fs').openSync(process.argv[2], 'r+')
        console.log(require(process.argv[1]).lock(fd, ${F_SETLK}))`
      const { stdout } = spawnSync(process.execPath, ['-e', code, MODULE, path], {
        encoding: 'utf8',
      })
      return stdout.trim()
    }
    expect(other()).toBe(`${F_WRLCK}`)
    expect(calls.lock(fd, F_SETLK)).toBe(F_WRLCK)
    expect(calls.lock(fd, F_SETLK)).toBe(F_WRLCK)
    expect(other()).toBe(`${-EAGAIN}`)
    closeSync(openSync(path, 'r'))
    expect(other()).toBe(`${F_WRLCK}`)
  })

  it('lock reports a closed file, and one that is open for reading only', () => {
    expect(calls.lock(CLOSED_FD, F_SETLK)).toBe(-EBADF)
    expect(calls.lock(openFile('', 'r').fd, F_SETLK)).toBe(-EBADF)
  })

  it('eventfd gives a counter that poll waits for', () => {
    const fd = calls.eventfd(0, EFD_NONBLOCK)
    atEndOfTest(() => {
      calls.close(fd)
    })
    expect(pollOne(calls, fd, POLLIN, 0)).toBe(0)
    writeSync(fd, new BigUint64Array([3n]))
    expect(pollOne(calls, fd, POLLIN, 0)).toBe(POLLIN)
    const count = new BigUint64Array(1)
    expect(readSync(fd, count, 0, 8, null)).toBe(8)
    expect(count[0]).toBe(3n)
    expect(calls.eventfd(0, 1 << 30)).toBe(-EINVAL)
  })

  it('refuse what is not a number, or not bytes', () => {
    const wrong = [undefined, 'text', new Uint16Array(9), new DataView(new ArrayBuffer(8)), 7n]
    for (const value of wrong as never[]) {
      expect(() => calls.close(value)).toThrow(TypeError)
      expect(() => calls.poll(value, 0)).toThrow(TypeError)
      expect(() => calls.send(CLOSED_FD, value, 0)).toThrow(TypeError)
      expect(() => calls.sendfile(CLOSED_FD, CLOSED_FD, 0, value)).toThrow(TypeError)
    }
    expect(() => (calls.lock as () => number)()).toThrow(TypeError)
  })
})

it('enlarges a pipe', () => {
  needLinux()
  const path = join(temporaryDir(), 'pipe')
  spawnSync('mkfifo', [path])
  const fd = openSync(path, 'r+')
  atEndOfTest(() => closeSync(fd))
  enlargePipe(fd)
  expect(linuxCalls()?.fcntl(fd, F_GETPIPE_SZ, 0)).toBe(1024 * 1024)
})
