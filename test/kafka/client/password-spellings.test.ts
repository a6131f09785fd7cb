import { execFileSync } from 'node:child_process'
import { createPrivateKey } from 'node:crypto'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, test } from 'vitest'
import { readClientProperties } from '../../../src/kafka/client/client-properties.ts'
import { FIXTURES } from '../../support/fixtures.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { partOfRow } from '../../support/part.ts'
import { makeCertificate } from '../../support/server/certificate.ts'

function saved(content: string | Buffer): string {
  const file = join(temporaryDir(), 'file')
  writeFileSync(file, content)
  return file.replaceAll('\\', '/')
}

const escaped = (text: string): string =>
  text.replace(/[^\n -~]/g, (it) => `\\u${it.charCodeAt(0).toString(16).padStart(4, '0')}`)

const SPELLINGS: readonly (readonly [string, (text: string) => string])[] = [
  ['UTF-8', (text) => text],
  ['UTF-8 with a mark', (text) => `\ufeff${text}`],
  ['escapes', escaped],
]
const KEYTOOL_STORES = [
  ['umlaut.jks', 'umlaut.jks'],
  ['umlaut.p12', 'umlaut-trust.p12'],
]
const OPENSSL_STORES = [
  ['pässwort', ''],
  ['voilà', '-certpbe PBE-SHA1-3DES'],
  ['密码🔑', '-certpbe PBE-SHA1-3DES -keypbe PBE-SHA1-3DES -macalg sha1'],
] as const

describe.each(SPELLINGS)('a password in %s', (spelling, encode) => {
  const row = SPELLINGS.findIndex(([name]) => name === spelling)
  const read = (...lines: string[]): ReturnType<typeof readClientProperties> =>
    readClientProperties(saved(encode(['security.protocol=SSL', ...lines].join('\n'))), {})
  const store = (kind: string, path: string, password: string): string[] => [
    `ssl.${kind}store.location=${path.replaceAll('\\', '/')}`,
    `ssl.${kind}store.password=${password}`,
  ]

  test.each(partOfRow(row, KEYTOOL_STORES, 3))('opens %s and %s of keytool', async (...names) => {
    const [keys = '', trusted = ''] = names.map((name) => join(FIXTURES, 'logins', name))
    const lines = [...store('key', keys, 'pässwört€'), ...store('trust', trusted, 'pässwört€')]
    expect((await read(...lines)).certificate).toBeDefined()
    await expect(read(...store('trust', trusted, 'pásswört€'))).rejects.toThrow('is wrong')
  })

  test.each(partOfRow(row, OPENSSL_STORES, 3))(
    'opens a store of openssl with %s %s',
    async (password, flags) => {
      const { certFile, keyFile, cert } = makeCertificate(temporaryDir())
      const command = `pkcs12 -export ${flags}`.trim().split(' ')
      const parts = ['-in', certFile, '-inkey', keyFile, '-passout', `file:${saved(password)}`]
      const path = saved(execFileSync('openssl', [...command, ...parts]))
      const found = await read(...store('key', path, password), ...store('trust', path, password))
      expect([String(found.tlsCa), found.certificate?.cert]).toEqual([String(cert), String(cert)])
    },
  )

  test('opens a key in PEM', async () => {
    const { key, cert } = makeCertificate(temporaryDir())
    const format = { type: 'pkcs8', format: 'pem', cipher: 'aes-128-cbc' } as const
    const pem = createPrivateKey(key).export({ ...format, passphrase: 'pässwort' })
    const lines = [`ssl.keystore.location=${saved(`${String(pem)}${String(cert)}`)}`]
    const found = await read(...lines, 'ssl.keystore.type=PEM', 'ssl.key.password=pässwort')
    expect(found.certificate?.cert).toBe(String(cert))
  })
})
