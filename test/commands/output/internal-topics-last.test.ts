import { cpSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it } from 'vitest'
import Offsets from '../../../src/commands/offsets.ts'
import Read from '../../../src/commands/read.ts'
import Segments from '../../../src/commands/segments.ts'
import Topics from '../../../src/commands/topics.ts'
import { FIXTURES } from '../../support/fixtures.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { runCommand } from '../../support/run-command.ts'

it("all commands over a log directory come to Kafka's own topics last", async () => {
  const logDir = temporaryDir()
  const names = ['keyed-0', 'trimmed-0', '__consumer_offsets-0', '__transaction_state-0']
  for (const name of [...names].sort()) {
    cpSync(join(FIXTURES, 'broker-4.1.0', name), join(logDir, name), { recursive: true })
  }
  const { stdout: records } = await runCommand(Read, [
    logDir,
    '-n',
    '1',
    '-t',
    '__transaction_state,__consumer_offsets',
    '-t',
    '.*',
  ])
  expect(records.match(/(?<=^==> ).*(?= <==$)/gm)).toEqual(names)
  for (const command of [Offsets, Segments]) {
    const { stdout } = await runCommand(command, [logDir])
    expect(stdout.match(/^\S+-0\b/gm)).toEqual(names)
  }
  const { stdout: topics } = await runCommand(Topics, [logDir, '--internal'])
  expect(topics.match(/^\w+(?= +1 )/gm)).toEqual(names.map((name) => name.slice(0, -2)))
})
