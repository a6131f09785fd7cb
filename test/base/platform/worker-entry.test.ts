import { spawnSync } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { expect, test } from 'vitest'
import { temporaryDir } from '../../support/dirs/temporary.ts'

const MODULE = new URL('../../../src/base/platform/worker-entry.ts', import.meta.url)

test('a thread runs a TypeScript source, also in a program with --input-type', () => {
  const file = join(temporaryDir(), 'worker.mts')
  writeFileSync(file, 'const status: number = 7\nprocess.exitCode = status')
  const program = `
    import { Worker } from 'node:worker_threads'
    import { workerEntry, workerFiles } from ${JSON.stringify(MODULE)}
    workerFiles.locate = () => new URL(${JSON.stringify(pathToFileURL(file))})
    new Worker(workerEntry('codec')).on('exit', (status) => (process.exitCode = status))`
  const argv = ['--input-type=module', '--eval', program]
  const { status, stderr } = spawnSync(process.execPath, argv, { encoding: 'utf8' })
  expect({ status, stderr }).toEqual({ status: 7, stderr: '' })
})
