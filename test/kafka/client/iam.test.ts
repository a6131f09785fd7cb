import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { beforeAll, beforeEach, describe, expect, it, onTestFinished, vi } from 'vitest'
import type { IamLogin } from '../../../src/kafka/client/credentials.ts'
import { resolveSettings } from '../../../src/kafka/client/resolve-settings.ts'
import Append from '../../../src/commands/append.ts'
import Copy from '../../../src/commands/copy.ts'
import Export from '../../../src/commands/export.ts'
import Groups from '../../../src/commands/groups.ts'
import Import from '../../../src/commands/import.ts'
import Metadata from '../../../src/commands/metadata.ts'
import Mirror from '../../../src/commands/mirror.ts'
import Offsets from '../../../src/commands/offsets.ts'
import Read from '../../../src/commands/read.ts'
import Restore from '../../../src/commands/restore.ts'
import Topics from '../../../src/commands/topics.ts'
import { mirror } from '../../../src/mirror/mirror.ts'
import { useFakeTimers } from '../../support/fake-timers.ts'
import { FIXTURES } from '../../support/fixtures.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { produce } from '../../support/mirrored.ts'
import { isTaken, partOfRow } from '../../support/part.ts'
import { useDummyAws } from '../../support/remote/dummy-aws.ts'
import { type MockMsk, mockMsk } from '../../support/remote/mock-msk.ts'
import { type MockSts, mockSts, SECRET_KEY, SESSION_TOKEN } from '../../support/remote/mock-sts.ts'
import { type CommandRun, runCommand } from '../../support/run-command.ts'
import { type Certificate, makeCertificate } from '../../support/server/certificate.ts'
import { trustOnSystem } from '../../support/system-authority.ts'

type Mechanism = IamLogin['mechanism']

const MECHANISMS = ['AWS_MSK_IAM', 'OAUTHBEARER'] as const
const MANUAL = readFileSync(join(FIXTURES, '../docs/connecting.md'), 'utf8')
const ARN = 'arn:aws:iam::1:role/reader'
const ROLE = `awsRoleArn="${ARN}"`
const VALUES = ['--template', '%s\\n']
const OFFSETS = ['--template', '%o\\n']
const keysOf = (profile: string, key: string): string =>
  `[${profile}]\naws_access_key_id=${key}\naws_secret_access_key=${SECRET_KEY}\n`
const PROFILES = `${keysOf('work', 'WORK')}region=eu-north-1
[assuming]
role_arn=${ARN}
source_profile=work
[empty]
region=eu-north-1
[process]
credential_process=exit 1 s3cret
[mfa]
role_arn=${ARN}
source_profile=process
mfa_serial=device
[behind-mfa]
role_arn=${ARN}
source_profile=mfa
${keysOf('sourceless', 'OWN')}role_arn=${ARN}
`
let certificate: Certificate
let sts: MockSts
let msk: MockMsk

function saved(content: string, name = 'file'): string {
  const file = join(temporaryDir(), name)
  writeFileSync(file, content)
  return file
}

function setEnv(values: NodeJS.ProcessEnv): void {
  for (const [name, value] of Object.entries(values)) {
    if (value === undefined) Reflect.deleteProperty(process.env, name)
    else process.env[name] = value
  }
}

function setClock(now: number): void {
  useFakeTimers({ toFake: ['Date'] })
  vi.setSystemTime(now)
  onTestFinished(() => void vi.useRealTimers())
}

beforeAll(() => void (certificate = makeCertificate(temporaryDir())))

beforeEach(async () => {
  const before = { ...process.env }
  onTestFinished(() => {
    for (const name of Object.keys({ ...process.env, ...before })) setEnv({ [name]: before[name] })
  })
  sts = await mockSts()
  msk = await mockMsk(certificate)
  useDummyAws(sts.url)
  setEnv({
    AWS_ACCESS_KEY_ID: 'ENV',
    AWS_SECRET_ACCESS_KEY: SECRET_KEY,
    AWS_REGION: 'eu-west-1',
    AWS_SHARED_CREDENTIALS_FILE: saved(PROFILES),
  })
  trustOnSystem(certificate.certFile)
})

