import { cpSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { copyTopicInMetadata } from './metadata-topic.ts'

const FIXTURES = fileURLToPath(new URL('../../../fixtures', import.meta.url))
const ORDERS_ID = 'AAAAAAAAQACAAAAAAAAAAQ'

/** The log directories that the examples name: that of a broker, a backup of it, and that of an older Kafka. */
export const EXAMPLE_DIRECTORIES = ['data', 'backup', 'old'] as const

/** Makes one of them in `parent`. Those of today's Kafka get a topic `orders`, which is a copy of `orders-none`. */
export function writeExampleDirectory(
  parent: string,
  name: (typeof EXAMPLE_DIRECTORIES)[number],
): void {
  const dir = join(parent, name)
  cpSync(join(FIXTURES, name === 'old' ? 'releases/1.1.1' : 'broker-4.1.0'), dir, {
    recursive: true,
  })
  if (name === 'old') return
  cpSync(join(dir, 'orders-none-0'), join(dir, 'orders-0'), { recursive: true })
  writeFileSync(join(dir, 'orders-0/partition.metadata'), `version: 0\ntopic_id: ${ORDERS_ID}`)
  copyTopicInMetadata(dir, 'orders-none', { name: 'orders', topicId: ORDERS_ID })
  writeFileSync(join(dir, '.kafka_cleanshutdown'), '{"version":0,"brokerEpoch":5}')
  for (const checkpoint of ['recovery-point', 'replication', 'log-start']) {
    const path = join(dir, `${checkpoint}-offset-checkpoint`)
    writeFileSync(path, withOrders(readFileSync(path, 'utf8')))
  }
}

/** A checkpoint in which `orders` has what `orders-none` has. */
function withOrders(checkpoint: string): string {
  const [version, , ...lines] = checkpoint.trimEnd().split('\n')
  const copied = lines.filter((line) => line.startsWith('orders-none '))
  const all = [...lines, ...copied.map((line) => line.replace('orders-none', 'orders'))]
  return `${[version, all.length, ...all].join('\n')}\n`
}
