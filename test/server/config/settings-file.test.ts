import { writeFileSync } from 'node:fs'
import { hostname } from 'node:os'
import { join } from 'node:path'
import { createSecureContext } from 'node:tls'
import { expect, it } from 'vitest'
import {
  type BrokerSettings,
  withServerProperties,
} from '../../../src/server/config/settings-file.ts'
import { authenticationOf } from '../../../src/server/security/authentication.ts'
import { makeCertificate } from '../../support/server/certificate.ts'
import { temporaryFolder } from '../../support/folders/temporary.ts'

/** Of a node of its own. */
function settings(lines: readonly string[], given: Partial<BrokerSettings> = {}): BrokerSettings {
  const file = join(temporaryFolder(), 'server.properties')
  const node = ['process.roles=broker,controller', 'node.id=1', 'log.dirs=/data']
  writeFileSync(file, [...node, ...lines].join('\n'))
  const own = { brokerConfig: {}, allowAnonymous: false, ...given }
  return withServerProperties(own, file)
}

it('is known by the name of the machine if it listens on every address', () => {
  const named = { dir: '/data', listen: { host: '', port: 9092 }, allowAnonymous: true }
  const { advertise, ...others } = settings(['listeners=PLAINTEXT://:9092'])
  expect(others).toMatchObject(named)
  expect(advertise).toEqual({ host: hostname(), port: 9092 })
})

it('needs an address to which clients can connect', () => {
  const every = 'listeners=PLAINTEXT://0.0.0.0:9092'
  const fault = { message: 'clients cannot connect to 0.0.0.0' }
  expect(() => settings([every])).toThrow(expect.objectContaining(fault) as Error)
  const advertised = 'advertised.listeners=PLAINTEXT://'
  expect(() => settings([every, `${advertised}0.0.0.0:9092`])).toThrow(fault.message)
  const advertise = { host: 'a', port: 1 }
  expect(settings([every, `${advertised}a:1`])).toMatchObject({ advertise })
  expect(settings([every], { advertise })).toMatchObject({ advertise })
})

it('lets nobody in without authentication whom neither flags nor file let in', () => {
  expect(settings([])).toMatchObject({ allowAnonymous: false })
  const listen = { host: '0.0.0.0', port: 1 }
  const { allowAnonymous, ...others } = settings(['listeners=PLAINTEXT://a:9092'], { listen })
  expect(allowAnonymous).toBe(false)
  expect(others).toMatchObject({ listen, advertise: undefined })
})

it('opens what the file names to everybody, whatever the command line says of another listener', () => {
  const { allowAnonymous, clientListeners } = settings(
    [
      ...['process.roles=broker', 'controller.listener.names=CONTROLLER'],
      ...['controller.quorum.bootstrap.servers=a:1', 'inter.broker.listener.name=INSIDE'],
      'listener.security.protocol.map=INSIDE:PLAINTEXT,OUTSIDE:PLAINTEXT,CONTROLLER:PLAINTEXT',
      'listeners=INSIDE://:9092,OUTSIDE://:9093',
    ],
    { listen: { host: '127.0.0.1', port: 1 } },
  )
  expect(allowAnonymous).toBe(false)
  expect(clientListeners).toMatchObject([{ name: 'OUTSIDE', host: '', allowAnonymous: true }])
})

it('reads certificate and key from one file', () => {
  const folder = temporaryFolder()
  const { key, cert } = makeCertificate(folder)
  const location = join(folder, 'both.pem')
  writeFileSync(location, Buffer.concat([key, cert]))
  const { tls } = settings([
    ...['listeners=SSL://:9092', 'ssl.keystore.type=PEM', `ssl.keystore.location=${location}`],
  ])
  expect(() => createSecureContext(tls)).not.toThrow()
  expect(String(tls?.cert)).toContain(String(cert))
})

it('does not choose among several directories, but the command line can', () => {
  expect(() => settings(['log.dirs=/a,/b'])).toThrow('log.dirs has 2 directories')
  expect(settings(['log.dirs=/a,/b'], { dir: '/a' })).toMatchObject({ dir: '/a', moreDirs: [] })
  const member = ['process.roles=broker', 'controller.listener.names=CONTROLLER', 'log.dirs=/a, /b']
  const found = settings([...member, 'controller.quorum.bootstrap.servers=a:1'])
  expect(found).toMatchObject({ dir: '/a', moreDirs: ['/b'] })
})

it('offers only the mechanisms that the file enables', () => {
  const { sasl, tls } = settings([
    ...['listeners=SASL_PLAINTEXT://a:9092', 'sasl.enabled.mechanisms=SCRAM-SHA-512'],
  ])
  const users = { saltSecret: Buffer.alloc(32), stored: { of: () => undefined, samples: () => [] } }
  const gate = authenticationOf({ sasl, tls }, 1, () => users)
  expect(gate?.mechanisms).toEqual(['SCRAM-SHA-512'])
})
