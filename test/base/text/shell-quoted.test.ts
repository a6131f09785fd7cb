import { execFileSync } from 'node:child_process'
import { expect, test } from 'vitest'
import { shellQuoted } from '../../../src/base/text/shell-quoted.ts'
import { needLinux } from '../../support/linux.ts'

test('a shell takes a quoted word back as it was', () => {
  needLinux()
  const words = [
    'orders-0',
    '/var/lib/kafka data/t-0',
    "it's",
    '',
    '$HOME/*',
    'a;b',
    '\\',
    '-x',
    'größe',
  ]
  const line = `printf '%s\\n' ${words.map(shellQuoted).join(' ')}`
  expect(execFileSync('sh', ['-c', line], { encoding: 'utf8' }).split('\n').slice(0, -1)).toEqual(
    words,
  )
  expect(shellQuoted('orders-0')).toBe('orders-0')
})
