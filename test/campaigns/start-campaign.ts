/**
 * Changes the log directory of a stopped broker a little, starts a real Kafka on it, and asks `verify` whether one starts: it must say
 * `fatal` of exactly those on which Kafka does not.
 *
 *   node test/campaigns/start-campaign.ts [roots]      100 unless given; SEED=n repeats a campaign
 *
 * ONLY=n takes the root of that number alone and keeps it. It exits with 1 if they disagree about one.
 */
import { cpSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { seededRandom } from '../support/fault-file-system.ts'
import { makeNeighbour } from '../support/dirs/neighbours.ts'
import { makeLogDir } from '../support/kafka/broker-states.ts'
import { KafkaOracle } from '../support/kafka/oracle.ts'
import { nodeSettings } from '../support/kafka/node-settings.ts'
import { verified } from '../support/verified.ts'

const ROOTS = Number(process.argv[2] ?? 100)
const SEED = Number(process.env['SEED'] ?? 1)
const ONLY = process.env['ONLY'] === undefined ? undefined : Number(process.env['ONLY'])
const START_MS = 30_000

const dir = mkdtempSync(join(tmpdir(), 'kafkats-starts-'))
const brokers = await KafkaOracle.start('BrokerStarts')
const tally = { started: 0, refused: 0, late: 0, reported: 0 }

const numbers = ONLY === undefined ? Array.from({ length: ROOTS }, (_, i) => i) : [ONLY]
try {
  for (const n of numbers) {
    const random = seededRandom(SEED * 1_000_003 + n)
    const logDir = join(dir, String(n), 'data')
    makeLogDir(logDir)
    if (random() < 0.5) rmSync(join(logDir, '.kafka_cleanshutdown'))
    const changes = makeNeighbour(logDir, random)
    if (ONLY !== undefined) cpSync(logDir, `${logDir}-before`, { recursive: true })
    const fatal = verified([logDir]).findings.filter(({ severity }) => severity === 'fatal')
    const props = await nodeSettings([logDir])
    const answer = await brokers.ask({ cmd: 'start', props, timeoutMs: START_MS })
    const starts = answer['started'] === true
    if (ONLY === undefined) rmSync(join(dir, String(n)), { recursive: true, force: true })
    if (!starts && String(answer['reason']).startsWith('it has not started in time')) {
      tally.late++
      continue
    }
    if (starts) tally.started++
    else tally.refused++
    if (starts === (fatal.length === 0)) continue
    tally.reported++
    console.log(`${n}: ${changes.join('\n  ')}`)
    for (const { code, message } of fatal) console.log(`  verify: ${code}: ${message}`)
    console.log(starts ? '  Kafka starts' : `  Kafka: ${String(answer['reason'])}`)
  }
} finally {
  await brokers.close()
  if (ONLY === undefined) rmSync(dir, { recursive: true, force: true })
  else console.log(`kept: ${dir}`)
}
const { started, refused, late, reported } = tally
console.log(
  `start campaign: SEED=${SEED}, ${numbers.length} roots, ${started} on which Kafka started, ${refused} on which it did not, ${late} too slow to tell, ${reported} reported`,
)
if (reported > 0) process.exitCode = 1
