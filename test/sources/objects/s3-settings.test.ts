import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterEach, expect, it, vi } from 'vitest'
import Append from '../../../src/commands/append.ts'
import Read from '../../../src/commands/read.ts'
import { readRecords } from '../../../src/operations/index.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { startS3Server } from '../../support/remote/s3-server.ts'
import { runBin } from '../../support/run-bin.ts'
import { runCommand } from '../../support/run-command.ts'
import { makeCertificate } from '../../support/server/certificate.ts'

const top = temporaryDir()
const certificate = makeCertificate(top)
const [s3, other, secure] = [
  await startS3Server(top),
  await startS3Server(top),
  await startS3Server(top, certificate),
]
await runCommand(Append, [join(top, 'data/t-0')], { stdin: 'a\nb\n' })

afterEach(async () => {
  vi.unstubAllEnvs()
  await s3.reset()
})

async function count({ endpoint } = s3, ...flags: string[]): Promise<string> {
  return (await runCommand(Read, ['s3://data/t-0', '--count', '--s3-endpoint', endpoint, ...flags]))
    .output
}

function useProfile(line: string): void {
  writeFileSync(join(top, 'config'), `[default]\n${line}\n`)
  vi.stubEnv('AWS_CONFIG_FILE', join(top, 'config'))
}

it('takes the region from AWS_REGION, then AWS_DEFAULT_REGION, then the profile', async () => {
  await s3.reset([
    { match: '', unlessLogin: '/eu-west-1/', error: [400, 'AuthorizationHeaderMalformed'] },
  ])
  useProfile('region = us-west-2')
  vi.stubEnv('AWS_DEFAULT_REGION', 'eu-west-1')
  expect(await count()).toBe('2\n')
  vi.stubEnv('AWS_REGION', 'us-west-2')
  expect(await count()).toContain('AWS_REGION')
})

it.each(['AWS_CA_BUNDLE', 'ca_bundle'])('trusts the authority in %s', async (name) => {
  if (name === 'ca_bundle') useProfile(`${name} = ${certificate.certFile}`)
  else vi.stubEnv(name, certificate.certFile)
  expect(await count(secure)).toBe('2\n')
})

// Node reads this variable only once in a process.
it('trusts the authority in SSL_CERT_FILE', async () => {
  const argv = ['read', 's3://data/t-0', '--count', '--s3-endpoint', secure.endpoint]
  const run = await runBin(argv, { env: { SSL_CERT_FILE: certificate.certFile } })
  expect(run.stdout).toBe('2\n')
})

it('names a bundle that is missing, and a certificate that is not trusted', async () => {
  vi.stubEnv('AWS_CA_BUNDLE', 'absent.pem')
  expect(await count(secure)).toMatch(/absent.pem is ignored.*not trusted.*AWS_CA_BUNDLE/s)
})

it('reads a public bucket, in the library too', async () => {
  await s3.reset([{ match: '', unlessLogin: '^$', error: [403, 'InvalidAccessKeyId'] }])
  expect(await count()).toContain('--no-sign-request')
  expect(await count(s3, '--no-sign-request')).toBe('2\n')
  vi.stubEnv('AWS_ACCESS_KEY_ID', '')
  const options = { s3Endpoint: s3.endpoint, noSignRequest: true }
  const offsets: bigint[] = []
  for await (const { offset } of readRecords('s3://data', options)) offsets.push(offset)
  expect(offsets).toEqual([0n, 1n])
})

it('goes through a proxy, but not to loopback', async () => {
  vi.stubEnv('HTTP_PROXY', other.endpoint)
  vi.stubEnv('no_proxy', 'other.test')
  expect(await count({ ...s3, endpoint: 'http://s3.invalid' })).toBe('2\n')
  await other.reset([{ match: '', error: [502, 'BadGateway'] }])
  expect(await count()).toBe('2\n')
  vi.stubEnv('HTTP_PROXY', 'socks5://127.0.0.1:1')
  expect(await count({ ...s3, endpoint: 'http://s3.invalid' })).toMatch(
    /the proxy socks5:.*no_proxy/,
  )
})

it('lists all of a server without tokens, and fails if the rest never comes', async () => {
  mkdirSync(join(top, 'long'))
  for (const name of ['a-0', 'z-0'])
    await runCommand(Append, [join(top, 'long', name)], { stdin: 'a\n' })
  for (let i = 100; i < 350; i++) writeFileSync(join(top, `long/note${i}`), '')
  const argv = ['s3://long', '--count', '--s3-endpoint', s3.endpoint]
  await s3.reset([{ match: '', action: 'version-1' }])
  expect(await runCommand(Read, argv)).toMatchObject({ exitStatus: 0, stdout: '2\n' })
  await s3.reset([{ match: '', action: 'first-page' }])
  const { exitStatus, stderr } = await runCommand(Read, argv)
  expect([exitStatus, stderr]).toEqual([1, expect.stringContaining('listing is truncated')])
})
