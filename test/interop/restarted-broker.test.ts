import { join } from 'node:path'
import { expect, test } from 'vitest'
import Append from '../../src/commands/append.ts'
import Read from '../../src/commands/read.ts'
import Recover from '../../src/commands/recover.ts'
import { temporaryDir } from '../support/dirs/temporary.ts'
import { KafkaBroker } from '../support/kafka/broker.ts'
import { runCommand } from '../support/run-command.ts'

test('the last record reads rightly after a restart of Kafka between two records', async () => {
  const broker = await KafkaBroker.format(temporaryDir())
  const dir = join(broker.root, 't-0')
  const last = () => runCommand(Read, [dir, '--last=1', '--template=%s'])
  for (const value of ['a', 'b']) {
    await broker.start()
    try {
      const flags = ['--bootstrap-server', broker.bootstrap, '--topic=t']
      expect(await runCommand(Append, flags, { stdin: value })).toMatchObject({ exitStatus: 0 })
      expect(await last()).toMatchObject({ exitStatus: 0, stdout: value })
    } finally {
      await broker.stop()
    }
    expect(await last()).toMatchObject({ exitStatus: 0, stdout: value })
  }
  expect(await runCommand(Recover, [broker.root, '--dry-run'])).toMatchObject({ exitStatus: 0 })
})
