import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { Kafka, logLevel } from 'kafkajs'
import { onTestFinished } from 'vitest'
import { PartitionChooser } from '../../src/operations/append/partition-chooser.ts'
import { partitionerOf } from '../../src/operations/append/partitioner.ts'
import { appendToTopic } from '../../src/operations/cluster/append.ts'
import { rowOf } from './input.ts'
import { BIN } from './run-bin.ts'

/** Runs `read --follow` of the topic `t` in a process of its own, which prints a value on each line. */
export function follow(bootstrap: string, ...argv: string[]) {
  return followWith(['--bootstrap-server', bootstrap, '--topic', 't', ...argv])
}

/** {@link follow} of any source. */
export function followWith(argv: readonly string[]) {
  const child = spawn(process.execPath, [BIN, 'read', '--follow', '--template', '%s\\n', ...argv], {
    env: { ...process.env, OCLIF_COLUMNS: '1000' },
  })
  onTestFinished(() => void child.kill('SIGKILL'))
  let [out, err] = ['', '']
  child.stdout.on('data', (text: Buffer) => (out += text.toString()))
  child.stderr.on('data', (text: Buffer) => (err += text.toString()))
  return {
    child,
    ended: once(child, 'close'),
    values: () => out.split('\n').slice(0, -1),
    stderr: () => err,
  }
}

/** Appends each value as a batch to the topic `t`; without a partition, to one partition after the other. */
export async function put(
  bootstrap: string,
  values: readonly string[],
  partition?: number,
  firstTimestamp = 0,
) {
  const { failure } = await appendToTopic(
    { bootstrap, topic: 't' },
    {
      partition,
      chooser: new PartitionChooser({ named: await partitionerOf('round-robin') }),
      batchBytes: 1,
      compressionType: 'none',
    },
    async (sink) => {
      for (const [index, value] of values.entries())
        sink.add(
          rowOf({
            timestamp: BigInt(firstTimestamp + index),
            key: null,
            value: Buffer.from(value),
          }),
        )
      await sink.flush()
    },
  )
  if (failure !== undefined) throw failure as Error
}

export async function adminOf(bootstrap: string) {
  const admin = new Kafka({ brokers: [bootstrap], logLevel: logLevel.NOTHING }).admin()
  await admin.connect()
  onTestFinished(() => admin.disconnect())
  return admin
}

export function numbered(count: number, before = '', length = 0): string[] {
  return Array.from({ length: count }, (_, i) => `${before}${i}`.padEnd(length, '.'))
}
