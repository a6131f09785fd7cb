import { cpSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it } from 'vitest'
import Append from '../../../src/commands/append.ts'
import Erase from '../../../src/commands/erase.ts'
import Read from '../../../src/commands/read.ts'
import { logFileName, REPLACED_TOPICS_DIR } from '../../../src/storage/index.ts'
import { dirState } from '../../support/dirs/state.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { runCommand } from '../../support/run-command.ts'
import { succeeds } from '../../support/succeeds.ts'

/** Each log has one record with the key a, and one with the key e. */
const VALUES = {
  'orders-0': ['{"user":"ann","status":"paid","id":5}', '{"user":"eve","status":"open","id":6}'],
  'visits-0': ['{"key":"ann","id":"5"}', '{"key":"eve","id":"6"}'],
  '__consumer_offsets-0': ['ann', 'eve'],
  'words-0': ['ann', 'eve'],
  outbox: ['{"user":"ann"}', '{"user":"eve"}'],
}
const LOGS = Object.keys(VALUES)
const original = temporaryDir()
for (const [name, [ann, eve]] of Object.entries(VALUES)) {
  const dir = join(temporaryDir(), 't-0')
  await runCommand(Append, [dir, '-K', '|'], { stdin: `a|${ann}\ne|${eve}` })
  cpSync(dir, join(original, name), { recursive: true })
}

function newLogDir(): string {
  const logDir = temporaryDir()
  cpSync(original, logDir, { recursive: true })
  return logDir
}

const keysIn = (dir: string): Promise<string> =>
  succeeds(Read, dir, '--template=%k', '--decoder=none')

async function erasedIn(logDir: string): Promise<string[]> {
  const erased = []
  for (const name of LOGS) if ((await keysIn(join(logDir, name))) === 'a') erased.push(name)
  return erased
}

it.each([
  ['--topic=orders --topic=words --key=e', ['orders-0', 'words-0']],
  ['--topic=.* --key=e', ['orders-0', 'visits-0', 'words-0', 'outbox']],
  ['--topic=v.* --topic=__consumer_offsets --key=e', ['visits-0', '__consumer_offsets-0']],
  ['--topic=orders,visits --where=user=eve', ['orders-0']],
  ['--topic=orders,visits --where=key=eve', ['visits-0']],
  ['--topic=orders,visits --where=id=6', ['orders-0', 'visits-0']],
])('%s erases from %j, and nothing in a second run', async (flags, logs) => {
  const logDir = newLogDir()
  const argv = [logDir, ...flags.split(' '), '--no-backup']
  await succeeds(Erase, ...argv)
  expect(await erasedIn(logDir)).toEqual(logs)
  expect(await succeeds(Erase, ...argv)).toMatch(/^No record/)
})

it('a plan counts the records once, and leaves offsets and files to --verbose', async () => {
  const logDir = newLogDir()
  const argv = [logDir, '--topic=orders,words', '--key=e', '--dry-run']
  const lines = (await succeeds(Erase, ...argv)).replaceAll(join(logDir, '/'), '').split('\n')
  expect(lines.slice(0, 4)).toEqual([
    '2 records would be erased:',
    '  orders-0  1',
    '  words-0   1',
    'Nothing was touched. --verbose lists the files that would change.',
  ])
  const verbose = await succeeds(Erase, ...argv, '--verbose')
  expect(verbose).toMatch(/words-0: 1 record would be erased, at offset 1\.\s+Files that would/)
})

it.each([
  ['--topic=orders --topic=lost --key=e', 'no records of the topic lost'],
  ['--topic=orders --topic=x.* --key=e', 'no topic that matches "x.*"'],
  ['--topic=__.* --key=e', 'leaves out the internal topics'],
  ['--topic=orders,visits --where=status!=paid', 'in visits, --where selects records that lack'],
  ["--topic=orders,visits --where=id='6'", 'in orders, id is compared with a text'],
  ['--topic=orders,words --where=user=eve', 'no value of words is JSON'],
])('refuses %s, and changes no topic', async (flags, cause) => {
  const logDir = newLogDir()
  const before = dirState(logDir)
  const { exitStatus, stderr } = await runCommand(Erase, [logDir, ...flags.split(' ')])
  expect([exitStatus, stderr]).toEqual([2, expect.stringContaining(cause)])
  expect(dirState(logDir)).toEqual(before)
})

