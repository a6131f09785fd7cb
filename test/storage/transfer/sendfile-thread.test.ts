import { once } from 'node:events'
import { openSync, closeSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterEach, expect, it } from 'vitest'
import { SendfileThread } from '../../../src/storage/transfer/sendfile-thread.ts'
import { openDescriptors, openedSince } from '../../support/descriptors.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { fdOf, socketPair } from '../../support/server/socket-pair.ts'

/** Threads that go wrong, as they could: before they are ready, and at work. */
const entry = (code: string): URL => new URL(`data:text/javascript,${encodeURIComponent(code)}`)
const PORT = "import { parentPort } from 'node:worker_threads'; "

const toClose: (() => unknown)[] = []
afterEach(async () => {
  for (const close of toClose.splice(0).reverse()) await close()
})

function openFile(size = 100): number {
  const path = join(temporaryDir(), 'file')
  writeFileSync(path, Buffer.alloc(size))
  const fd = openSync(path, 'r')
  toClose.push(() => {
    closeSync(fd)
  })
  return fd
}

// Elsewhere there is no such thread, and transfers copy.

it('one that dies at work ends its jobs and frees their descriptors', async () => {
  const { socket } = await socketPair()
  const fd = openFile()
  const before = openDescriptors()
  const thread = SendfileThread.start(
    entry(`${PORT} parentPort.postMessage({ kind: 'ready' })
           parentPort.on('message', () => { throw new Error('no luck') })`),
  )
  expect(await thread?.ready).toBe(true)
  const jobs = [1, 2].map(() => thread?.send(fdOf(socket), [{ fd, position: 0, length: 100 }]))
  for (const job of jobs) {
    expect(await job?.end).toMatchObject({ outcome: 'died', cause: { message: 'no luck' } })
  }
  expect(thread?.hasEnded).toBe(true)
  expect(thread?.send(fdOf(socket), [])).toBeUndefined()
  expect(openedSince(before)).toEqual([])
})

it.each([
  ['cannot make the calls', `${PORT} parentPort.postMessage({ kind: 'unavailable' })`],
  ['throws as it starts', "throw new Error('no luck')"],
  ['ends as it starts', 'process.exit(0)'],
])('one that %s is not ready', async (_, code) => {
  const thread = SendfileThread.start(entry(code))
  expect(await thread?.ready).toBe(false)
  expect(thread?.hasEnded).toBe(true)
})

it('refuses descriptors that are closed, or that a call would wait for', async () => {
  const thread = SendfileThread.start()
  toClose.push(() => thread?.close())
  expect(await thread?.ready).toBe(true)
  const { socket } = await socketPair()
  const fd = openFile()
  const before = openDescriptors()
  expect(thread?.send(99_999, [{ fd, position: 0, length: 1 }])).toBeUndefined()
  expect(thread?.send(fdOf(socket), [{ fd: 99_999, position: 0, length: 1 }])).toBeUndefined()
  // A file is always blocking.
  expect(thread?.send(fd, [{ fd, position: 0, length: 1 }])).toBeUndefined()
  expect(openedSince(before)).toEqual([])
})

it('ends in the middle of its work, while it sleeps for a reader', async () => {
  const thread = SendfileThread.start()
  await thread?.ready
  const { socket, peer } = await socketPair()
  // Forty megabytes are more than the buffers of a socket hold.
  const fd = openFile(100_000)
  const parts = Array.from({ length: 400 }, () => ({ fd, position: 0, length: 100_000 }))
  const job = thread?.send(fdOf(socket), parts)
  await once(peer, 'readable')
  await thread?.close()
  expect(await job?.end).toMatchObject({ outcome: 'died' })
})

it('one that cannot be started keeps no descriptor', () => {
  const before = openDescriptors()
  expect(SendfileThread.start(new URL('https://example.invalid'))).toBeUndefined()
  expect(openedSince(before)).toEqual([])
})
