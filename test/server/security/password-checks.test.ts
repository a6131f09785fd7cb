import { setImmediate as turn } from 'node:timers/promises'
import { expect, it, vi } from 'vitest'
import type { RequestContext } from '../../../src/server/network/request-context.ts'
import { SCHEDULER } from '../../../src/base/concurrency/scheduler.ts'
import { AuthenticationAttempts } from '../../../src/server/security/attempts.ts'
import { Authentication } from '../../../src/server/security/authentication.ts'
import { ScramExchange, verifierOfSalted } from '../../../src/server/security/scram.ts'
import { Users, type SaslMechanism } from '../../../src/server/security/users.ts'
import { atEndOfTest } from '../../support/cleanup.ts'

/** 60 at once, and those that get a turn within 10 s. */
const TRIES_OF_NAME = 71
const VERIFIER = verifierOfSalted('SCRAM-SHA-256', Buffer.alloc(32), {
  iterations: 4096,
  salt: Buffer.alloc(16),
})

/** Logins without sockets, in a minute that never ends. */
class Logins {
  /** The passwords of which a key was derived. */
  readonly derived: string[] = []
  mostAtOnce = 0
  #running = 0
  readonly #authentication = new Authentication({
    users: new Users([{ name: 'ada', password: 'secret', isPlainOnly: true }], {
      saltSecret: Buffer.alloc(32),
      stored: { of: (name) => (name === 'ada' ? VERIFIER : undefined), samples: () => [] },
      derive: async (_, password) => {
        this.derived.push(password)
        this.mostAtOnce = Math.max(this.mostAtOnce, ++this.#running)
        await turn()
        this.#running--
        if (password === 'throws') throw new Error('no key')
        return VERIFIER
      },
    }),
    mechanisms: ['PLAIN', 'SCRAM-SHA-256'],
    maxFrameBytes: 1000,
    attempts: new AuthenticationAttempts(() => 0),
    waitForTurn: () => Promise.resolve(),
  })

  /** @returns what sends a token, and gives its error code */
  open(mechanism: SaslMechanism, differences = {}): (token: string) => Promise<number> {
    const connection = {
      socket: { remoteAddress: '10.0.0.1' },
      isClosed: false,
      leaving: { aborted: false },
      authenticated: () => undefined,
      ...differences,
    }
    const context = { apiVersion: 1, connection, session: {} } as unknown as RequestContext
    void this.#authentication.handshake(mechanism, context)
    return async (token) =>
      (await this.#authentication.authenticate(Buffer.from(token), context)).errorCode
  }

  plain(name: string, password: string, differences = {}): Promise<number> {
    return this.open('PLAIN', differences)(`\0${name}\0${password}`)
  }
}

it('keys are derived one at a time, and addresses take turns', async () => {
  const logins = new Logins()
  const crowd = Array.from({ length: 50 }, (_, i) => logins.plain(`u${i}`, 'wrong'))
  expect(await logins.plain('ada', 'secret', { socket: { remoteAddress: '10.0.0.2' } })).toBe(0)
  await Promise.all(crowd)
  expect(logins.mostAtOnce).toBe(1)
  expect(logins.derived.indexOf('secret')).toBe(1)
})

it('no key is derived for a client that has left', async () => {
  const logins = new Logins()
  const leaving = { aborted: false }
  const all = [{}, { isClosed: true }, { leaving }].map((each) => logins.plain('ada', 'x', each))
  leaving.aborted = true
  await Promise.all(all)
  expect(logins.derived).toHaveLength(1)
})

it('a check that throws stops no other', async () => {
  const logins = new Logins()
  const [first, second] = [logins.plain('ada', 'throws'), logins.plain('ada', 'secret')]
  await expect(first).rejects.toThrow('no key')
  expect(await second).toBe(0)
})

it.each([
  ['an address', (i: number) => `u${i}`, 1000],
  ['a name', () => 'ada', TRIES_OF_NAME],
])('passwords that arrive together keep the limit of %s', async (_, nameOf, tries) => {
  const logins = new Logins()
  await Promise.all(Array.from({ length: 1200 }, (_, i) => logins.plain(nameOf(i), 'wrong')))
  expect(logins.derived.length).toBe(tries)
})

it.each(['ada', 'unknown'])(
  'exchanges of SCRAM that were opened in advance keep the limit of %s',
  async (name) => {
    const logins = new Logins()
    const crowd = Array.from({ length: 2000 }, () => logins.open('SCRAM-SHA-256'))
    for (const send of crowd) expect(await send(`n,,n=${name},r=nonce`)).toBe(0)
    const step = vi.spyOn(ScramExchange.prototype, 'step')
    atEndOfTest(() => step.mockRestore())
    const codes = await Promise.all(crowd.map((send) => send('c=biws,r=nonce,p=AAAA')))
    expect(codes).not.toContain(0)
    expect(step.mock.calls.length).toBe(TRIES_OF_NAME)
  },
)

it('failed logins wait for their turns after the delay', async () => {
  const wait = vi.spyOn(SCHEDULER.lane('failed logins'), 'defer')
  atEndOfTest(() => wait.mockRestore())
  await new Logins().plain('ada', 'wrong')
  expect(wait).toHaveBeenCalled()
})
