import { randomBytes } from 'node:crypto'
import type { Socket } from 'node:net'
import { setTimeout as sleep } from 'node:timers/promises'
import {
  answerOf,
  CLOSE_NOTIFY,
  helloOf,
  MANY_NAMES,
  plainSocket,
} from '../../../test/support/server/hand-made-tls.ts'
import { type Attack, range } from '../attacks.ts'
import { AttackClient } from '../client.ts'

async function crowd(port: number, count: number): Promise<Socket[]> {
  const sockets: Socket[] = []
  while (sockets.length < count)
    sockets.push(...(await Promise.all(range(100).map(() => plainSocket(port)))))
  await sleep(1500)
  return sockets
}

async function newClient(port: number): Promise<string> {
  const startedAt = performance.now()
  await Promise.race([AttackClient.connect(port, true), sleep(25_000)])
  const ms = performance.now() - startedAt
  const outcome = `a new client waited ${ms.toFixed(0)} ms`
  if (ms > 1000) throw new Error(outcome)
  return outcome
}

/** Attacks by strangers that never complete a handshake of TLS. */
export const ATTACKS_BY_GREETINGS: readonly Attack[] = [
  ...Object.entries(MANY_NAMES).map(([what, extension]): Attack => ({
    name: `greetings: 2000 hellos of TLS that name ${what}`,
    tls: true,
    run: async (port) => {
      const hello = helloOf(undefined, undefined, extension)
      const sockets = await crowd(port, 2000)
      const answers = await Promise.all(sockets.map((socket) => answerOf(socket, hello)))
      return `${answers.filter(([type]) => type === 22).length} answered`
    },
  })),
  {
    name: 'greetings: 9000 hellos of TLS that wait, with 100 KB behind each',
    tls: true,
    run: async (port) => {
      const sockets = await crowd(port, 9000)
      for (const bytes of [helloOf(randomBytes(32)), Buffer.alloc(100_000)]) {
        for (const socket of sockets) socket.resume().write(bytes)
        await sleep(2000)
      }
      return `${sockets.filter(({ destroyed }) => !destroyed).length} open`
    },
  },
  {
    name: 'greetings: 9000 clients that are reset together before their hellos',
    tls: true,
    run: async (port) => {
      for (const socket of await crowd(port, 9000)) socket.resetAndDestroy()
      await sleep(2000)
      return 'done'
    },
  },
  {
    name: 'greetings: 5000 clients that leave after their hellos, and a new client',
    tls: true,
    run: async (port) => {
      const hello = helloOf(randomBytes(32))
      for (const socket of await crowd(port, 5000)) socket.write(hello, () => socket.destroy())
      await sleep(1000)
      return newClient(port)
    },
  },
  {
    name: 'greetings: 40 clients that queue to end TLS and go on sending, and a new client',
    tls: true,
    run: async (port) => {
      const zeros = Buffer.alloc(10_000_000)
      for (const socket of await crowd(port, 40)) {
        const send = (): void => void (socket.writable && socket.write(zeros, send))
        socket.resume().write(helloOf())
        await sleep(50)
        socket.write(Buffer.concat([CLOSE_NOTIFY, zeros]), send)
      }
      return newClient(port)
    },
  },
]
