import * as fc from 'fast-check'
import { constants } from 'node:os'
import { getSystemErrorMap } from 'node:util'
import { runInNewContext } from 'node:vm'
import { expect, test } from 'vitest'
import { osErrorCode, storageIoError } from '../../../src/storage/index.ts'
import {
  errorCodeOf,
  isSystemError,
  messageOf,
  systemErrorHint,
  systemErrorReason,
} from '../../../src/base/platform/system-errors.ts'

const NAMES = [...getSystemErrorMap().values()].map(([name]) => name)
const ForeignError: unknown = runInNewContext('Error')

/** As Node.js throws it, but of the realm whose `Error` is given. */
function systemError(realm: unknown, code: string): object {
  const make = realm as ErrorConstructor
  return Object.assign(new make(`${code}: refused, open '/x'`), { code, errno: -1, path: '/x' })
}

const realm = fc.constantFrom(Error, ForeignError)
const name = fc.constantFrom(...NAMES)

test('an error of the system is one, whichever realm made it', async () => {
  expect(systemError(ForeignError, 'ENOENT') instanceof Error).toBe(false)
  await fc.assert(
    fc.property(realm, name, (from, code) => {
      const error = systemError(from, code)
      expect(errorCodeOf(error)).toBe(code)
      expect(isSystemError(error)).toBe(true)
      expect(messageOf(error)).toContain(code)
      const wrapped = storageIoError('open', '/x', error)
      expect(osErrorCode(wrapped)).toBe(code)
      expect(wrapped.message.split(code)).toHaveLength(2)
      expect(wrapped.message).toContain(systemErrorReason(error))
      expect(wrapped.hint).toBe(systemErrorHint(error))
      expect(wrapped.hint ?? 'None.').toMatch(/^[A-Z].*[.)]$/)
    }),
  )
})

test('the other realm changes nothing', async () => {
  await fc.assert(
    fc.property(name, (code) => {
      const [own, foreign] = [Error, ForeignError].map((from) => systemError(from, code))
      expect(systemErrorReason(foreign)).toBe(systemErrorReason(own))
      expect(systemErrorHint(foreign)).toBe(systemErrorHint(own))
    }),
  )
})

test('each common answer of a disk has its own reason', () => {
  for (const code of ['ENOENT', 'EEXIST', 'EACCES', 'ENOSPC', 'EROFS', 'EMFILE', 'EIO']) {
    expect(Object.keys(constants.errno)).toContain(code)
    expect(systemErrorReason(systemError(Error, code))).not.toContain(code)
  }
})

test('anything else is not an error of the system', async () => {
  await fc.assert(
    fc.property(fc.anything(), (thrown) => {
      expect(isSystemError(thrown)).toBe(false)
      expect(typeof messageOf(Object(thrown) === thrown ? undefined : thrown)).toBe('string')
    }),
  )
  expect(errorCodeOf(Object.assign(new Error('x'), { code: 'ERR_BUFFER_TOO_LARGE' }))).toBe(
    'ERR_BUFFER_TOO_LARGE',
  )
  expect(isSystemError(Object.assign(new Error('x'), { code: 'ERR_BUFFER_TOO_LARGE' }))).toBe(false)
})
