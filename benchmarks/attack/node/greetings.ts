import { randomBytes } from 'node:crypto'
import type { Socket } from 'node:net'
import { setTimeout as sleep } from 'node:timers/promises'
import { answerOf, helloOf, plainSocket } from '../../../test/support/server/hand-made-tls.ts'
import { type Attack, range } from '../attacks.ts'
import { AttackClient } from '../client.ts'

const CLOSE_NOTIFY = Buffer.of(21, 3, 3, 0, 2, 1, 0)
/** Where {@link helloOf} has the lengths of its record, its message and its extensions. */
const LENGTHS_AT = [3, 7, 50]

function sized(...parts: Buffer[]): Buffer {
  const all = Buffer.concat([Buffer.alloc(2), ...parts])
  all.writeUInt16BE(all.length - 2)
  return all
}

/** `certificate_authorities` (RFC 8446, 4.2.4) and `status_request` (RFC 6066, 8), with empty names. */
const EXTENSIONS = {
  '4000 authorities': [Buffer.of(0, 47), sized(sized(Buffer.alloc(16_000, '00023000', 'hex')))],
  '2680 responders': [
    Buffer.of(0, 5),
    sized(Buffer.of(1), sized(Buffer.alloc(16_080, '0004a1023000', 'hex')), sized()),
  ],
}

function helloWith(extension: readonly Buffer[]): Buffer {
  const hello = Buffer.concat([helloOf(), ...extension])
  for (const at of LENGTHS_AT) hello.writeUInt16BE(hello.length - at - 2, at)
  return hello
}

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
  ...Object.entries(EXTENSIONS).map(([what, extension]): Attack => ({
    name: `greetings: 2000 hellos of TLS that name ${what}`,
    tls: true,
    run: async (port) => {
      const hello = helloWith(extension)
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
