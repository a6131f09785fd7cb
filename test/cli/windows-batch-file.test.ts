import { writeFileSync } from 'node:fs'
import { delimiter, join } from 'node:path'
import { expect, onTestFinished, test, vi } from 'vitest'
import { cmdArguments, findBatchFile } from '../../src/cli/windows-batch-file.ts'
import { temporaryDir } from '../support/dirs/temporary.ts'

test('a batch file is found on the PATH, unless a program comes first', () => {
  const [first, second] = [temporaryDir(), temporaryDir()]
  for (const name of ['npm', 'npm.cmd', 'java.exe']) writeFileSync(join(first, name), '')
  for (const name of ['java.cmd', 'mvn.bat']) writeFileSync(join(second, name), '')
  vi.stubEnv('PATH', `${first}${delimiter}"${second}"`)
  onTestFinished(() => void vi.unstubAllEnvs())
  for (const command of ['npm', 'npm.cmd', join(first, 'npm')])
    expect(findBatchFile(command)).toBe(join(first, 'npm.cmd'))
  expect(findBatchFile('mvn')).toBe(join(second, 'mvn.bat'))
  for (const command of ['java', './mvn', 'absent']) expect(findBatchFile(command)).toBeUndefined()
})

test.each([
  ['--watch', '--watch'],
  ['', '""'],
  ['a=b', '"a=b"'],
  ['a"&b', '"a""&b"'],
  ['a\\"b c\\\\', '"a\\\\""b c\\\\\\\\"'],
  ['%OS%', '"%%cd:~,%OS%%cd:~,%"'],
])('the argument %j stays text in cmd.exe', (word, quoted) => {
  expect(cmdArguments('C:\\a b\\npm.cmd', [word]).at(-1)).toBe(`""C:\\a b\\npm.cmd" ${quoted}"`)
})

test('an argument with a line break is refused', () => {
  expect(() => cmdArguments('npm.cmd', ['a\nb'])).toThrow('line break')
})
