import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync } from 'node:fs'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { expect, test } from 'vitest'

const GUARD = pathToFileURL(fileURLToPath(new URL('./guard.ts', import.meta.url))).href

test('a process that is killed takes with it what it has started', async () => {
  const program = `
    const { spawn } = await import('node:child_process')
    const { endWithUs } = await import(${JSON.stringify(GUARD)})
    const [ended, left] = [0, 1].map(() => spawn('sleep', ['600']))
    for (const child of [ended, left]) endWithUs(child)
    ended.once('exit', () => console.log(left.pid))
    ended.kill()
    setInterval(() => {}, 1000)`
  const parent = spawn(process.execPath, ['--input-type=module', '-e', program])
  const [pid] = (await once(parent.stdout, 'data')) as [Buffer]
  const dir = `/proc/${pid.toString().trim()}`
  expect(existsSync(dir)).toBe(true)
  parent.kill('SIGKILL')
  await expect.poll(() => existsSync(dir)).toBe(false)
})
