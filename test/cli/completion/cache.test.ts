import { execFileSync } from 'node:child_process'
import { expect, test } from 'vitest'
import { temporaryFolder } from '../../support/folders/temporary.ts'
import { runBin } from '../../support/run-bin.ts'

test('the line that autocomplete prints loads the completions', async () => {
  const env = { KAFKATS_CACHE_DIR: temporaryFolder() }
  const { stdout, exitStatus } = await runBin(['autocomplete', 'script', 'bash'], { env })
  expect([exitStatus, stdout]).toEqual([0, expect.stringContaining(env.KAFKATS_CACHE_DIR)])
  const loaded = execFileSync('bash', ['-c', `${stdout}complete -p kafkats`], { encoding: 'utf8' })
  expect(loaded).toMatch(/^complete .* kafkats$/m)
})
