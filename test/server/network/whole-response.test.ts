import * as fc from 'fast-check'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { connect, createServer, type AddressInfo, type Socket } from 'node:net'
import { join } from 'node:path'
import { afterEach, expect, it } from 'vitest'
import { writeWhole } from '../../../src/server/network/whole-response.ts'
import { diskFileSystem } from '../../../src/storage/index.ts'
import { runs } from '../../support/part.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'

const MIB = 1024 * 1024
const CONTENT = Buffer.from(Uint32Array.from({ length: MIB / 2 }, (_, i) => i * 2654435761).buffer)

const sockets: Socket[] = []
afterEach(() => {
  for (const socket of sockets.splice(0)) socket.destroy()
})

/** Both ends of a connection; the reader does not read yet. */
async function pair(): Promise<{ socket: Socket; reader: Socket }> {
  const server = createServer({ pauseOnConnect: true })
  server.listen(0, '127.0.0.1')
  await once(server, 'listening')
  const socket = connect((server.address() as AddressInfo).port, '127.0.0.1')
  socket.on('error', () => undefined)
  const [reader] = (await once(server, 'connection')) as [Socket]
  server.close()
  sockets.push(socket, reader)
  return { socket, reader }
}

function logFile() {
  const path = join(temporaryDir(), '00000000000000000000.log')
  writeFileSync(path, CONTENT)
  return diskFileSystem.open(path, 'read')
}

it('the reader gets bytes and ranges of files in their order, wherever they begin', async () => {
  const file = logFile()
  const { socket, reader } = await pair()
  let received = Buffer.alloc(0)
  reader.on('data', (chunk: Buffer) => {
    received = Buffer.concat([received, chunk])
  })
  reader.resume()
  const range = fc.record({ position: fc.nat(MIB), length: fc.nat(20_000) })
  const part = fc.oneof(fc.uint8Array({ maxLength: 300 }), range)
  await fc.assert(
    fc.property(fc.array(part, { minLength: 1, maxLength: 5 }), async (given) => {
      const parts = given.map((each) => (each instanceof Uint8Array ? each : { file, ...each }))
      const expected = Buffer.concat(
        given.map((each) =>
          each instanceof Uint8Array
            ? each
            : CONTENT.subarray(each.position, each.position + each.length),
        ),
      )
      if (expected.length === 0) return
      received = Buffer.alloc(0)
      await writeWhole(socket, parts, expected.length)
      while (received.length < expected.length) await once(reader, 'data')
      expect(received.equals(expected)).toBe(true)
    }),
    { numRuns: runs(100) },
  )
  file.close()
})

it('memory is for eight responses at a time, and none that is larger than a MiB and a little', async () => {
  const file = logFile()
  const parts = [{ file, position: 0, length: MIB }]
  const { socket, reader } = await pair()
  expect(writeWhole(socket, [{ file, position: 0, length: 2 * MIB }], 2 * MIB)).toBeUndefined()
  const underway = Array.from({ length: 8 }, () => writeWhole(socket, parts, MIB))
  expect(underway).not.toContain(undefined)
  expect(writeWhole(socket, parts, MIB)).toBeUndefined()
  reader.resume()
  for (const each of underway) await each
  expect(writeWhole(socket, parts, MIB)).toBeDefined()
  file.close()
})

it('a file that is too short ends it before anything is sent, and costs no memory', async () => {
  const file = logFile()
  const { socket } = await pair()
  const parts = [Buffer.from('head'), { file, position: 2 * MIB - 10, length: 100 }]
  for (let i = 0; i < 20; i++) expect(() => writeWhole(socket, parts, 104)).toThrow(/ends at byte/)
  expect(socket.bytesWritten).toBe(0)
  file.close()
})
