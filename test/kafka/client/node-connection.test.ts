import { once } from 'node:events'
import { type AddressInfo, connect, createServer, type Socket } from 'node:net'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { expect, onTestFinished, test } from 'vitest'
import { Cluster } from '../../../src/kafka/client/cluster.ts'
import { FrameSocket } from '../../../src/kafka/client/frame-socket.ts'
import { type Address, NodeConnection } from '../../../src/kafka/client/node-connection.ts'
import { BrokerUnreachableError } from '../../../src/base/errors.ts'
import { ENVELOPE } from '../../../src/server/cluster-broker/exchanges.ts'
import { API_VERSIONS_REQUEST } from '../../../src/kafka/protocol/messages/api-versions-request.ts'
import { API_VERSIONS_RESPONSE } from '../../../src/kafka/protocol/messages/api-versions-response.ts'
import { MiniController } from '../../support/kafka/mini-controller.ts'
import { EXHAUSTIVE } from '../../support/part.ts'

test('thousands of requests that wait fail in turns when their connection ends', async () => {
  const controller = await MiniController.start()
  controller.isSilent = true
  const node = await NodeConnection.open(controller.address, {}, 600_000)
  const bytes = Buffer.alloc(4)
  const request = { requestData: bytes, requestPrincipal: bytes, clientHostAddress: bytes }
  let [inTurn, mostInATurn] = [0, 0]
  const count = (error: unknown): unknown => {
    if (inTurn === 0) setImmediate(() => (inTurn = 0))
    mostInATurn = Math.max(mostInATurn, ++inTurn)
    return error
  }
  const length = EXHAUSTIVE ? 20_000 : 3000
  const errors = Array.from({ length }, () => node.send(ENVELOPE, request).catch(count))
  await node.close()
  const kinds = (await Promise.all(errors)).map((error) => error instanceof BrokerUnreachableError)
  expect(new Set(kinds)).toEqual(new Set([true]))
  expect(mostInATurn).toBeLessThan(500)
})

test('decodes an answer after the pause of who asked', async () => {
  const controller = await MiniController.start()
  const node = await NodeConnection.open(controller.address, {}, 600_000)
  const happened: string[] = []
  const read: typeof API_VERSIONS_RESPONSE.read = (reader, version) => {
    happened.push('decoded')
    return API_VERSIONS_RESPONSE.read(reader, version)
  }
  const response = { ...API_VERSIONS_RESPONSE, read }
  const pause = (): Promise<void> => nextTurn().then(() => void happened.push('paused'))
  const request = {
    clientSoftwareName: 'a',
    clientSoftwareVersion: '1',
    clusterId: null,
    nodeId: -1,
  }
  await node.send({ request: API_VERSIONS_REQUEST, response, lastVersion: 3 }, request, pause)
  await node.close()
  expect(happened).toEqual(['paused', 'decoded'])
})

async function listening(onSocket: (socket: Socket) => void): Promise<Address> {
  const sockets: Socket[] = []
  const server = createServer((socket) => {
    sockets.push(socket.on('error', () => undefined))
    onSocket(socket)
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  onTestFinished(() => {
    for (const socket of sockets) socket.destroy()
    server.close()
  })
  return { host: '127.0.0.1', port: (server.address() as AddressInfo).port }
}

test.each([
  '0000000100',
  '00000003000000',
  '0000000000',
  'fffffffc00',
  '0000000400000001',
  '0000000400000009',
])('the answer %s ends the connection and nothing else', async (hex) => {
  const address = await listening((socket) => socket.once('data', () => socket.end(hex, 'hex')))
  await expect(NodeConnection.open(address, {}, 600_000)).rejects.toThrow(BrokerUnreachableError)
})

test.each([undefined, { mechanism: 'PLAIN', user: 'a', password: 'b' } as const])(
  'a frame of one byte fails the first connection to a cluster, with the login %o',
  async (sasl) => {
    const { host, port } = await listening((socket) =>
      socket.once('data', () => socket.write('0000000100', 'hex')),
    )
    await expect(Cluster.connect({ bootstrap: `${host}:${port}`, sasl })).rejects.toThrow(
      BrokerUnreachableError,
    )
  },
  20_000,
)

test('closes although the node reads no more', async () => {
  const { host, port } = (await MiniController.start()).address
  let freeze = (): unknown => undefined
  const address = await listening((socket) => {
    const next = connect(port, host).on('error', () => undefined)
    socket.pipe(next).pipe(socket)
    freeze = () => socket.unpipe(next).pause()
  })
  const node = await NodeConnection.open(address, {}, 600_000)
  freeze()
  const bytes = Buffer.alloc(10_000_000)
  const request = { requestData: bytes, requestPrincipal: bytes, clientHostAddress: bytes }
  const failure = node.send(ENVELOPE, request).catch((error: unknown) => error)
  await nextTurn()
  await node.close()
  expect(await failure).toBeInstanceOf(BrokerUnreachableError)
}, 30_000)

test('a connection that could not begin may still be given up', async () => {
  const closing = new AbortController()
  const opening = NodeConnection.open({ host: '127.0.0.1', port: -1 }, {}, 1000, closing.signal)
  await expect(opening).rejects.toThrow(BrokerUnreachableError)
  closing.abort()
  await nextTurn()
})

test('a size that no answer has ends the connection before the rest has come', async () => {
  const address = await listening((socket) => socket.once('data', () => socket.write('HTTP/1.1')))
  await expect(NodeConnection.open(address, {}, 600_000)).rejects.toThrow('it has 1213486160 bytes')
  const bootstrap = `${address.host}:${address.port}`
  for (const sasl of [undefined, { mechanism: 'PLAIN', user: 'a', password: 'b' } as const])
    await expect(Cluster.connect({ bootstrap, sasl })).rejects.toThrow(BrokerUnreachableError)
})

test('responses go to their requests in order, however they are cut', async () => {
  const bytes = Buffer.from('00000005616263646500000004666768690000000466676869', 'hex')
  const address = await listening((socket) => {
    const trickle = async (): Promise<void> => {
      for (const byte of bytes.subarray(0, 11)) await nextTurn(socket.write(Buffer.of(byte)))
      socket.write(bytes.subarray(11))
    }
    socket.setNoDelay(true).once('data', () => void trickle())
  })
  const socket = new FrameSocket(address, {}, 600_000)
  await socket.connected
  const frames = await Promise.all([1, 2, 3].map(() => socket.exchange([Buffer.of(0)], 600_000)))
  socket.close()
  expect(frames.map(String)).toEqual(['abcde', 'fghi', 'fghi'])
})
