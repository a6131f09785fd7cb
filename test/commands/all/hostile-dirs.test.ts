import type { Command } from '@oclif/core'
import { join } from 'node:path'
import { describe, expect, it } from 'vitest'
import { lookingLines } from '../../support/command-lines.ts'
import { HOSTILE, makeHostile } from '../../support/dirs/hostile.ts'
import { FIXTURES } from '../../support/fixtures.ts'
import { runCommand } from '../../support/run-command.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'

type CommandClass = abstract new (...args: never[]) => Command

async function commandOf(id: string): Promise<CommandClass> {
  const found = (await import(`../../../src/commands/${id}.ts`)) as {
    readonly default: CommandClass
  }
  return found.default
}

/** `test/campaigns/fuzz-commands.ts` gives many more such directories to the program, and measures it. */
describe.each(Object.entries(HOSTILE))('%s', (name, make) => {
  const hasBadRecords = /^a (batch|record|payload) /.test(name)
  const isDamaged = hasBadRecords || name.startsWith('side files')

  /** The other commands may or may not look at the damaged part. */
  function rightStatuses(id: string, argv: readonly string[]): number[] {
    if (id === 'diff') return [4]
    // No directory has right indexes.
    if (['dump-index', 'reindex'].includes(id)) return [3]
    if (id === 'recover') return [argv.includes('--salvage') ? 0 : 3]
    // The markers of a lone segment may be in other files, so its records are only printed.
    if (name.endsWith('open transactions') && (id === 'export' || argv.includes('--count')))
      return [2]
    if (['read', 'export', 'stats'].includes(id)) return [hasBadRecords ? 3 : 0]
    if (!isDamaged) return [0]
    return argv.some((word) => word.startsWith('--deep')) ? [3] : [0, 3]
  }

  it('ends every command with an answer or an error that was raised on purpose', async () => {
    const dir = join(temporaryDir(), 'orders-0')
    makeHostile(dir, make())
    for (const [id = '', ...argv] of lookingLines(dir, join(FIXTURES, 'broker-4.1.0/keyed-0'))) {
      const { output, exitStatus } = await runCommand(await commandOf(id), argv)
      const line = [id, ...argv].join(' ')
      const isUnexpected = output.includes('This is unexpected')
      expect({ line, isUnexpected }).toEqual({ line, isUnexpected: false })
      expect(rightStatuses(id, argv), line).toContain(exitStatus)
      // Of some kilobytes of input. Some lines name the file, and the length of its path is chance.
      const tooLong = output.replaceAll(dir, '').length > 500_000
      expect({ line, tooLong }).toEqual({ line, tooLong: false })
    }
  })
})
