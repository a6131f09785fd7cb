import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { run } from '../../docs/examples/library.ts'
import { run as send } from '../../docs/examples/transfer.ts'
import * as engine from '../../src/index.ts'
import * as operations from '../../src/operations/index.ts'
import * as server from '../../src/server/index.ts'
import { temporaryDir } from '../support/dirs/temporary.ts'
import { ROOT } from '../support/shown-commands.ts'

test('the example of docs/reference/library.md runs as it stands', () => {
  const dir = temporaryDir()
  const lines: string[] = []
  run(dir, (line) => lines.push(line))
  expect(lines).toEqual([
    'appended offsets 0 to 2',
    '1 bob: 1 pear',
    '2 alice: 2 plums',
    '3 records, lz4, crc true',
    'KAFKATS_OFFSET_OUT_OF_RANGE OFFSET_OUT_OF_RANGE',
  ])
  lines.length = 0
  run(dir, (line) => lines.push(line))
  expect(lines[0]).toBe('appended offsets 3 to 5')
})

test('the example that sends what a fetch found runs as it stands', async () => {
  const lines: string[] = []
  await send(temporaryDir(), (line) => lines.push(line))
  expect(lines).toEqual([
    '4 bytes of head before 144 of batches',
    '1 two',
    '2 three',
    'KAFKATS_CONNECTION_LOST',
  ])
})

test('the reference names every exported value', () => {
  const page = readFileSync(join(ROOT, 'docs/reference/library.md'), 'utf8')
  const names = [...Object.keys(engine), ...Object.keys(operations)]
  expect(names).toContain('openLog')
  expect(names.filter((name) => !page.includes(`\`${name}\``))).toEqual([])
})

test('the reference of the test broker names every value of kafkats/server', () => {
  const page = readFileSync(join(ROOT, 'docs/reference/test-broker.md'), 'utf8')
  expect(Object.keys(server).filter((name) => !page.includes(`\`${name}`))).toEqual([])
})
