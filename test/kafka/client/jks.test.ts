import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it } from 'vitest'
import { trustOptions } from '../../../src/base/platform/trust.ts'
import { pemBlocks } from '../../../src/base/text/pem.ts'
import type { SettingGetter } from '../../../src/kafka/client/config-values.ts'
import { readJks } from '../../../src/kafka/client/jks.ts'
import { authoritiesOf, certificatesOf } from '../../../src/kafka/client/key-stores.ts'
import Topics from '../../../src/commands/topics.ts'
import { FIXTURES } from '../../support/fixtures.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { part } from '../../support/part.ts'
import { runCommand } from '../../support/run-command.ts'

const pathOf = (name: string): string => join(FIXTURES, 'logins', name)
const OF_PKCS12 = await certificatesOf(store('same-keys.p12', 'changeit'))

/** The same settings for a store of any kind. */
function store(name: string, password?: string, keyPassword?: string): SettingGetter {
  return (setting) => {
    if (setting.endsWith('store.location')) return pathOf(name)
    if (setting.endsWith('store.password')) return password
    return setting === 'ssl.key.password' ? keyPassword : undefined
  }
}

it.each([
  ['rsa.jks', 1, 'changeit', undefined],
  ['ec.jks', 1, 'changeit', undefined],
  ['two.jks', 2, 'changeit', undefined],
  ['umlaut.jks', 1, 'pässwört€', undefined],
  ['keypass.jks', 1, 'changeit', 'other-password'],
])('%s has %i of the keys and chains of the PKCS#12 file', async (name, count, ...passwords) => {
  const found = await certificatesOf(store(name, ...passwords))
  expect(found).toHaveLength(count)
  expect(OF_PKCS12).toEqual(expect.arrayContaining(found))
})

it.each([
  ['trust.jks', 'changeit', 1],
  ['trust.jks', undefined, 1],
  ['keypass.jks', undefined, 0],
])(
  '%s with the password %s trusts only certificate %i of the chain',
  async (name, password, at) => {
    const [key] = await certificatesOf(store('keypass.jks', 'changeit', 'other-password'))
    expect(String(await authoritiesOf(store(name, password)))).toBe(
      pemBlocks(key?.cert ?? '')[at]?.text,
    )
  },
)

it.each([
  ['rsa.jks', /ssl.keystore.password is wrong/, 's3cret', ''],
  ['rsa.jks', /ssl.keystore.password is missing/, '', ''],
  ['keypass.jks', /ssl.key.password is missing/, 'changeit', ''],
  ['keypass.jks', /ssl.key.password is wrong/, 'changeit', 's3cret'],
  ['trust.jks', /holds no private key/, 'changeit', ''],
  ['dsa.jks', /only RSA and EC keys/, 'changeit', ''],
  ['ed.jks', /only RSA and EC keys.*keytool -importkeystore/s, 'changeit', ''],
  ['rsa.jceks', /is a JCEKS store.*keytool -importkeystore/s, 'changeit', ''],
])('%s is refused with %s', async (name, message, password, keyPassword) => {
  const file = join(temporaryDir(), 'client.properties')
  const lines = [
    'security.protocol=SSL',
    `ssl.keystore.location=${pathOf(name).replaceAll('\\', '/')}`,
    `ssl.keystore.password=${password}`,
    `ssl.key.password=${keyPassword}`,
  ]
  writeFileSync(file, `\ufeff${lines.join(' \r\n')}`)
  const run = await runCommand(Topics, ['-b', '127.0.0.1:1', '--command-config', file])
  expect([run.exitStatus, run.stderr]).toEqual([2, expect.stringMatching(message)])
  expect(run.output).not.toMatch(/s3cret|changeit/)
})

it.each(['changeit', undefined])('finds every truncation with the password %s', (password) => {
  const bytes = readFileSync(pathOf('trust.jks'))
  for (let length = 4; length < bytes.length; length++) {
    expect(readJks(bytes.subarray(0, length), () => password, 'ssl.truststore')).toEqual({
      problem: 'it is a JKS store that is truncated or damaged',
    })
  }
})

it('finds every changed byte with the password', () => {
  const bytes = readFileSync(pathOf('ec.jks'))
  for (const [at, byte] of part([...bytes.entries()], 7)) {
    const changed = Buffer.from(bytes).fill(byte ^ 0xff, at, at + 1)
    expect(readJks(changed, () => 'changeit', 'ssl.keystore')).toHaveProperty(
      'problem',
      expect.stringContaining('damaged'),
    )
  }
})

it('a chain may end at an intermediate that keytool has imported into PKCS#12', async () => {
  const ca = await authoritiesOf(store('intermediate.p12', 'changeit'))
  expect(ca && trustOptions(ca).allowPartialTrustChain).toBe(true)
})