/** The manual's file with options in its JAAS line, as an editor on Windows saves it. */
function fileOf(options = '', mechanism: Mechanism = 'AWS_MSK_IAM', ...lines: string[]): string {
  const [, documented = ''] =
    new RegExp(`properties\n([^\`]*mechanism=${mechanism}[^\`]*)`).exec(MANUAL) ?? []
  const text = documented.replace('required;', `required ${options};`) + lines.join('\n')
  return saved(`\ufeff${text.replaceAll('\n', ' \r\n')}`)
}

const flags = (file: string): string[] => ['-b', msk.address, '--command-config', file]
const topics = (file = fileOf(), ...argv: string[]): Promise<CommandRun> =>
  runCommand(Topics, [...flags(file), ...argv])
const loginOf = async (propertiesFile: string): Promise<IamLogin> =>
  (await resolveSettings({ propertiesFile })).sasl as IamLogin
const keysSeen = (): string[] => [...new Set(msk.logins.map(({ key }) => key))]
const container = (): NodeJS.ProcessEnv => ({
  AWS_CONTAINER_CREDENTIALS_FULL_URI: `${sts.url}/container`,
})
const webIdentity = (): NodeJS.ProcessEnv => ({
  AWS_ROLE_ARN: ARN,
  AWS_WEB_IDENTITY_TOKEN_FILE: saved('s3cret'),
})

interface Vector extends Record<'host' | 'configuredRegion' | 'signedAt' | 'url', string> {
  readonly accessKeyId: string
  readonly secretAccessKey: string
  readonly sessionToken?: string
  readonly payload: object
}
const { vectors } = JSON.parse(
  readFileSync(join(FIXTURES, 'logins/msk-iam-vectors.json'), 'utf8'),
) as { vectors: Vector[] }

it.each(vectors)("signs both logins as AWS's library does for $host", async (vector) => {
  const { host, payload, url } = vector
  setClock(Date.parse(vector.signedAt))
  setEnv({
    AWS_ACCESS_KEY_ID: vector.accessKeyId,
    AWS_SECRET_ACCESS_KEY: vector.secretAccessKey,
    AWS_SESSION_TOKEN: vector.sessionToken,
    AWS_REGION: host === 'localhost' ? vector.configuredRegion : 'sa-east-1',
  })
  const signed = async (mechanism: Mechanism): Promise<string> =>
    (await (await loginOf(fileOf('', mechanism))).sign(host)).text
  expect(JSON.parse(await signed('AWS_MSK_IAM'))).toEqual({ ...payload, 'user-agent': 'kafkats' })
  const token = await signed('OAUTHBEARER')
  const parts = (text: string): string[] => text.split(/[?&]/).sort()
  expect(token).toMatch(/^[\w-]+$/)
  expect(parts(String(Buffer.from(token, 'base64url')))).toEqual(
    parts(url.replace(/example$/, 'kafkats')),
  )
})

