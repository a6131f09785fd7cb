import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { readdirSync } from 'node:fs'
import { expect, test } from 'vitest'
import { temporaryDir } from '../support/dirs/temporary.ts'
import { needLinux } from '../support/linux.ts'
import { part } from '../support/part.ts'
import { BIN } from '../support/run-bin.ts'
import { blocksOf, exampleDir } from '../support/shown-commands.ts'

test('the pipes of the cookbook give what the files give', async () => {
  needLinux()
  const block = blocksOf('docs/cookbook.md').find(({ text }) => text.startsWith('kubectl exec'))
  const [, cat = '', tar = ''] = (block?.text ?? '')
    .replaceAll('/var/lib/kafka/', '')
    .split('kubectl exec kafka-0 -- ')
  const dir = exampleDir('data')
  expect(await dir.run(cat)).toBe(
    await dir
      .run('kafkats read data/orders-0/450 --last 1')
      .then(
        (record) => `Note: /dev/stdin gets its base offset 450 from its first batch\n${record}`,
      ),
  )
  expect(await dir.run(tar)).toMatch(
    /^1 partition, 5 segments, 80 batches, 2,000 records.*\nIntact$/,
  )
  expect(dir.exitStatus).toBe(0)
})

const PIPES: readonly (readonly [line: string, output: RegExp, status: number])[] = [
  ['kafkats read <(cat data/orders-0/*450.log) -n 1', /^450 /m, 0],
  ['kafkats diff <(tar -c data) <(tar -cz data)', /partitions are the same/, 0],
  ['tar -c data | kafkats read /dev/stdin/orders-0 --count', /^2000$/, 0],
  [
    'tar -czf attachment data && ln -s attachment link && kafkats read link/orders-0 --count',
    /^2000$/,
    0,
  ],
  ['kafkats verify - < <(tar -c data/orders-0 | head -c 99999)', /is truncated/, 3],
  ['kafkats verify - < data', /standard input is a directory/, 2],
  ['kafkats read <(yes)', /is text/, 1],
]

test.each(part(PIPES, 3))('%s', async (line, output, status) => {
  needLinux()
  const dir = exampleDir('data')
  expect(await dir.run(line)).toMatch(output)
  expect(dir.exitStatus).toBe(status)
})

test('a signal ends the wait for a stream, and leaves no file', async () => {
  needLinux()
  const TMPDIR = temporaryDir()
  const child = spawn(process.execPath, [BIN, 'verify', '-'], { env: { ...process.env, TMPDIR } })
  // No pipe holds so much, so the command has begun to store it when the write is done.
  await new Promise((resolve) => child.stdin.write(Buffer.alloc(4 * 1024 * 1024, 1), resolve))
  child.kill('SIGTERM')
  expect(await once(child, 'exit')).toEqual([null, 'SIGTERM'])
  expect(readdirSync(TMPDIR)).toEqual([])
})