it.each([
  ['user=eve', 'avro and words', 'orders,outbox,visits', ['orders-0', 'outbox']],
  ['status!=paid', 'avro, outbox, visits and words', 'orders', ['orders-0']],
])('names at once all topics that refuse %s, and the others', async (where, own, others, logs) => {
  const logDir = newLogDir()
  await succeeds(
    Append,
    join(logDir, 'avro-0'),
    '--value-encoding=hex',
    '--value=000000000106657665',
  )
  const argv = [logDir, `--where=${where}`, '--no-backup']
  const { stderr } = await runCommand(Erase, [...argv, '--topic=.*'])
  expect(stderr.replaceAll(/\s+/g, ' ')).toContain(
    `${own} need commands of their own; for the other topics, give --topic ${others} `,
  )
  await succeeds(Erase, ...argv, `--topic=${others}`)
  expect(await erasedIn(logDir)).toEqual(logs)
})

it('changes no topic if the last one is damaged', async () => {
  const logDir = newLogDir()
  await succeeds(Append, join(logDir, 'words-0'), '--key=z', '--value=z')
  const path = join(logDir, 'words-0', logFileName(0n))
  writeFileSync(path, readFileSync(path).fill(1, 30, 34))
  const before = dirState(logDir)
  expect((await runCommand(Erase, [logDir, '--topic=.*', '--key=e', '--yes'])).exitStatus).toBe(3)
  expect(dirState(logDir)).toEqual(before)
})

it('notes the one topic that loses every record', async () => {
  const argv = [newLogDir(), '--topic=orders,visits', '--where=user IS NOT NULL']
  expect((await runCommand(Erase, argv)).stderr).toContain('in orders, --where selects every')
})

it('names the topics whose keys need a decoder, and the others', async () => {
  const logDir = newLogDir()
  const avro = ['--key-encoding=hex', '--key=00000000010278', '--value=1']
  for (const name of ['avro-0', 'zebra-0']) await succeeds(Append, join(logDir, name), ...avro)
  await succeeds(Append, join(logDir, 'json-0'), '--key={"id":"x"}', '--value=1')
  const before = dirState(logDir)
  const { exitStatus, stderr } = await runCommand(Erase, [logDir, '--topic=.*', '--key=e', '--yes'])
  const others = 'json,orders,outbox,visits,words'
  expect([exitStatus, stderr.replaceAll(/\s+/g, ' ')]).toEqual([
    2,
    expect.stringContaining(
      `avro and zebra need commands of their own; for the other topics, give --topic ${others} `,
    ),
  ])
  expect(dirState(logDir)).toEqual(before)
  await succeeds(Erase, logDir, `--topic=${others}`, '--key=e', '--no-backup')
})

it('names the topics whose values need a decoder, although others have matches', async () => {
  const logDir = newLogDir()
  await succeeds(Append, join(logDir, 'counts-0'), '--value-encoding=hex', '--value=00000005')
  expect(await succeeds(Erase, logDir, '--topic=.*', '--value-regex=eve', '--dry-run')).toMatch(
    /no record of counts matches[^]*--value-decoder\s+int/,
  )
})

it('erases from the earlier copies of each chosen topic, also of one that is gone', async () => {
  const logDir = newLogDir()
  const earlier = ['orders', 'old', 'words'].map((topic) => {
    const dir = join(logDir, REPLACED_TOPICS_DIR, topic, '20260101T000000Z', `${topic}-0`)
    mkdirSync(dir, { recursive: true })
    cpSync(join(logDir, 'orders-0'), dir, { recursive: true })
    return dir
  })
  await succeeds(Erase, logDir, '--topic=o.*', '--key=e', '--no-backup')
  const keys = []
  for (const dir of earlier) keys.push(await keysIn(dir))
  expect(keys).toEqual(['a', 'a', 'ae'])
})

it('fails for a stray directory of a chosen topic whose partition is not here', async () => {
  const logDir = newLogDir()
  const strays = ['orders-1', 'gone-0'].map((name) =>
    join(logDir, `${name}.${'0'.repeat(32)}-stray`),
  )
  for (const stray of strays) cpSync(join(logDir, 'orders-0'), stray, { recursive: true })
  const named = async (...flags: string[]): Promise<unknown[]> => {
    const run = await runCommand(Erase, [logDir, ...flags, '--key=e', '--no-backup'])
    return [run.exitStatus, ...strays.filter((it) => run.stderr.includes(`still in ${it}: `))]
  }
  expect(await named('--topic=orders', '--partition=0')).toEqual([0])
  expect(await named('--topic=orders')).toEqual([1, strays[0]])
  expect(await named('--topic=.*')).toEqual([1, ...strays])
})
