import { strict as assert } from 'node:assert'
import { createSocket } from 'node:dgram'
import { type AddressInfo, createServer } from 'node:net'
import { setTimeout as sleep } from 'node:timers/promises'
import { readRequestStart } from '../../../src/protocol/frame.ts'
import { SASL_AUTHENTICATE_REQUEST } from '../../../src/protocol/messages/sasl-authenticate-request.ts'
import { SASL_AUTHENTICATE_RESPONSE } from '../../../src/protocol/messages/sasl-authenticate-response.ts'
import { SASL_HANDSHAKE_REQUEST } from '../../../src/protocol/messages/sasl-handshake-request.ts'
import { SASL_HANDSHAKE_RESPONSE } from '../../../src/protocol/messages/sasl-handshake-response.ts'
import type { MiniController } from '../../../test/support/kafka/mini-controller.ts'
import { type Attack, range } from '../attacks.ts'
import { AttackClient } from '../client.ts'
import { send } from '../endings.ts'
import { ADD_PARTITIONS_TO_TXN, API_VERSIONS } from '../exchanges.ts'
import { served } from './peer.ts'
import { soon } from './replicas.ts'

export const HANDSHAKE = { request: SASL_HANDSHAKE_REQUEST, response: SASL_HANDSHAKE_RESPONSE }
export const AUTHENTICATE = {
  request: SASL_AUTHENTICATE_REQUEST,
  response: SASL_AUTHENTICATE_RESPONSE,
}
const NAME_SERVER = '127.0.0.77'

/** Adds broker 3, which agrees to every transaction. Like Kafka it closes idle connections, and those with a request inside a login. */
function addCoordinator(
  controller: MiniController,
  { sessionLifetimeMs = 0n, idleMs = 0, host = '127.0.0.1' },
): void {
  controller.createTopic('__transaction_state', [3])
  controller.createTopic('wide', [2])
  const resultsByPartition = [{ partitionIndex: 0, partitionErrorCode: 0 }]
  const topicResults = [{ name: 'wide', resultsByPartition }]
  const apis = [
    served(HANDSHAKE, () => ({ errorCode: 0, mechanisms: ['PLAIN'] })),
    served(AUTHENTICATE, () => ({
      errorCode: 0,
      errorMessage: null,
      authBytes: Buffer.alloc(0),
      sessionLifetimeMs,
    })),
    served(ADD_PARTITIONS_TO_TXN, ({ transactions }) => ({
      ...{ throttleTimeMs: 0, errorCode: 0, resultsByTopicV3AndBelow: [] },
      resultsByTransaction: transactions.map(({ transactionalId }) => ({
        transactionalId,
        topicResults,
      })),
    })),
  ]
  const versions = served(API_VERSIONS, () => ({ errorCode: 0, apiKeys: apis }))
  const server = createServer((socket) => {
    let isLoggingIn = false
    socket.on('error', () => undefined).setTimeout(idleMs, () => socket.destroy())
    // Requests are short, and come one at a time.
    socket.on('data', (frame: Buffer) => {
      const start = readRequestStart(frame.subarray(4))
      if (isLoggingIn && start.api.name !== 'SaslAuthenticate') socket.destroy()
      isLoggingIn = start.api.name === 'SaslHandshake'
      const api = apis.find(({ apiKey }) => apiKey === start.api.key) ?? versions
      void api.answer(start).then((bytes) => setTimeout(() => socket.write(bytes), 2))
    })
  })
  server.unref().listen(0, '127.0.0.1', () => {
    controller.addBroker(3, (server.address() as AddressInfo).port, host)
  })
}

function begin(client: AttackClient, i: number): Promise<number | undefined> {
  return send(client, { transactionalId: `id-${i}`, producerId: BigInt(i), producerEpoch: 0 })
}

/** Tries for 25 s. */
async function untilBegun(client: AttackClient, i: number): Promise<void> {
  const end = performance.now() + 25_000
  while ((await begin(client, i)) !== 0) {
    assert(
      performance.now() < end,
      `refused after ${Math.round(performance.now() - end + 25_000)} ms`,
    )
    await sleep(100)
  }
}

/** Attacks on how a member finds other brokers, and stays logged in to them. */
export const ATTACKS_ON_LINKS: readonly Attack[] = [
  {
    name: 'links: a login that is renewed after its idle connection was closed, and a transaction',
    sasl: true,
    cluster: (controller) => addCoordinator(controller, { sessionLifetimeMs: 2500n, idleMs: 1000 }),
    run: async (port) => {
      const client = await AttackClient.connect(port)
      await client.login('secret')
      await untilBegun(client, 1)
      await sleep(2500)
      return soon('produced', () => untilBegun(client, 2))
    },
  },
  ...Object.entries({ 'two seconds': 2000n, '90 days': 90n * 86_400_000n }).map(
    ([time, sessionLifetimeMs]): Attack => ({
      name: `links: logins that last ${time}, and transactions`,
      sasl: true,
      cluster: (controller) => addCoordinator(controller, { sessionLifetimeMs }),
      run: async (port) => {
        const client = await AttackClient.connect(port)
        await client.login('secret')
        let [count, refused] = [0, 0]
        for (const end = performance.now() + 7000; performance.now() < end;) {
          if ((await begin(client, count++)) !== 0) refused++
        }
        assert(refused === 0, `${refused} of ${count} refused`)
        return `${count} begun`
      },
    }),
  ),
  {
    name: 'links: four leaders whose names get no answer, and a coordinator whose name is known, 25 s later',
    nameServer: NAME_SERVER,
    cluster: (controller) => {
      // Only root gets this port. For others the names fail at once, and the attack says so.
      createSocket('udp4')
        .on('error', () => undefined)
        .bind(53, NAME_SERVER)
        .unref()
      addCoordinator(controller, { host: 'localhost' })
      for (const i of range(4)) {
        controller.addBroker(10 + i, 1, `gone-${i}.invalid`)
        controller.createTopic(`gone-${i}`, [10 + i, 2])
      }
    },
    run: async (port) => {
      const client = await AttackClient.connect(port)
      assert(process.getuid?.() === 0, 'it needs root for the port of a name server')
      // Until each name has failed once, after 10 s, they take both of Node's places for lookups.
      await sleep(25_000)
      return soon('produced', () => untilBegun(client, 1))
    },
  },
]
