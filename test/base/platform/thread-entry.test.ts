import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { Worker } from 'node:worker_threads'
import { expect, test } from 'vitest'
import { threadEntry } from '../../../src/base/platform/worker-entry.ts'
import { temporaryFolder } from '../../support/folders/temporary.ts'

test('a thread runs a TypeScript source', async () => {
  const folder = temporaryFolder()
  const file = join(folder, 'worker.ts')
  writeFileSync(join(folder, 'package.json'), '{ "type": "module" }')
  writeFileSync(file, 'enum Status { Done = 7 }\nprocess.exitCode = Status.Done')
  expect(await once(new Worker(threadEntry(pathToFileURL(file))), 'exit')).toEqual([7])
})
