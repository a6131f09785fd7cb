import { expect, onTestFinished, test } from 'vitest'
import Append from '../../src/commands/append.ts'
import Groups from '../../src/commands/groups.ts'
import Mirror from '../../src/commands/mirror.ts'
import Read from '../../src/commands/read.ts'
import { temporaryDir } from '../support/dirs/temporary.ts'
import { KafkaBroker } from '../support/kafka/broker.ts'
import { freePort } from '../support/kafka/free-port.ts'
import { runCommand } from '../support/run-command.ts'
import { tcpProxy } from '../support/server/tcp-proxy.ts'
import { succeeds } from '../support/succeeds.ts'

async function started(options: Parameters<typeof KafkaBroker.format>[1]): Promise<string> {
  const broker = await KafkaBroker.format(temporaryDir(), options)
  onTestFinished(() => broker.kill())
  await broker.start()
  return broker.bootstrap
}

test('a Kafka whose address another Kafka advertises is only asked who it is', async () => {
  const port = await freePort()
  const toOther = await tcpProxy(() => port)
  const [other, wanted] = await Promise.all([
    started({ port }),
    started({ settings: [`advertised.listeners=PLAINTEXT://${toOther.address}`] }),
  ])
  await succeeds(Append, '-b', other, '--topic=orders', '--value=old')

  // The append creates the topic in the wanted cluster, so the later commands find it there.
  for (const [command, ...argv] of [
    [Append, '--value=new'],
    [Read],
    [Groups, '--group=g', '--reset-offsets', '--to-offset=0', '--execute'],
    [Mirror, temporaryDir(), '--once', '--keep=0'],
  ] as const) {
    const run = await runCommand(command, [...argv, '-b', wanted, '--topic=orders'])
    expect([run.exitStatus, run.stderr.replaceAll(/\s+/g, ' ')], command.name).toEqual([
      1,
      expect.stringContaining(`${toOther.address} leads to another cluster than ${wanted}`),
    ])
  }
  expect(toOther.requests).toEqual(new Set(['ApiVersions', 'Metadata']))
  expect(await succeeds(Read, '-b', other, '--topic=orders', '--template=%s')).toBe('old')
})
