import { once } from 'node:events'
import type { Socket } from 'node:net'
import { setTimeout as sleep } from 'node:timers/promises'
import { connect, createSecureContext, type TLSSocket } from 'node:tls'
import type { ProduceRequest } from '../../../../src/kafka/protocol/messages/produce-request.ts'
import { plainSocket } from '../../../support/server/hand-made-tls.ts'
import { AttackClient, frameOf } from '../client.ts'
import { PRODUCE } from '../exchanges.ts'
import { range } from './requests.ts'

export async function connectAll(port: number, count: number): Promise<AttackClient[]> {
  return Promise.all(range(count).map(() => AttackClient.connect(port)))
}

/** Clients that send a request, and read nothing for `ms`. */
export async function neverRead(
  port: number,
  count: number,
  frame: Buffer,
  ms: number,
): Promise<string> {
  const clients = await connectAll(port, count)
  for (const { socket } of clients) socket.pause().write(frame)
  await sleep(ms)
  for (const client of clients) client.close()
  return `${ms / 1000} s`
}

export async function crowd<T>(count: number, make: () => Promise<T>): Promise<T[]> {
  const all: T[] = []
  while (all.length < count) all.push(...(await Promise.all(range(50).map(make))))
  return all
}

/** Clients that resume one session, which is quick. */
export async function resumed(
  port: number,
  count: number,
): Promise<{ socket: Socket; tls: TLSSocket }[]> {
  const options = {
    rejectUnauthorized: false,
    secureContext: createSecureContext({ maxVersion: 'TLSv1.2' }),
  }
  const first = connect({ ...options, socket: await plainSocket(port) })
  const [session] = (await once(first, 'session')) as [Buffer]
  first.destroy()
  return crowd(count, async () => {
    const socket = await plainSocket(port)
    const tls = connect({ ...options, socket, session }).on('error', () => undefined)
    await once(tls, 'secureConnect')
    return { socket, tls }
  })
}

export async function connectInPortions(
  port: number,
  count: number,
): Promise<readonly AttackClient[]> {
  const clients: AttackClient[] = []
  while (clients.length < count) clients.push(await AttackClient.connect(port))
  return clients
}

export async function sendAll(
  clients: readonly AttackClient[],
  request: ProduceRequest,
): Promise<string> {
  const frame = frameOf(PRODUCE.request, 9, request)
  for (const { socket } of clients) socket.write(frame)
  const answers = await Promise.all(clients.map((client) => client.receive()))
  return `${answers.filter(Boolean).length} answered`
}