describe.each(MECHANISMS)('%s', (mechanism) => {
  const row = MECHANISMS.indexOf(mechanism)

  it.runIf(isTaken(row, 2))('works in every command that reaches a cluster', async () => {
    const cluster = flags(fileOf('', mechanism))
    const dir = temporaryDir()
    for (const [command, ...argv] of [
      [Append, '--topic', 't'],
      [Import, saved('{"value":"b"}\n', 'in.ndjson'), '--topic', 't'],
      [Mirror, dir, '--once', '--keep=0'],
      [Restore, dir, '--rename', 't=u', '--yes'],
      [Copy, join(dir, 't-0'), '--topic', 'u'],
      [Export, '--topic', 't', '--format', 'ndjson'],
      [Offsets, '--topic', 't'],
      [Topics],
      [Groups],
      [Metadata],
    ] as const) {
      const run = await runCommand(command, [...argv, ...cluster], { stdin: 'a\n' })
      expect(run.exitStatus, run.output).toBe(0)
    }
    const { output } = await runCommand(Read, [...cluster, '--topic', 'u', ...VALUES])
    expect(output).toBe('a\nb\na\nb\n')
  })

  it.each(partOfRow(row, ['mirror', 'read --follow'], 2))(
    '%s loses nothing while sessions and keys are renewed',
    async (name) => {
      const [propertiesFile, dir, stop] = [
        fileOf(ROLE, mechanism),
        temporaryDir(),
        new AbortController(),
      ]
      const argv = [...flags(propertiesFile), '--topic', 't']
      await runCommand(Append, argv, { stdin: '0\n' })
      msk.sessionMs = 1
      sts.lifetimeMs = 60_000
      // Records arrive only with renewals, so a reader that does not renew never ends.
      let batches = 0
      msk.reject = ({ renewals }) => {
        if (renewals > batches && batches++ < 8) produce(msk.broker, 't', 1)
        return undefined
      }
      const expected = Array.from({ length: 25 }, (_, i) => `${i}\n`).join('')
      if (name === 'mirror') {
        const running = mirror({ bootstrap: msk.address, propertiesFile }, dir, {
          keepMs: 0,
          signal: stop.signal,
        })
        const copied = async (): Promise<string> =>
          (await runCommand(Read, [join(dir, 't-0'), ...OFFSETS])).stdout
        onTestFinished(() => stop.abort())
        await expect.poll(copied, { timeout: 60_000, interval: 200 }).toBe(expected)
        stop.abort()
        await running
      } else {
        const run = await runCommand(Read, [...argv, '--follow', '-n', '25', ...OFFSETS])
        expect(run.output).toBe(expected)
      }
      expect(keysSeen().length).toBeGreaterThan(8)
    },
  )

  it('connects again after a rejected renewal, without repeating a request', async () => {
    msk.sessionMs = 1
    sts.lifetimeMs = 60_000
    msk.reject = ({ renewals }) => (renewals > 0 ? 'Cannot change principals' : undefined)
    const file = fileOf('awsProfileName="assuming"', mechanism, 'enable.idempotence=false')
    const argv = [...flags(file), '--topic', 't', '--retry-timeout', '0']
    expect((await runCommand(Append, argv, { stdin: 'a\nb\n' })).stderr).toBe('')
    expect((await runCommand(Read, [...argv, ...VALUES])).output).toBe('a\nb\n')
    expect(msk.logins.map(({ renewals }) => renewals)).toContain(1)
  })

  it.each([
    ['', []],
    ['', ['--json']],
    ['kafkats', []],
  ])('hides what a broker repeats, with DEBUG=%s and %j', async (DEBUG, argv) => {
    setEnv({ DEBUG, AWS_SESSION_TOKEN: SESSION_TOKEN })
    msk.reject = ({ message, signature }) =>
      `Bad ${message} ${signature.slice(0, 20)} ${encodeURIComponent(SESSION_TOKEN)}`
    const { output } = await topics(fileOf('', mechanism), ...argv)
    expect(output).toContain('rejected the login: Bad')
    expect(output).not.toMatch(/s3cret|Bearer \w/)
    expect(output).not.toContain(msk.logins[0]?.signature.slice(0, 12))
  })
})

