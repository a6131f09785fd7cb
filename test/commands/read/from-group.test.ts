import { cpSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, test } from 'vitest'
import Read from '../../../src/commands/read.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { FIXTURES } from '../../support/fixtures.ts'
import { withPieces } from '../../support/pieces.ts'
import { newTarget } from '../../support/restore.ts'
import { runCommand } from '../../support/run-command.ts'

const ROOT = join(FIXTURES, 'broker-4.1.0')

/** Partition 0 of `t` has the offsets 2 to 5, and partitions 1 and 2 have one record each. */
async function running() {
  const dir = temporaryDir()
  const cluster = await newTarget({ dir, topics: { t: { partitions: 3 } } })
  const partitions = [0, 0, 0, 0, 0, 0, 1, 2]
  await cluster.broker.seed(
    't',
    partitions.map((partition, index) => ({ partition, key: `k${partition}`, value: `v${index}` })),
  )
  await cluster.purge('2')
  for (const [group, offset] of Object.entries({ inside: 4n, below: 1n, end: 6n, beyond: 9n }))
    await cluster.commit(group, offset)
  return { ...cluster, dir }
}

describe.each(['cluster', 'disk'])('on a %s', (place) => {
  async function reader() {
    const cluster = await running()
    if (place === 'disk') await cluster.broker.close()
    const where = place === 'disk' ? [cluster.dir] : cluster.flags
    return (words: string) => {
      const output = words.includes('--count') ? [] : ['--template', '%p:%o ']
      return runCommand(Read, [...where, '--topic', 't', ...output, ...words.split(' ')])
    }
  }

  test('a read begins at the offsets of the group, and elsewhere at the log start', async () => {
    const read = await reader()
    const run = await read('--group inside')
    expect(run).toMatchObject({ stdout: '0:4 0:5 1:0 2:0 ', exitStatus: 0 })
    expect(run.stderr).toBe(
      'Note: the group inside has no offset in t-1 and t-2, so reading begins at the log start there\n',
    )
    for (const [words, stdout] of Object.entries({
      '--group inside --count': '4\n',
      '--group inside -p 0 --until-offset 5': '0:4 ',
      '--group inside --value-regex v[346]': '0:4 1:0 ',
      '--group inside --merge offset': '1:0 2:0 0:4 0:5 ',
      '--group inside -p 0 --follow --max-messages 2': '0:4 0:5 ',
      '--group end --latest-per-key': '1:0 2:0 ',
    }))
      expect(await read(words), words).toMatchObject({ stdout, exitStatus: 0 })
  })

  test('an offset outside the log moves to its nearest end, with one note', async () => {
    const read = await reader()
    for (const [words, stdout, note] of [
      ['below', '0:2 0:3 0:4 0:5 ', /^Note: .*offset 1 of t-0, below the log start.*\n$/],
      ['below --latest-per-key', '0:5 ', /^Note: .*below the log start.*\n$/],
      ['beyond', '', /^Note: .*offset 9 of t-0, beyond the log end.*\n$/],
      ['end', '', /^$/],
    ] as const) {
      const run = await read(`-p 0 --group ${words}`)
      expect(run, words).toMatchObject({ stdout, exitStatus: 0 })
      expect(run.stderr).toMatch(note)
    }
  })

  test('a mistyped group, and a second start, are refused', async () => {
    const read = await reader()
    expect((await read('--group insid')).stderr).toContain('there is no group insid')
    for (const words of ['insid', 'end --offset 3', 'end --last 1', 'end --timestamp -1h'])
      expect(await read(`--group ${words}`), words).toMatchObject({ stdout: '', exitStatus: 2 })
  })
})

test('a read neither looks up a coordinator, which creates a topic, nor joins or commits', async () => {
  const [fresh, used] = [await newTarget({ topics: { t: {} } }), await running()]
  const seen: string[] = []
  for (const { broker, flags } of [fresh, used]) {
    for (const api of ['FindCoordinator', 'JoinGroup', 'OffsetCommit'] as const)
      broker.intercept(api, () => (seen.push(api), 'pass'))
    for (const group of ['inside', 'missing'])
      await runCommand(Read, [...flags, '--topic', 't', '--group', group])
  }
  expect(seen).toEqual([])
  const typed = [...used.flags, '--topic', 't', '--group', 'inside', '--from-beginning']
  expect((await runCommand(Read, typed)).stderr).toContain('--group commits nothing')
})

test('a partition directory finds the group in its log directory', async () => {
  const partition = join(ROOT, 'payments-0')
  const { output } = await runCommand(Read, [partition, '--offset', '5'])
  expect((await runCommand(Read, [partition, '--group', 'txgroup'])).output).toBe(output)
  const alone = join(temporaryDir(), 'payments-0')
  cpSync(partition, alone, { recursive: true })
  const run = await runCommand(Read, [alone, '--group', 'txgroup'])
  expect(run).toMatchObject({ stdout: '', exitStatus: 2 })
})

test('offsets that are damaged or elsewhere are not taken for absent', async () => {
  const logDir = join(temporaryDir(), 'data')
  cpSync(ROOT, logDir, { recursive: true })
  const read = () => runCommand(Read, [logDir, '-t', 'payments', '--group', 'txgroup', '--count'])
  const file = join(logDir, '__consumer_offsets-0', '00000000000000000000.log')
  writeFileSync(file, readFileSync(file).fill(0xff, 70, 74))
  expect((await read()).exitStatus).toBe(3)
  rmSync(join(logDir, '__consumer_offsets-0'), { recursive: true })
  const run = await read()
  expect(run.stderr).toContain('are kept in __consumer_offsets-0')
  expect(run.stdout).toBe('')
})

test('the workers begin at the same offsets, and print the same header', async () => {
  const dir = temporaryDir()
  const cluster = await newTarget({ dir, topics: { t: { partitions: 2 } } })
  const indexes = Array.from({ length: 40 }, (_, index) => index)
  for (const index of indexes) {
    const record = { value: 'v'.repeat(5000), headers: { a: 'a', cause: `c${index}` } }
    await cluster.broker.seed(
      't',
      [0, 1].map((partition) => ({ ...record, partition })),
    )
  }
  await cluster.commit('g', 7n)
  await cluster.broker.close()
  const argv = [dir, '-t', 't', '--group', 'g', '--template', '%h{cause} ']
  const { result, passedBytes } = await withPieces(10_000, 'ahead', () => runCommand(Read, argv))
  expect(result.stdout).toBe([...indexes.slice(7), ...indexes].map((it) => `c${it} `).join(''))
  expect(passedBytes).toBeGreaterThan(0)
})

test('a share group is refused', async () => {
  const run = await runCommand(Read, [join(FIXTURES, 'share-groups'), '--group', 'g-share'])
  expect(run.stderr).toContain('is a share group')
  expect(run).toMatchObject({ stdout: '', exitStatus: 2 })
})
