import type { Command, Interfaces } from '@oclif/core'
import { writeFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import Append from '../../src/commands/append.ts'
import Copy from '../../src/commands/copy.ts'
import Read from '../../src/commands/read.ts'
import { commandClasses } from '../support/command-classes.ts'
import { inDir } from '../support/dirs/current.ts'
import { dirState } from '../support/dirs/state.ts'
import { temporaryDir } from '../support/dirs/temporary.ts'
import { runCommand } from '../support/run-command.ts'
import { succeeds } from '../support/succeeds.ts'

/** `help` has no flag with a value. */
const WITH_SEVERAL = [...(await commandClasses())].filter(
  ([id, { strict, args }]) => (!strict || Object.keys(args).length > 1) && id !== 'help',
)

/** What a command gets from its command line, or undefined if the parser refuses that. */
async function parsed(command: Command.Class, words: readonly string[]): Promise<unknown> {
  let result: unknown
  class Parsing extends (command as unknown as typeof Read) {
    override async run(): Promise<undefined> {
      const { argv, args, flags } = await this.parse(Parsing)
      result = { argv, args, flags }
      return undefined
    }
  }
  await runCommand(Parsing, words)
  return result
}

test.each(WITH_SEVERAL)('%s gets the same arguments wherever a flag stands', async (_, command) => {
  const flags = Object.entries<Interfaces.FlagInput[string]>({ ...command.flags })
  const required = flags.flatMap(([name, flag]) => (flag.required ? [`--${name}=-`] : []))
  const args = ['3', '1', '3', '2']
  let moved = 0
  for (const [name, flag] of flags) {
    // As in Kafka's tool, the words after --group are further groups.
    if (flag.type !== 'option' || (flag.multiple && !flag.multipleNonGreedy)) continue
    const others = required.filter((word) => word !== `--${name}=-`)
    const expected = await parsed(command, [...args, ...others, `--${name}`, '2'])
    if (expected === undefined) continue
    expect(expected).toMatchObject({ argv: args })
    const lines = [
      [`--${name}=2`, ...others, ...args],
      [`--${name}`, '2', ...others, '--', ...args],
      ...args.map((_, at) => [...args.toSpliced(at, 0, `--${name}`, '2'), ...others]),
    ]
    for (const line of lines) expect(await parsed(command, line), line.join(' ')).toEqual(expected)
    moved++
  }
  expect(moved).toBeGreaterThan(0)
})

test('copy fills a destination that is named like the topic, and leaves its source', () =>
  inDir(temporaryDir(), async () => {
    await succeeds(Append, 'backup/orders-0', '--value=saved')
    await succeeds(Append, 'orders/audit-0', '--value=other')
    const before = dirState('backup')
    await succeeds(Copy, '-t', 'orders', '--partitions=1', 'backup', 'orders')
    expect(dirState('backup')).toEqual(before)
    expect(await succeeds(Read, 'orders/orders-0', '--template=%s')).toBe('saved')
  }))

test('append takes its files as they were typed, also one that is the key or is repeated', () =>
  inDir(temporaryDir(), async () => {
    for (const name of ['a', 'b']) writeFileSync(name, name)
    await succeeds(Append, '--key', 'b', '--input', 'whole', 't-0', 'a', 'b', 'a')
    expect(await succeeds(Read, 't-0', '--template=%s')).toBe('aba')
  }))
