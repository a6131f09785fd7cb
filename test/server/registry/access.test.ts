import { once } from 'node:events'
import http from 'node:http'
import https from 'node:https'
import {
  AclOperationTypes,
  AclPermissionTypes,
  AclResourceTypes,
  Kafka,
  ResourcePatternTypes,
} from 'kafkajs'
import { expect, it } from 'vitest'
import { scramVerifier } from '../../../src/server/security/scram.ts'
import { Users } from '../../../src/server/security/users.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { makeCertificate } from '../../support/server/certificate.ts'
import { served } from '../../support/server/served.ts'

async function statusOf(url: string, options: https.RequestOptions, body?: string) {
  const request = (url.startsWith('https') ? https : http).request(url, options)
  // A body that is written before the end is sent in chunks.
  if (body) request.write(body)
  const [response] = (await once(request.end(), 'response')) as [http.IncomingMessage]
  await once(response.resume(), 'end')
  return response.statusCode
}

it('without users it refuses web pages, and bodies that a form can send', async () => {
  const broker = await served({ schemaRegistry: true })
  const url = `${broker.schemaRegistryUrl}/config`
  for (const headers of [
    { origin: 'null' },
    { 'sec-fetch-site': 'cross-site' },
    { host: 'page.example' },
  ])
    expect(await statusOf(url, { headers })).toBe(403)
  expect(await statusOf(url, { headers: { 'sec-fetch-site': 'none' } })).toBe(200)
  expect(
    await statusOf(url, { method: 'PUT', headers: { 'content-type': 'text/plain' } }, '{}'),
  ).toBe(415)
  expect(await statusOf(url, { method: 'PUT' }, '{}'.padEnd(1024 * 1024 + 1))).toBe(422)
  expect(await statusOf(url, { method: 'PUT' }, '{}'.padEnd(1024 * 1024))).toBe(200)
})

it("it has the broker's TLS, users and ACLs", async () => {
  const { cert, key } = makeCertificate(temporaryDir())
  const broker = await served({
    schemaRegistry: true,
    tls: { cert, key },
    sasl: { users: ['admin', 'reader'].map((name) => ({ name, password: `${name}:ü` })) },
    brokerConfig: {
      'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
      'super.users': 'User:admin',
    },
  })
  const status = (auth: string | undefined, method = 'GET') =>
    statusOf(`${broker.schemaRegistryUrl}/config`, { ca: cert, auth, method })
  expect(await status('admin:admin:ü', 'DELETE')).toBe(200)
  for (const wrong of [undefined, 'admin:', 'admin:reader:ü', 'nobody:x'])
    expect(await status(wrong)).toBe(401)
  expect(await status('reader:reader:ü')).toBe(403)

  const sasl = { mechanism: 'plain', username: 'admin', password: 'admin:ü' }
  const admin = new Kafka({
    brokers: broker.bootstrapServers,
    ssl: { ca: cert },
    sasl,
    logLevel: 0,
  }).admin()
  const acl = {
    ...{
      resourceType: AclResourceTypes.TOPIC,
      resourceName: '_schemas',
      principal: 'User:reader',
      host: '*',
    },
    resourcePatternType: ResourcePatternTypes.LITERAL,
    operation: AclOperationTypes.READ,
    permissionType: AclPermissionTypes.ALLOW,
  }
  await admin.connect()
  await admin.createAcls({ acl: [acl] }).finally(() => admin.disconnect())
  expect([await status('reader:reader:ü'), await status('reader:reader:ü', 'DELETE')]).toEqual([
    200, 403,
  ])
})

it('a SCRAM user of the metadata logs in by Basic, and still not by PLAIN', async () => {
  const verifier = await scramVerifier('SCRAM-SHA-512', 'secret')
  const stored = {
    of: (name, mechanism) =>
      `${name} ${mechanism}` === 'app SCRAM-SHA-512' ? verifier : undefined,
    samples: () => [],
  }
  const users = new Users([], { saltSecret: Buffer.alloc(32), stored })
  const outcome = async (exchange: ReturnType<Users['exchange']>, password: string) =>
    (await exchange.step(Buffer.from(`\0app\0${password}`))).kind
  expect(await outcome(users.basicExchange(), 'secret')).toBe('done')
  expect(await outcome(users.basicExchange(), 'wrong')).toBe('failed')
  expect(await outcome(users.exchange('PLAIN'), 'secret')).toBe('failed')
})
