/** A command says each thing once. */
import { appendFileSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { Flags } from '@oclif/core'
import { expect, it } from 'vitest'
import { BaseCommand } from '../../src/cli/base/base-command.ts'
import { shellQuoted } from '../../src/base/text/shell-quoted.ts'
import { copyFixture, FIXTURES } from '../support/fixtures.ts'
import { temporaryDir } from '../support/dirs/temporary.ts'
import { adminOf } from '../support/follower.ts'
import { once } from '../support/mirrored.ts'
import { runLine } from '../support/readers.ts'
import { newTarget } from '../support/restore.ts'
import { runCommand } from '../support/run-command.ts'

const countOf = (text: string, part: string): number => text.split(part).length - 1
const inOneLine = (text: string): string => text.replaceAll('\n', ' ')

class Repeats extends BaseCommand {
  static override flags = { follow: Flags.boolean() }

  override async run(): Promise<void> {
    const { flags } = await this.parse(Repeats)
    await this.open([join(FIXTURES, 'broker-4.1.0/keyed-0')], flags)
    for (let n = 0; n < 3; n++) {
      this.note('a fact')
      this.reporting.onNote('an event')
    }
  }
}

it('a note is printed once, except for the events that a follower meets again', async () => {
  expect((await runCommand(Repeats, [])).stderr).toBe('Note: a fact\nNote: an event\n')
  const { stderr } = await runCommand(Repeats, ['--follow'])
  expect([countOf(stderr, 'a fact'), countOf(stderr, 'an event')]).toEqual([1, 3])
})

it('the repair of several partitions gives its advice once', async () => {
  const logDir = copyFixture('broker-4.1.0')
  rmSync(join(logDir, '.kafka_cleanshutdown'))
  const dirs = [0, 1, 2].map((n) => join(logDir, `keyed-${n}`))
  for (const dir of dirs) appendFileSync(join(dir, `${'0'.repeat(20)}.log`), 'torn')
  const { output } = await runLine(
    `recover ${dirs.map(shellQuoted).join(' ')} --yes --broker-is-stopped`,
  )
  const parts = ['A backup of', 'no valid record was lost', 'To undo this', 'files changed']
  expect(parts.map((part) => countOf(output, part))).toEqual([3, 3, 1, 0])
})

it('restore has one note for all partitions with an open transaction', async () => {
  const target = await newTarget()
  const { stderr } = await target.restore(copyFixture('crash'), '--dry-run')
  expect(countOf(inOneLine(stderr), 'they cannot be added')).toBe(1)
  expect(stderr).toContain('transactions in ledger-0 have not ended')
})

it('one note names all topics of which a mirror has set copies aside', async () => {
  const topics = ['a', 'b', 'c']
  const live = await newTarget({ topics: Object.fromEntries(topics.map((name) => [name, {}])) })
  for (const topic of topics) await live.broker.seed(topic, [{ value: 'v' }])
  const { root: logDir } = await once(live.broker, temporaryDir())
  const admin = await adminOf(live.bootstrap)
  await admin.deleteTopics({ topics })
  await admin.createTopics({ topics: topics.map((topic) => ({ topic })) })
  await once(live.broker, logDir)
  const notesOf = async (command: string): Promise<string> =>
    inOneLine((await runLine(`${command} ${shellQuoted(logDir)}`)).stderr)
  for (const command of ['read', 'offsets']) {
    const notes = await notesOf(command)
    expect(notes).toContain('earlier records of a, b and c are left out; see "kafkats info ')
    expect(countOf(notes, 'earlier')).toBe(1)
  }
  expect(countOf(await notesOf('info'), '"kafkats restore ')).toBe(3)
  const planned = inOneLine((await live.restore(logDir, '--dry-run')).stderr)
  expect(countOf(planned, '"kafkats restore ')).toBe(1)
  expect(planned).toContain('earlier records of b and c are left out')
})

it('the tables of a cluster have no empty column', async () => {
  const live = await newTarget({ topics: { t: {} } })
  await live.broker.seed('t', [{ value: 'v' }])
  await live.commit('g', 1n)
  const headOf = async (command: string): Promise<string | undefined> =>
    (await runLine(`${command} ${live.flags.join(' ')}`)).stdout.split('\n')[0]
  expect(await headOf('topics')).toMatch(/^topic +partitions +records +bytes +epoch +first/)
  expect(await headOf('groups')).toMatch(/^group +type +state +members +offsets +lag$/)
})
