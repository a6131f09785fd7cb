import { execFileSync } from 'node:child_process'
import { readdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import Read from '../../../src/commands/read.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { needLinux } from '../../support/linux.ts'
import { BIN } from '../../support/run-bin.ts'
import { succeeds } from '../../support/succeeds.ts'

test('an import writes more partitions than it may have files open', async () => {
  needLinux()
  const [file, logDir] = [join(temporaryDir(), 'export.csv'), temporaryDir()]
  const rows = Array.from({ length: 600 }, (_, n) => `t,${n % 300},${n},k${n},v\n`)
  writeFileSync(file, `topic,partition,offset,key,value\n${rows.join('')}`)
  const limited = ['-c', 'ulimit -n 256 && exec "$@"', '-']
  execFileSync('bash', [...limited, process.execPath, BIN, 'import', logDir, file], {
    stdio: 'pipe',
  })
  expect(readdirSync(logDir)).toHaveLength(300)
  expect(await succeeds(Read, logDir, '--count')).toBe('600\n')
})
