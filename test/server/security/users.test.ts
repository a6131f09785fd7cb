import { readFileSync, statSync, truncateSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it, vi } from 'vitest'
import { AuthenticationAttempts } from '../../../src/server/security/attempts.ts'
import { saltSecret } from '../../../src/server/security/salt-secret.ts'
import { scramVerifier } from '../../../src/server/security/scram.ts'
import { Users, type SaslMechanism, type SaslUser } from '../../../src/server/security/users.ts'
import { atEndOfTest } from '../../support/cleanup.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { useFakeTimers } from '../../support/fake-timers.ts'
import { needLinux } from '../../support/linux.ts'
import { SALT_SECRET_NAME } from '../../../src/storage/index.ts'

const ITERATIONS = 5000
const SALT_SECRET = Buffer.alloc(32, 7)
const NAMES = ['with-password', 'with-verifier', 'unknown', 'unknown-too']

/** Users of which each derivation of a key is written down. */
async function counted(kinds: readonly ('password' | 'verifier')[]): Promise<{
  readonly users: Users
  readonly derived: number[]
}> {
  const list: SaslUser[] = []
  for (const kind of kinds) {
    const name = `with-${kind}`
    const verifier = (): ReturnType<typeof scramVerifier> =>
      scramVerifier('SCRAM-SHA-256', 'secret', { iterations: ITERATIONS })
    list.push(
      kind === 'password'
        ? { name, password: 'secret' }
        : { name, verifiers: { 'SCRAM-SHA-256': await verifier() } },
    )
  }
  const derived: number[] = []
  const users = new Users(list, {
    saltSecret: SALT_SECRET,
    derive: (mechanism, password, options = {}) => {
      derived.push(options.iterations ?? 0)
      return scramVerifier(mechanism, password, options)
    },
  })
  await users.ready
  derived.length = 0
  return { users, derived }
}

async function first(users: Users, mechanism: SaslMechanism, name: string): Promise<string> {
  const exchange = users.exchange(mechanism)
  const token = mechanism === 'PLAIN' ? `\0${name}\0wrong` : `n,,n=${name},r=nonce`
  const step = await exchange.step(Buffer.from(token))
  return step.kind === 'challenge' ? step.token.toString().replace(/^r=nonce[^,]+,/, '') : step.kind
}

it.each(['password', 'verifier'] as const)(
  'every name costs the same work, if users have a %s',
  async (kind) => {
    const { users, derived } = await counted([kind])
    const iterations = kind === 'password' ? 4096 : ITERATIONS
    for (const name of [`with-${kind}`, 'unknown', 'unknown-too']) {
      derived.length = 0
      expect(await first(users, 'PLAIN', name)).toBe('failed')
      expect(derived, name).toEqual([iterations])
      derived.length = 0
      expect(await first(users, 'SCRAM-SHA-256', name)).toMatch(
        new RegExp(`^s=[A-Za-z0-9+/]{22}==,i=${iterations}$`),
      )
      expect(derived, name).toEqual([])
    }
  },
)

it('every name has its own lasting salt, with iterations of users', async () => {
  const { users } = await counted(['password', 'verifier'])
  const answers = new Set<string>()
  for (const name of NAMES) {
    const answer = await first(users, 'SCRAM-SHA-256', name)
    expect(await first(users, 'SCRAM-SHA-256', name)).toBe(answer)
    expect(answer).toMatch(/,i=(4096|5000)$/)
    answers.add(answer)
  }
  expect(answers.size).toBe(NAMES.length)
})

it('a password for PLAIN says nothing of the same user with SCRAM', async () => {
  const verifier = await scramVerifier('SCRAM-SHA-256', 'other', { iterations: ITERATIONS })
  const users = new Users([{ name: 'ada', password: 'secret', isPlainOnly: true }], {
    saltSecret: SALT_SECRET,
    stored: { of: () => verifier, samples: () => [] },
  })
  const answer = `s=${verifier.salt.toString('base64')},i=${ITERATIONS}`
  expect(await first(users, 'SCRAM-SHA-256', 'ada')).toBe(answer)
  const step = await users.exchange('PLAIN').step(Buffer.from('\0ada\0secret'))
  expect(step.kind).toBe('done')
})

it('a long name fails before any work', async () => {
  const { users, derived } = await counted(['password'])
  for (const mechanism of ['PLAIN', 'SCRAM-SHA-256'] as const) {
    expect(await first(users, mechanism, 'a'.repeat(257))).toBe('failed')
  }
  expect(derived).toEqual([])
})

it('after 60 failures in a minute a name has a turn a second, and others are not concerned', () => {
  let now = 0
  const attempts = new AuthenticationAttempts(() => now)
  const waits = (): (number | undefined)[] =>
    Array.from({ length: 12 }, () => attempts.waitMs('10.0.0.1', 'alice'))
  for (let i = 0; i < 60; i++) {
    expect(attempts.waitMs('10.0.0.1', 'alice')).toBe(0)
    attempts.failed('10.0.0.1', 'alice')
  }
  const turns = Array.from({ length: 11 }, (_, i) => i * 1000)
  expect(waits()).toEqual([...turns, undefined])
  expect(attempts.waitMs('10.0.0.2', 'alice')).toBe(0)
  expect(attempts.waitMs('10.0.0.1', 'bob')).toBe(0)
  now = 11_000
  expect(waits()).toEqual([...turns, undefined])
  now = 60_000
  expect(attempts.waitMs('10.0.0.1', 'alice')).toBe(0)
})

