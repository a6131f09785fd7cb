import { expect, test } from 'vitest'
import { runBin } from '../../support/run-bin.ts'

test.each([
  ['zsh', /^#compdef kafkats\n/, (name: string) => `"${name}[`],
  ['powershell', /^\s*using namespace /, (name: string) => `"${name}" = @{`],
])('the script for %s has every command', async (shell, start, entry) => {
  const { stdout, stderr, exitStatus } = await runBin(['completion', shell])
  expect({ stderr, exitStatus }).toEqual({ stderr: '', exitStatus: 0 })
  expect(stdout).toMatch(start)
  for (const name of ['append', 'dump-index', 'verify', 'help', 'write']) {
    expect(stdout).toContain(entry(name))
  }
  expect(stdout).not.toContain('<%')
})
