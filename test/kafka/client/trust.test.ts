import { execFileSync } from 'node:child_process'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it } from 'vitest'
import Topics from '../../../src/commands/topics.ts'
import { startBroker } from '../../../src/server/index.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { runBin } from '../../support/run-bin.ts'
import { runCommand } from '../../support/run-command.ts'
import { trustOnSystem } from '../../support/system-authority.ts'

const cwd = temporaryDir()
const at = (name: string) => join(cwd, name)
const openssl = (line: string) => execFileSync('openssl', line.split(' '), { cwd, stdio: 'pipe' })
const pemOf = (names: string) =>
  names
    .split(' ')
    .map((name) => readFileSync(at(`${name}.pem`)))
    .join('')

const [CA, LOCAL] = ['basicConstraints=CA:TRUE', 'subjectAltName=IP:127.0.0.1']
for (const [name, issuer, extension, subject = name] of [
  ['root', '', CA],
  ['other', '', CA],
  ['mid', 'root', CA],
  ['namesake', 'root', CA, 'mid'],
  ['broker', 'mid', LOCAL],
  ['sibling', 'mid', LOCAL, 'broker'],
  ['elsewhere', 'mid', 'subjectAltName=DNS:elsewhere.example'],
  ['cousin', 'namesake', LOCAL],
  ['child', 'broker', LOCAL],
  ['signer', 'mid', 'keyUsage=digitalSignature,keyCertSign'],
  ['signed', 'signer', LOCAL],
]) {
  const key = `-newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout ${name}.key`
  const by = issuer && ` -CA ${issuer}.pem -CAkey ${issuer}.key`
  openssl(
    `req -x509 -config /dev/null ${key} -subj /CN=${subject} -addext ${extension} -out ${name}.pem${by}`,
  )
}

/** Connects to a broker that sends this chain. */
async function outcome(chain: string, ...argv: string[]) {
  const key = readFileSync(at(`${chain.split(' ')[0]}.key`))
  await using broker = await startBroker({ tls: { cert: pemOf(chain), key } })
  const run = await runCommand(Topics, ['-b', `127.0.0.1:${broker.address.port}`, ...argv])
  return run.exitStatus === 0 ? 'connected' : run.stderr
}

it.each([
  ['PEM', 'mid', 'broker mid', 'connected'],
  ['PEM', 'mid', 'broker', 'connected'],
  ['PEM', 'broker', 'broker', 'connected'],
  ['PEM', 'broker', 'broker mid root', 'connected'],
  ['PEM', 'mid', 'cousin namesake root', 'not trusted'],
  ['PEM', 'broker', 'sibling mid', 'not trusted'],
  ['PEM', 'broker', 'child broker', 'not trusted'],
  ['PEM', 'signer', 'signed signer', 'not trusted'],
  ['PEM', 'mid', 'elsewhere mid', 'for another name'],
  ['PEM', 'elsewhere', 'elsewhere', 'for another name'],
  ['-inkey broker.key', 'broker mid', 'broker mid', 'connected'],
  ['-inkey broker.key', 'broker mid', 'sibling mid', 'not trusted'],
  ['-nokeys', 'mid', 'broker mid', 'not trusted'],
  ['-nokeys', 'mid other', 'broker mid', 'not trusted'],
  ['-nokeys', 'mid root', 'broker', 'connected'],
])('a store (%s) of "%s" and the chain "%s": %s', async (kind, trusted, chain, expected) => {
  writeFileSync(at('store.pem'), pemOf(trusted))
  if (kind !== 'PEM')
    openssl(`pkcs12 -export ${kind} -in store.pem -out store.p12 -passout pass:pw`)
  const store = at(kind === 'PEM' ? 'store.pem' : 'store.p12')
  writeFileSync(
    at('file'),
    `security.protocol=SSL\nssl.truststore.location=${store}\nssl.truststore.password=pw`,
  )
  expect(await outcome(chain, '--command-config', at('file'))).toContain(expected)
})

it("an intermediate is trusted with --tls-ca, but not among the system's certificates", async () => {
  expect(await outcome('broker mid', '--tls-ca', at('mid.pem'))).toBe('connected')
  trustOnSystem(at('mid.pem'))
  expect(await outcome('broker mid', '--tls')).toContain('not trusted')
})

it('the authority in SSL_CERT_FILE or NODE_EXTRA_CA_CERTS is trusted', async () => {
  const tls = { cert: pemOf('broker mid'), key: readFileSync(at('broker.key')) }
  await using broker = await startBroker({ tls })
  const argv = ['topics', '-b', `127.0.0.1:${broker.address.port}`, '--tls']
  expect((await runBin(argv)).stderr).toContain('not trusted')
  for (const name of ['SSL_CERT_FILE', 'NODE_EXTRA_CA_CERTS']) {
    const run = await runBin(argv, { env: { [name]: at('root.pem') } })
    expect(run, name).toMatchObject({ exitStatus: 0 })
  }
})
