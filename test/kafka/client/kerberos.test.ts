import { existsSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { beforeEach, describe, expect, it, onTestFinished, vi } from 'vitest'
import { ERROR_CODES } from '../../../src/base/error-codes.ts'
import type { KafkatsError } from '../../../src/base/errors.ts'
import { nodeRequire } from '../../../src/base/platform/packaged-files.ts'
import Topics from '../../../src/commands/topics.ts'
import { isRetriable } from '../../../src/kafka/client/cluster.ts'
import type { ClientLogin } from '../../../src/kafka/client/credentials.ts'
import { logIn, type LoginChannel } from '../../../src/kafka/client/login.ts'
import { resolveSettings } from '../../../src/kafka/client/resolve-settings.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { FIXTURES } from '../../support/fixtures.ts'
import { runCommand } from '../../support/run-command.ts'

const STAND_IN = join(FIXTURES, '../test/support/remote/kerberos-stand-in.cjs')
const NO_KDC = "!Cannot contact any KDC for realm 'R'"
let isInstalled: boolean
let notes: string[]

function saved(content: string): string {
  const file = join(temporaryDir(), 'file').replaceAll('\\', '/')
  writeFileSync(file, content)
  return file
}

beforeEach(() => {
  isInstalled = true
  notes = []
  const { resolve } = nodeRequire
  const spy = vi.spyOn(nodeRequire, 'resolve').mockImplementation((name) => {
    if (!name.endsWith('kerberos')) return resolve(name)
    return resolve(isInstalled ? STAND_IN : `${STAND_IN}.absent`)
  })
  vi.stubEnv('KRB5CCNAME', saved('ada'))
  vi.stubEnv('KRB5_CLIENT_KTNAME', undefined)
  onTestFinished(() => {
    spy.mockRestore()
    vi.unstubAllEnvs()
  })
})

const jaas = (options: string): string =>
  `sasl.jaas.config=com.sun.security.auth.module.Krb5LoginModule required ${options};`
const keytab = (content: string): string => `useKeyTab=true keyTab="${saved(content)}"`
const fileOf = (lines: string): string => saved(`security.protocol=SASL_PLAINTEXT\n${lines}`)

async function loginOf(lines: string): Promise<ClientLogin> {
  const propertiesFile = fileOf(lines)
  const { sasl } = await resolveSettings({ propertiesFile, onNote: (text) => notes.push(text) })
  return sasl as ClientLogin
}

/** Logs in to a broker that gives these replies and then rejects, and returns the client's messages. */
async function messagesOf(
  login: ClientLogin,
  replies = ['accepted', 'layers', ''],
  closed = new AbortController().signal,
): Promise<string[]> {
  const messages: string[] = []
  const send = (_: unknown, { authBytes }: { authBytes?: Buffer }): Promise<object> => {
    const reply = authBytes === undefined ? '' : replies[messages.push(String(authBytes)) - 1]
    const errorCode = reply === undefined ? ERROR_CODES.SASL_AUTHENTICATION_FAILED : 0
    return Promise.resolve({ errorCode, authBytes: Buffer.from(reply ?? '') })
  }
  await logIn({ address: 'b1:9092', host: 'b1', closed, send } as LoginChannel, login)
  return messages
}

const failureOf = (login: ClientLogin, replies?: string[]): Promise<KafkatsError> =>
  messagesOf(login, replies).then(
    () => expect.unreachable(),
    (error: unknown) => error as KafkatsError,
  )

describe.skipIf(process.platform === 'win32')('a login with Kerberos', () => {
  it.each([
    ['ada to kafka@b1', () => ''],
    ['ada to svc@b1', () => 'sasl.mechanism=GSSAPI\nsasl.kerberos.service.name=svc'],
    ['ada to kafka@b1', () => 'sasl.kerberos.principal=kafkaclient'],
    ['bob to kafka@b1', () => `sasl.kerberos.keytab=${saved('bob')}\nsasl.kerberos.principal=bob`],
    ['bob to svc@b1', () => jaas(`${keytab('bob')} serviceName=svc`)],
    ['bob to kafka@b1', () => jaas(`useTicketCache=true ticketCache="${saved('bob')}"`)],
    ['ada to kafka@b1', () => jaas(`useTicketCache=true ${keytab('bob')}`)],
    ['bob to kafka@b1', () => jaas(`useTicketCache=true ${keytab('bob')} principal=bob`)],
  ])('is that of %s (%#)', async (first, lines) => {
    expect(await messagesOf(await loginOf(lines()))).toEqual([first, '', '\x01\0\0\0'])
  })

  it('keeps simultaneous logins apart, and leaves the environment alone', async () => {
    const before = { ...process.env }
    const [bob, eve] = [await loginOf(jaas(keytab('bob'))), await loginOf(jaas(keytab('eve')))]
    const all = await Promise.all([bob, eve, bob].map((login) => messagesOf(login)))
    expect(all.map(([first]) => first?.slice(0, 3))).toEqual(['bob', 'eve', 'bob'])
    expect({ ...process.env }).toEqual(before)
  })

  it('runs no command of the file', async () => {
    const mark = join(temporaryDir(), 'mark')
    await messagesOf(await loginOf(`sasl.kerberos.kinit.cmd=touch ${mark}`))
    expect(existsSync(mark)).toBe(false)
    expect(notes).toEqual([expect.stringContaining('ignores sasl.kerberos.kinit.cmd')])
  })

  it.each([
    [/no ticket.*run kinit/, () => jaas('useTicketCache=true ticketCache=absent')],
    [
      /failed: Ticket expired.*run kinit/,
      () => jaas(`useTicketCache=true ticketCache="${saved('!Ticket expired')}"`),
    ],
    [
      /sasl.kerberos.service.name/,
      () => jaas(keytab('!Server kafka/b1@R not found in Kerberos database')),
    ],
    [/set the clock/, () => jaas(keytab('!Clock skew too great in KDC reply'))],
    [/any KDC.*krb5.conf/, () => jaas(keytab(NO_KDC))],
    [/current key/, () => jaas(keytab('!Preauthentication failed'))],
    [/has no key for ada/, () => jaas(`${keytab('bob')} principal=ada`)],
    [/absent cannot be read: no such file/, () => jaas('useKeyTab=true keyTab=absent')],
    [/process has ended \(status 9\)/, () => jaas(keytab('crash'))],
  ])('fails at once with %s', async (text, lines) => {
    const error = await failureOf(await loginOf(lines()))
    expect(`${error.message} ${error.hint}`).toMatch(text)
    expect(isRetriable(error)).toBe(false)
  })

  it('names the causes of a rejection, and checks the last reply of the broker', async () => {
    const login = await loginOf('')
    expect((await failureOf(login, [])).hint).toMatch(/clocks.*service "kafka"/)
    expect((await failureOf(login, ['accepted', 'forged'])).message).toContain('invalid MIC')
  })

  it('waits for the KDC if its keytab has worked before', async () => {
    const file = saved('bob')
    const login = await loginOf(`sasl.kerberos.keytab=${file}`)
    await messagesOf(login)
    writeFileSync(file, NO_KDC)
    expect(isRetriable(await failureOf(login))).toBe(true)
  })

  it('is in another process group than the command, which a Ctrl-C reaches', async () => {
    expect((await messagesOf(await loginOf(jaas(keytab('leader')))))[0]).toBe('leader to kafka@b1')
  })

  it('ends with its connection while the KDC is silent', async () => {
    const closing = new AbortController()
    const messages = messagesOf(await loginOf(jaas(keytab('silent'))), [], closing.signal)
    closing.abort(new Error('closed'))
    await expect(messages).rejects.toThrow('closed')
  })

  it('has no note for a service name that is in both places', async () => {
    await loginOf(`sasl.kerberos.service.name=kafka\n${jaas('serviceName=kafka')}`)
    expect(notes).toEqual([])
  })

  it('says how to install the package before it connects', async () => {
    isInstalled = false
    const run = await runCommand(Topics, ['-b', '127.0.0.1:1', '--command-config', fileOf('')])
    expect(run.exitStatus).toBe(2)
    expect(run.stderr).toMatch(/^ +npm install --global --prefix .* kerberos$/m)
  })
})
