import { spawnSync } from 'node:child_process'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it } from 'vitest'
import { temporaryDir } from '../support/dirs/temporary.ts'
import { ROOT } from '../support/shown-commands.ts'

it("the unit's wait for the ready file ends when the broker has ended", () => {
  const page = readFileSync(join(ROOT, 'docs/serve.md'), 'utf8')
  const [, script = ''] = /^ExecStartPost=\/bin\/sh -c '(.*)'$/m.exec(page) ?? []
  const cwd = temporaryDir()
  const wait = (pid: number): number | null =>
    spawnSync('sh', ['-c', script.replace('/run/kafkats/', '')], {
      cwd,
      env: { ...process.env, MAINPID: String(pid) },
      timeout: 60_000,
    }).status
  expect(wait(spawnSync('true').pid)).toBe(1)
  writeFileSync(join(cwd, 'ready'), '')
  expect(wait(process.pid)).toBe(0)
})
