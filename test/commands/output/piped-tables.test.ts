import { cpSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { FIXTURES } from '../../support/fixtures.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { commandNamed } from '../../support/readers.ts'
import { runCommand } from '../../support/run-command.ts'

const TOPIC = `_confluent-controlcenter-${'MonitoringStream-'.repeat(4)}changelog`

test.each(['topics', 'offsets', 'segments', 'producers'])(
  'in a pipe, %s has one line for each row unless a width is set',
  async (name) => {
    const logDir = temporaryDir()
    cpSync(join(FIXTURES, 'broker-4.1.0/payments-0'), join(logDir, `${TOPIC}-0`), {
      recursive: true,
    })
    const command = await commandNamed(name)
    const piped = await runCommand(command, [logDir], { columns: 'unset' })
    const [, , row, after] = piped.stdout.split('\n')
    expect(row).toMatch(new RegExp(`^${TOPIC}(-0)? +\\d`))
    expect(after).toBe('')
    const { stdout } = await runCommand(command, [logDir], { columns: 80 })
    expect(stdout.split('\n').filter((line) => line.length > 80)).toEqual([])
  },
)
