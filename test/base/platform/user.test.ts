import { afterEach, expect, test, vi } from 'vitest'
import { userShell } from '../../../src/base/platform/user.ts'
import { wrap } from '../../../src/render/wrap.ts'
import { shellQuoted } from '../../../src/base/text/shell-quoted.ts'
import { IMITATIONS } from '../../support/dirs/other-systems.ts'

afterEach(() => void vi.unstubAllEnvs())

const MODULES = String.raw`C:\Program Files\WindowsPowerShell\Modules;C:\Windows\system32\WindowsPowerShell\v1.0\Modules`

test.each([
  ['cmd', {}],
  ['powershell', { PSModulePath: String.raw`C:\Users\a\Documents\PowerShell\Modules;${MODULES}` }],
  ['bash', { SHELL: String.raw`C:\Git\bin\bash.exe` }],
  ['bash', { MSYSTEM: 'MINGW64' }],
])('on Windows the shell is %s with %j', (shell, own) => {
  IMITATIONS.Windows()
  const env = { SHELL: undefined, MSYSTEM: undefined, PSModulePath: MODULES, ...own }
  for (const [name, value] of Object.entries(env)) vi.stubEnv(name, value)
  expect(userShell()).toBe(shell)
})

test.each([
  ['cmd', 'C:\\data\\t-0', 'C:\\data\\t-0'],
  ['cmd', "C:\\it's a & b", '"C:\\it\'s a & b"'],
  ['cmd', 'a %OS%', '"a "^%"OS"^%'],
  ['cmd', '', '""'],
  ['pwsh', 'a,b', '"a,b"'],
  ['pwsh', '$a `b”\n', '"`$a ``b`”$([char]10)"'],
  ['fish', "a\\'b\x1b", String.raw`'a'\\''\''b'\x1b''`],
  ['fish', "it's", String.raw`'it'\''s'`],
])('a hint for %s quotes %j', (shell, word, quoted) => {
  vi.stubEnv('SHELL', shell)
  expect(shellQuoted(word)).toBe(quoted)
})

test('a command with double quotes in it stays on one line', () => {
  const command = '"kafkats recover "C:\\a b c" --salvage DIR"'
  expect(wrap(`run ${command} now`, 20)).toBe(`run\n${command}\nnow`)
})
