import { describe, expect, it } from 'vitest'
import { startBroker, startCluster } from '../../../src/server/index.ts'
import { processWarnings } from '../../support/process-warnings.ts'

describe.each([
  ['a broker', startBroker],
  ['a cluster', startCluster],
])('%s', (_, start) => {
  it("takes Kafka's configs, and names those without an effect once", async () => {
    const warnings = processWarnings()
    const unused = {
      'replica.fetch.max.bytes': '10485760',
      'share.coordinator.state.topic.replication.factor': '1',
      'process.roles': 'broker,controller',
      'listener.security.protocol.map': 'HOST:PLAINTEXT',
      'remote.log.storage.system.enable': 'false',
    }
    await (await start({ brokerConfig: { ...unused, 'num.partitions': '2' } })).close()
    expect(warnings).toEqual([
      `these configs have no effect in kafkats: ${Object.keys(unused).join(', ')}`,
    ])
  })

  it.each([
    ['num.partitons', '3', 'did you mean num.partitions?'],
    ['num.io.thread', '3', 'did you mean num.io.threads?'],
    ['config.providers', 'file', 'remove the config'],
    ['remote.log.storage.system.enable', 'true', 'remove the config'],
    ['create.topic.policy.class.name', 'a.Policy', 'remove the config'],
    ['listeners', 'SASL_SSL://127.0.0.1:0', '--listen'],
    ['log.dirs', 'data', 'the option dir'],
    ['listener.name.host.ssl.client.auth', 'required', '--sasl-users'],
    ['ssl.keystore.location', 'key.pem', '--tls-cert'],
    ['listener.name.host.plain.sasl.jaas.config', 'module required;', '--sasl-users'],
    ['listener.security.protocol.map', 'PLAINTEXT:SSL', '--tls-cert'],
  ])('refuses %s=%s', async (name, value, hint) => {
    await expect(start({ brokerConfig: { [name]: value } })).rejects.toMatchObject({
      message: expect.stringContaining(name) as string,
      hint: expect.stringContaining(hint) as string,
    })
  })
})