describe('the identity', () => {
  it.each([
    ['awsDebugCreds=true awsMaxRetries="7"', 'ENV', ''],
    ['awsProfileName="work" awsAddDefaultProviders="false"', 'WORK', ''],
    ['awsProfileName=assuming', 'ROLE1', ''],
    [ROLE, 'ROLE1', ''],
    [`awsProfileName="work" ${ROLE}`, 'WORK', 'Note: kafkats ignores awsRoleArn'],
    ['awsRoleAccessKeyId="OWN"', 'ENV', 'Note: kafkats ignores awsRoleAccessKeyId'],
  ])('with %s is %s', async (options, key, note) => {
    const { stderr, exitStatus } = await topics(fileOf(options), '--json')
    expect([exitStatus, stderr.split(' in ')[0], keysSeen()]).toEqual([0, note, [key]])
  })

  it.each([
    ['WORK', () => ({ AWS_PROFILE: 'work' })],
    ['CONTAINER', container],
    ['ROLE1', webIdentity],
  ])('can be %s by the environment', async (key, env) => {
    setEnv({ AWS_ACCESS_KEY_ID: undefined, ...env() })
    expect([(await topics()).exitStatus, keysSeen()]).toEqual([0, [key]])
  })

  it.each([
    ['', { key: 'ENV', region: 'eu-west-1', RoleSessionName: 'aws-msk-iam-auth' }],
    [
      'awsRoleSessionName="me" awsRoleExternalId="42" awsStsRegion="us-west-2"',
      { region: 'us-west-2', RoleSessionName: 'me', ExternalId: '42' },
    ],
    ['awsRoleAccessKeyId="OWN" awsRoleSecretAccessKey="s3cret"', { key: 'OWN' }],
  ])('of a role is asked for once for all connections (%#)', async (options, request) => {
    const { sign } = await loginOf(fileOf(`${ROLE} ${options}`))
    await Promise.all([sign('a'), sign('b')])
    await sign('c')
    expect(sts.requests).toMatchObject([{ RoleArn: ARN, ...request }])
  })

  it.each([
    [
      'awsProfileName="missing"',
      undefined,
      'no credentials were found for the AWS profile missing',
    ],
    ['awsProfileName="empty"', undefined, 'the AWS profile empty'],
    ['awsProfileName="process"', undefined, 'its credential_process has failed'],
    ['awsProfileName="assuming"', undefined, 'is not authorized to perform: sts:AssumeRole'],
    ['awsProfileName="behind-mfa"', undefined, 'the profile mfa needs an MFA code'],
    ['awsProfileName="sourceless"', undefined, 'needs either source_profile or credential_source'],
    ['', 'missing', 'the AWS profile missing'],
    [ROLE, 'missing', 'the AWS profile missing'],
    [ROLE, undefined, 'cannot be assumed: AWS responded with status 403 (AccessDenied)'],
  ])('never falls back from %s with AWS_PROFILE %s', async (options, AWS_PROFILE, message) => {
    // Keys and a web identity go before the variable, but not before an option.
    const before = AWS_PROFILE === undefined ? webIdentity() : { AWS_ACCESS_KEY_ID: undefined }
    setEnv({ AWS_PROFILE, DEBUG: 'kafkats', ...container(), ...before })
    sts.isDenying = true
    const { exitStatus, output } = await topics(fileOf(options))
    expect([exitStatus, output, msk.logins]).toEqual([1, expect.stringContaining(message), []])
    expect(output).not.toContain('s3cret')
    expect(sts.requests.filter(({ Action }) => Action !== 'AssumeRole')).toEqual([])
  })

  it.each([
    [`role_arn=${ARN}\nsource_profile=gone`, `the role ${ARN} of the AWS profile default cannot`],
    ['credential_process=exit 1', 'its credential_process has failed'],
  ])(
    'names what failed with the default profile %j, and does not fall back',
    async (lines, message) => {
      const file = saved(`[default]\n${lines}\n`)
      setEnv({
        AWS_ACCESS_KEY_ID: undefined,
        AWS_SHARED_CREDENTIALS_FILE: file,
        ...container(),
      })
      sts.isDenying = true
      const { exitStatus, output } = await topics()
      expect([exitStatus, output, msk.logins]).toEqual([1, expect.stringContaining(message), []])
    },
  )

  it.each([{ AWS_PROFILE: 'work' }, {}])(
    'is chosen as in Java beside the profile %j',
    async (profile) => {
      const file = saved(keysOf('default', 'OWN') + keysOf('work', 'WORK'))
      setEnv({ AWS_SHARED_CREDENTIALS_FILE: file, ...profile, ...webIdentity() })
      expect((await topics()).stderr).not.toContain('Note')
      setEnv({ AWS_ACCESS_KEY_ID: undefined })
      await topics()
      expect(keysSeen()).toEqual(['ENV', 'ROLE1'])
    },
  )

  it('does not fall back from a web identity', async () => {
    const file = saved(keysOf('default', 'OWN'))
    setEnv({
      AWS_ACCESS_KEY_ID: undefined,
      AWS_SHARED_CREDENTIALS_FILE: file,
      ...container(),
      ...webIdentity(),
    })
    sts.isDenying = true
    const { exitStatus, output } = await topics()
    const message = `the role ${ARN} of the default AWS identity cannot`
    expect([exitStatus, output, msk.logins]).toEqual([1, expect.stringContaining(message), []])
  })

  it('does not change with awsShouldUseFips=false', async () => {
    const { exitStatus, stderr } = await topics(fileOf('awsShouldUseFips=false'))
    expect([exitStatus, keysSeen()]).toEqual([0, ['ENV']])
    expect(stderr).not.toContain('Fips')
  })

  it('stays that of the default profile while another program rewrites its file', async () => {
    const file = saved(keysOf('default', 'OLD'))
    setEnv({ AWS_ACCESS_KEY_ID: undefined, AWS_SHARED_CREDENTIALS_FILE: file, ...container() })
    const { sign } = await loginOf(fileOf())
    expect((await sign('a')).text).toContain('OLD/')
    setClock(Date.now() + 60_000)
    writeFileSync(file, '')
    await expect(sign('a')).rejects.toHaveProperty('code', 'KAFKATS_BROKER_UNREACHABLE')
    writeFileSync(file, keysOf('default', 'NEW'))
    expect((await sign('a')).text).toContain('NEW/')
  })

  it('keeps its keys until they expire if STS fails', async () => {
    const { sign } = await loginOf(fileOf(ROLE))
    await sign('a')
    sts.isDenying = true
    setClock(Date.now() + sts.lifetimeMs - 200_000)
    expect((await sign('a')).text).toContain('ROLE1/')
    setClock(Date.now() + 200_000)
    await expect(sign('a')).rejects.toThrow('cannot be assumed')
  })

  it.each([
    ['does not support awsProfilename', 'awsProfilename="work"', ''],
    ['does not support awsSecretKey', 'awsSecretKey="s3cret"', ''],
    ['does not support awsShouldUseFips', 'awsShouldUseFips=true', ''],
    ['awsProfileName is empty', 'awsProfileName=""', ''],
    ['awsRoleArn is empty', 'awsRoleArn=""', ''],
    ['awsRoleAccessKeyId is missing', `${ROLE} awsRoleSecretAccessKey="s3cret"`, ''],
    ['neither a profile nor a role', 'awsAddDefaultProviders="false"', ''],
    ['is not a class of AWS', '', 'sasl.client.callback.handler.class=com.example.Handler'],
  ])('is not guessed: %s', async (message, options, line) => {
    const { exitStatus, output } = await topics(fileOf(options, 'AWS_MSK_IAM', line))
    expect([exitStatus, output]).toEqual([2, expect.stringContaining(message)])
    expect(output).not.toContain('s3cret')
  })

  it("is that of a given token, even with AWS's handler", async () => {
    const { text } = await (await loginOf(fileOf('awsProfileName=work', 'OAUTHBEARER'))).sign('a')
    await topics(fileOf(`oauth.access.token="${text}"`, 'OAUTHBEARER'))
    expect(keysSeen()).toEqual(['WORK'])
  })
})

