import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { createSecureContext } from 'node:tls'
import { expect, it } from 'vitest'
import { withServerProperties } from '../../../src/server/config/settings-file.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { makeCertificate } from '../../support/server/certificate.ts'
import { needLinux } from '../../support/linux.ts'

it.each([' \\\n', '\\\r\n    ', '\\n\\\n', ' '])('takes PEM whose lines end with %j', (end) => {
  needLinux()
  const dir = temporaryDir()
  const { cert, key } = makeCertificate(dir)
  const inline = (pem: Buffer): string => String(pem).trim().replaceAll('\n', end)
  const lines = [
    ...['process.roles=broker', 'node.id=1', 'controller.quorum.bootstrap.servers=a:1'],
    ...['controller.listener.names=SSL2', 'listener.security.protocol.map=SSL:SSL,SSL2:SSL'],
    ...['listeners=SSL://127.0.0.1:0', 'inter.broker.listener.name=SSL'],
    ...['ssl.keystore.type=PEM', 'ssl.truststore.type=PEM'],
    `ssl.keystore.key=${inline(key)}`,
    `ssl.keystore.certificate.chain=${inline(cert)}`,
    `ssl.truststore.certificates=${inline(cert)}`,
  ]
  const file = join(dir, 'server.properties')
  writeFileSync(file, lines.join('\n'))
  const { tls, credentials } = withServerProperties(
    { brokerConfig: {}, allowAnonymous: false },
    file,
  )
  expect([tls?.cert, tls?.key, credentials?.tlsCa].map(String)).toEqual(
    [cert, key, cert].map(String),
  )
  expect(() => createSecureContext({ cert: tls?.cert, key: tls?.key })).not.toThrow()
})
