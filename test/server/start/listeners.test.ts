import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it } from 'vitest'
import { Broker, type SaslOptions } from '../../../src/server/index.ts'
import {
  type BrokerSettings,
  withServerProperties,
} from '../../../src/server/config/settings-file.ts'
import { startSingleNode } from '../../../src/server/start/single-node.ts'
import { atEndOfTest } from '../../support/cleanup.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { connectedTo, kafkaOf } from '../../support/kafka/test-cluster.ts'

function settingsOf([first, second]: readonly string[], sasl?: SaslOptions): BrokerSettings {
  const file = join(temporaryDir(), 'server.properties')
  const lines = [
    ...['process.roles=broker,controller', 'node.id=1', 'controller.listener.names=CONTROLLER'],
    'listeners=A://127.0.0.1:0,CONTROLLER://127.0.0.1:0,B://127.0.0.1:0',
    `listener.security.protocol.map=A:${first},B:${second},CONTROLLER:PLAINTEXT`,
    'sasl.enabled.mechanisms=PLAIN',
    ...['a', 'b'].map(
      (name) =>
        `listener.name.${name}.plain.sasl.jaas.config=PlainLoginModule required user_${name}="secret";`,
    ),
  ]
  writeFileSync(file, lines.join('\n'))
  return withServerProperties({ brokerConfig: {}, allowAnonymous: false, sasl }, file)
}

/** The port that the broker advertises to a client of `port`. */
async function advertisedAt(port: number, username?: string): Promise<number | undefined> {
  const kafka = kafkaOf(
    { bootstrapServers: [`127.0.0.1:${port}`] },
    {
      ...{ retry: { retries: 0 }, connectionTimeout: 20_000 },
      ...(username !== undefined && { sasl: { mechanism: 'plain', username, password: 'secret' } }),
    },
  )
  return (await (await connectedTo(kafka.admin())).describeCluster()).brokers[0]?.port
}

it.each([
  [undefined, 'b'],
  ['a', undefined],
  ['a', 'b'],
])('listeners with the users %s and %s have their own address and security', async (...users) => {
  const { sasl, clientListeners } = settingsOf(
    users.map((user) => (user ? 'SASL_PLAINTEXT' : 'PLAINTEXT')),
  )
  const parts = await startSingleNode({
    dir: temporaryDir(),
    port: 0,
    sasl,
    moreListeners: clientListeners,
  })
  atEndOfTest(() => Broker.of(parts).close())
  const ports = [parts, ...(parts.otherListeners ?? [])].map(
    ({ listener }) => listener.address.port,
  )
  expect(ports).toHaveLength(2)
  for (const [i, port] of ports.entries()) {
    expect(await advertisedAt(port, users[i])).toBe(port)
    if (users[i] !== undefined) await expect(advertisedAt(port, users[1 - i])).rejects.toThrow()
  }
})

it.each([
  [
    ['PLAINTEXT', 'SASL_PLAINTEXT'],
    [false, true],
  ],
  [
    ['SASL_PLAINTEXT', 'PLAINTEXT'],
    [true, false],
  ],
  [
    ['PLAINTEXT', 'PLAINTEXT'],
    [true, true],
  ],
])('the users of a flag apply to %j: %j', (protocols, expected) => {
  const given = { users: [{ name: 'alice', password: 'secret' }] }
  const { sasl, clientListeners = [] } = settingsOf(protocols, given)
  expect([sasl, clientListeners[0]?.sasl].map((each) => each === given)).toEqual(expected)
})
