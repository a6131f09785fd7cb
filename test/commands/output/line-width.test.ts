import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import type { Command } from '@oclif/core'
import { copyFixture } from '../../support/fixtures.ts'
import { runCommand } from '../../support/run-command.ts'

/** Commands that look at a directory, with log directories and partitions that give them much to say. */
const ROOTS = ['broker-4.1.0', 'share-groups', 'quorum/changes', 'damaged/flip-mid-segment/before']
const COMMANDS = [
  ...['epochs', 'groups', 'info', 'metadata', 'offsets', 'producers'],
  ...['segments', 'stats', 'topics', 'transactions', 'verify'],
]

const paths = ROOTS.map((logDir) => copyFixture(logDir))

test.each(COMMANDS)('%s keeps to 80 columns', async (name) => {
  expect(readdirSync(join(import.meta.dirname, '../../../src/commands'))).toContain(`${name}.ts`)
  const module = (await import(`../../../src/commands/${name}.ts`)) as {
    readonly default: abstract new (...args: never[]) => Command
  }
  for (const path of paths) {
    const { output } = await runCommand(module.default, [path], { columns: 80 })
    const wide = output
      .split('\n')
      // A path is not broken, so that it can be copied.
      .filter((line) => [...line].length > 80 && !line.includes(path))
    expect(wide, path).toEqual([])
  }
})