it.each([
  ['b-1.kafka.example.com', undefined, 'eu-north-1'],
  ['b-1.kafka.prod-main-1.example', 'us-east-2', 'us-east-2'],
  ['B-1.KAFKA.US-GOV-WEST-1.EXAMPLE', 'us-east-2', 'us-gov-west-1'],
])(
  'the region of %s with AWS_DEFAULT_REGION %s is %s',
  async (host, AWS_DEFAULT_REGION, region) => {
    setEnv({ AWS_REGION: undefined, AWS_DEFAULT_REGION })
    const { sign } = await loginOf(fileOf('awsProfileName="work"'))
    expect((await sign(host)).text).toContain(`/${region}/`)
  },
)

it.each([
  [/no credentials were found.*AWS_PROFILE/s, 1, { AWS_ACCESS_KEY_ID: undefined }],
  [/needs a region.*AWS_REGION/s, 2, { AWS_REGION: undefined }],
  [/Access denied.*kafka-cluster:Connect/s, 1, { AWS_SECRET_ACCESS_KEY: 'wrong' }],
])('a refusal says %s', async (message, status, env) => {
  setEnv(env)
  const { exitStatus, stderr } = await topics()
  expect([exitStatus, stderr]).toEqual([status, expect.stringMatching(message)])
})

it.each(['Too many connects', 'Session too short'])('tries again after "%s"', async (reason) => {
  msk.reject = () => (msk.logins.length <= 3 ? `[1]: ${reason}` : undefined)
  const { exitStatus, stderr } = await topics(fileOf(), '--retry-timeout', '0')
  expect([exitStatus, stderr]).toEqual([1, expect.stringContaining(reason)])
  expect(await topics()).toHaveProperty('exitStatus', 0)
})
