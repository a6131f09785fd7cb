import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import Append from '../../../src/commands/append.ts'
import Import from '../../../src/commands/import.ts'
import { startBroker } from '../../../src/server/index.ts'
import type { ErrorJson } from '../../../src/sources/error-json.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { runCommand } from '../../support/run-command.ts'

const LIMIT = '--config=max.message.bytes=20000'
const VALUES = Array.from({ length: 5000 }, (_, i) => (i === 4710 ? 'x'.repeat(30_000) : `v${i}`))

async function refusal(command: typeof Append | typeof Import, argv: string[]): Promise<ErrorJson> {
  const { stdout, exitStatus } = await runCommand(command, [...argv, '--json'])
  expect(exitStatus, stdout).toBe(1)
  return (JSON.parse(stdout) as { error: ErrorJson }).error
}

it.each([
  ['--input=lines', Append, VALUES],
  ['--input=ndjson', Append, VALUES.map((value) => JSON.stringify({ value }))],
  ['--format=csv', Import, ['value', '"two', 'lines"', ...VALUES.slice(3)]],
  ['--format=console', Import, VALUES.map((value) => `CreateTime:1767225600000\t${value}`)],
])('with %s, every destination names the line that is too large', async (flag, command, lines) => {
  const dir = temporaryDir()
  const file = join(dir, 'input')
  writeFileSync(file, lines.join('\n'))
  const brokerConfig = { 'message.max.bytes': '20000', 'num.partitions': '3' }
  const broker = await startBroker({ dir: temporaryDir(), port: 0, brokerConfig })
  onTestFinished(() => broker.close())
  for (const to of [
    [join(dir, 'a-0'), LIMIT],
    [join(dir, 'b-0'), '--config=segment.bytes=20000'],
    [join(dir, 'root'), '--topic=t', '--partitions=3', LIMIT],
    [`--bootstrap-server=127.0.0.1:${broker.address.port}`, '--topic=t', '--compression=none'],
  ]) {
    const error = await refusal(command, [...to, flag, file])
    expect(error.message).toContain(`${file}, line 4711: the record is too large`)
    expect([error.file, error.position, error.offset]).toEqual([file, undefined, undefined])
    expect(error.hint).not.toContain('smaller')
  }
})

it('names the position of an encoded batch that is too large', async () => {
  const dir = temporaryDir()
  await runCommand(Append, [join(dir, 'a-0')], { stdin: `a\n${VALUES[4710]}` })
  const file = join(dir, 'a-0', `${'0'.repeat(20)}.log`)
  const error = await refusal(Append, [
    join(dir, 'b-0'),
    file,
    '--input=batches',
    '--as=coordinator',
    LIMIT,
  ])
  expect(error).toMatchObject({ file, position: 69, offset: 1, kafkaError: 'MESSAGE_TOO_LARGE' })
})

it('names an invalid record', async () => {
  const argv = [join(temporaryDir(), 'a-0'), '--value=a', '--config=cleanup.policy=compact']
  expect((await refusal(Append, argv)).message).toMatch(/^value 1: the record has no key/)
})
