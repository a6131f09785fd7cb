import { spawnSync } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import { expect, test } from 'vitest'
import { temporaryDir } from '../../support/dirs/temporary.ts'

const WATCH = fileURLToPath(new URL('../../support/in-heap-arrays.cjs', import.meta.url))
const urlOf = (path: string): string =>
  JSON.stringify(new URL(`../../../src/${path}`, import.meta.url).href)

const PROGRAM = `
  import { unpooledBuffer, zeroedBuffer } from ${urlOf('base/platform/allocation.ts')}
  import { lastingCopy } from ${urlOf('base/bytes/lasting-copy.ts')}
  import { batchAt, BatchBuilder, Log, openLog } from ${urlOf('index.ts')}
  import { hasStoredKey } from ${urlOf('server/security/scram.ts')}

  const large = Buffer.alloc(100)
  for (let size = 1; size <= 65; size++) {
    for (const made of [zeroedBuffer(size), unpooledBuffer(size), lastingCopy(large.subarray(0, size))])
      large.copy(made)
  }

  const small = () => Buffer.alloc(8, 1)
  const record = () => ({ key: small(), value: new Uint8Array(8), headers: [{ key: small(), value: small() }] })
  for (const compressionType of ['none', 'gzip', 'lz4']) {
    const builder = new BatchBuilder({ memory: Buffer.alloc(64), compressionType })
    builder.append(1n, record())
    batchAt(builder.build()).ensureValid()
  }
  const records = await openLog('a-0')
  await records.append([record(), record()])
  for await (const { key } of records.read()) console.log(key.length)
  await records.close()

  // This message of magic 0 has the value "a".
  const message = () => Buffer.alloc(27, '00000000000000000000000f51df3a320000ffffffff0000000161', 'hex')
  batchAt(message()).ensureValid()
  console.log([...batchAt(message()).records()].length)
  const log = Log.open('b-0')
  log.appendAsFollower(message())
  log.close()

  hasStoredKey({ storedKey: small() }, Buffer.from(small()))

  large.copy(small())
`

test("no array in V8's heap reaches a fast call of Node, neither ours nor a user's", () => {
  const { status, stdout, stderr } = spawnSync(
    process.execPath,
    ['--no-warnings', '--expose-internals', '-r', WATCH, '--input-type=module', '-e', PROGRAM],
    { cwd: temporaryDir(), encoding: 'utf8' },
  )
  expect({ status, stdout }, stderr).toEqual({ status: 0, stdout: '8\n8\n1\n' })
  // The last line of the program shows that the watch works.
  expect(stderr.match(/\w+ in heap/g), stderr).toEqual(['copy in heap'])
})
