import type { Command } from '@oclif/core'
import { cpSync, mkdirSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import Epochs from '../../../src/commands/epochs.ts'
import Offsets from '../../../src/commands/offsets.ts'
import Producers from '../../../src/commands/producers.ts'
import Recover from '../../../src/commands/recover.ts'
import Reindex from '../../../src/commands/reindex.ts'
import Segments from '../../../src/commands/segments.ts'
import Stats from '../../../src/commands/stats.ts'
import Transactions from '../../../src/commands/transactions.ts'
import { FIXTURES } from '../../support/fixtures.ts'
import { runCommand } from '../../support/run-command.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'

type CommandClass = abstract new (...args: never[]) => Command

const COMMANDS: readonly [name: string, command: CommandClass, flag?: string][] = [
  ['epochs', Epochs],
  ['offsets', Offsets],
  ['producers', Producers],
  ['recover', Recover, '--dry-run'],
  ['reindex', Reindex, '--dry-run'],
  ['segments', Segments],
  ['stats', Stats],
  ['transactions', Transactions],
]

/** A log directory with copies of these partitions. */
function logDirWith(...names: readonly string[]): string {
  const logDir = join(temporaryDir(), 'root')
  mkdirSync(logDir)
  for (const name of names) {
    cpSync(join(FIXTURES, 'broker-4.1.0', name), join(logDir, name), { recursive: true })
  }
  return logDir
}

test.each(COMMANDS)(
  '%s --json prints a list for a log directory, however many partitions it holds',
  async (_, command, flag = '--json') => {
    const names = ['keyed-0', 'payments-0']
    const json = async (...paths: string[]): Promise<unknown> =>
      JSON.parse((await runCommand(command, [...paths, flag, '--json'])).stdout)
    const named = (count: number): unknown[] =>
      names.slice(0, count).map(
        (name) =>
          expect.objectContaining({
            partition: expect.stringContaining(name) as string,
          }) as unknown,
      )
    const one = logDirWith('keyed-0')
    const two = logDirWith(...names)
    expect(await json(one)).toEqual(named(1))
    expect(await json(two)).toEqual(named(2))
    expect(await json(join(two, 'keyed-0'), join(two, 'payments-0'))).toEqual(named(2))
    expect(await json(join(two, 'keyed-0'))).not.toEqual(named(1))
  },
)