it('an address may fail a thousand times a minute with many names, as often as it likes with one', () => {
  const attempts = new AuthenticationAttempts(() => 0)
  for (let i = 0; i < 2000; i++) attempts.failed('10.0.0.1', 'alice')
  for (let i = 60; i < 1000; i++) {
    expect(attempts.mayTry('10.0.0.1')).toBe(true)
    attempts.failed('10.0.0.1', `guess ${i}`)
  }
  expect(attempts.mayTry('10.0.0.1')).toBe(false)
  expect(attempts.mayTry('10.0.0.2')).toBe(true)
})

it('ten thousand windows are remembered, and the oldest forgotten', () => {
  const attempts = new AuthenticationAttempts(() => 0)
  for (let i = 0; i < 61; i++) attempts.failed('first', 'alice')
  for (let i = 0; i < 9_999; i++) attempts.failed(`address ${i}`, 'alice')
  attempts.waitMs('first', 'alice')
  expect(attempts.waitMs('first', 'alice')).toBe(1000)
  attempts.failed('one more', 'alice')
  expect(attempts.waitMs('first', 'alice')).toBe(0)
  expect(attempts.waitMs('first', 'alice')).toBe(0)
})

it('remembers failures by short keys, however long the name is', () => {
  const attempts = new AuthenticationAttempts(() => 0)
  const set = vi.spyOn(Map.prototype, 'set')
  attempts.failed('10.0.0.1', 'x'.repeat(16_380))
  const lengths = set.mock.calls.map(([key]) => String(key).length)
  set.mockRestore()
  expect(lengths).toHaveLength(2)
  expect(Math.max(...lengths)).toBeLessThan(100)
})

it('salts outlast a restart, and a root that cannot be written has its own', () => {
  needLinux()
  const logDir = temporaryDir()
  const secret = saltSecret(logDir, { readOnly: false })
  expect(saltSecret(logDir, { readOnly: false })).toEqual(secret)
  expect(saltSecret(logDir, { readOnly: true })).toEqual(secret)
  const file = join(logDir, SALT_SECRET_NAME)
  expect(statSync(file).mode & 0o777).toBe(0o600)
  truncateSync(file, 5) // by a crash
  expect(saltSecret(logDir, { readOnly: true })).not.toEqual(secret)
  expect(readFileSync(file)).toHaveLength(5)
  const next = saltSecret(logDir, { readOnly: false })
  expect(readFileSync(file)).toEqual(next)
  expect(saltSecret(join(logDir, 'missing'), { readOnly: false })).toHaveLength(32)
})

it('locks nobody out for longer when the clock is set back', () => {
  useFakeTimers({ toFake: ['Date', 'performance'] })
  atEndOfTest(() => void vi.useRealTimers())
  const attempts = new AuthenticationAttempts()
  for (let i = 0; i < 1000; i++) attempts.failed('10.0.0.1', `guess ${i}`)
  expect(attempts.mayTry('10.0.0.1')).toBe(false)
  vi.advanceTimersByTime(60_000)
  vi.setSystemTime(0)
  expect(attempts.mayTry('10.0.0.1')).toBe(true)
})

it.each([
  [Buffer.from('1k2j3h4g5f6d7s8a9p0o1i2u3'), /^[0-9a-z]{22,26}$/],
  [Buffer.alloc(64), /^.{64}$/s],
])('unknown names imitate stored users, too: %#', async (salt, form) => {
  const verifier = await scramVerifier('SCRAM-SHA-256', 'other', { iterations: ITERATIONS, salt })
  const users = new Users([{ name: 'ada', password: 'secret' }], {
    saltSecret: SALT_SECRET,
    stored: { of: () => undefined, samples: () => [verifier] },
  })
  const kinds = new Set<string>()
  for (let i = 0; i < 20; i++) {
    const [given = '', iterations] = (await first(users, 'SCRAM-SHA-256', `u${i}`)).split(',i=')
    kinds.add(
      `${iterations} ${form.test(Buffer.from(given.slice(2), 'base64').toString('latin1'))}`,
    )
  }
  expect(kinds).toEqual(new Set(['4096 false', `${ITERATIONS} true`]))
})

it('a known name gets the work that imitates one, too', async () => {
  const samples = vi.fn(() => [])
  const users = new Users([{ name: 'ada', password: 'secret' }], {
    saltSecret: SALT_SECRET,
    stored: { of: () => undefined, samples },
  })
  for (const name of ['ada', 'unknown']) await first(users, 'SCRAM-SHA-256', name)
  expect(samples).toHaveBeenCalledTimes(2)
})
