import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { BatchBuilder, Log } from '../../../src/index.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'

// What the engine of Kafka 4.1.0 leaves after the same calls.
test.each([
  ['was there when its age was checked', true, ['.log', '.snapshot', '.timeindex']],
  ['was made by the deletion', false, ['.log', '.snapshot']],
])('an empty active segment that %s has the files that Kafka leaves', (_, rolls, suffixes) => {
  const dir = join(temporaryDir(), 'orders-0')
  const log = Log.open(dir, { now: () => 10n ** 12n })
  const builder = new BatchBuilder()
  builder.append(1n, {})
  log.appendAsLeader(builder.build() ?? expect.fail('no batch'))
  if (rolls) log.roll()
  expect(log.deleteOldSegments()).toBe(1)
  log.close()
  const files = readdirSync(dir).filter((name) => /^\d/.test(name))
  expect(files.sort()).toEqual(suffixes.map((suffix) => `${'0'.repeat(19)}1${suffix}`))
})
