import { spawn } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { createInterface } from 'node:readline'
import { setTimeout as sleep } from 'node:timers/promises'
import { withCluster } from '../../src/kafka/client/cluster.ts'
import { TopicAppender } from '../../src/operations/cluster/topic-appender.ts'
import { TableFiller } from '../../src/formats/input/table-filler.ts'
import { median } from '../peers/statistics.ts'
import { cpuSecondsOf } from '../serve/brokers.ts'
import type { Kafka, Topic } from './kafka.ts'
import type { Run } from './row.ts'

const PARTITIONS = 50
const SAMPLES = 31
const INTERVAL_MS = 100
const MAX_RECORDS = 600

let followed: Promise<Topic> | undefined

export function followedTopic(kafka: Kafka): Promise<Topic> {
  return (followed ??= kafka.empty(PARTITIONS))
}

/** Sends ten records a second while a command prints their values. `wall` is the median time from sending one to reading its line. */
export async function followDelay(
  [program = '', ...args]: readonly string[],
  kafka: Kafka,
): Promise<Run> {
  const { bootstrap, name } = await followedTopic(kafka)
  const child = spawn(program, args, { stdio: ['ignore', 'pipe', 'inherit'] })
  const delays: number[] = []
  createInterface(child.stdout).on('line', (line) => delays.push(performance.now() - Number(line)))
  try {
    await withCluster({ bootstrap }, async (cluster) => {
      const appender = await TopicAppender.open(cluster, name, { compressionType: 'none' })
      const filler = new TableFiller()
      for (let sent = 0; delays.length < SAMPLES; sent++) {
        if (sent === MAX_RECORDS)
          throw new Error(`${program} printed ${delays.length} of ${sent} records`)
        const now = Buffer.from(String(performance.now()))
        const record = { timestamp: BigInt(Date.now()), key: now, value: now }
        for (const rows of filler.rowsOf([record])) appender.add(rows)
        await Promise.all([appender.flush(), sleep(INTERVAL_MS)])
      }
    })
    const { pid = 0 } = child
    const [, kibibytes] = /VmHWM:\s*(\d+)/.exec(readFileSync(`/proc/${pid}/status`, 'utf8')) ?? []
    const megabytes = Math.round((Number(kibibytes) * 1024) / 1e6)
    return {
      wall: Math.round(10 * median(delays)) / 10_000,
      CPU: cpuSecondsOf(readFileSync(`/proc/${pid}/stat`, 'utf8')),
      megabytes,
    }
  } finally {
    child.kill('SIGKILL')
  }
}
