/**
 * Clients copy a topic in transactions, two or three in a group, while clients and the broker are killed again and again. Then
 * `verify` must find nothing, and each copy must have each record of the topic once, in the same order.
 *
 *   node test/campaigns/exactly-once-campaign.ts [rounds]       28 unless given; SEED=n repeats a campaign's random moments
 *
 * Needs what `npm run test:interop` needs. CAMPAIGN_LOG=1 prints what the clients complain about.
 */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { ExactlyOnceCampaign } from '../interop/serve/exactly-once/campaign.ts'
import { randomNumbers } from '../../src/operations/bench/workload.ts'

const rounds = Number(process.argv[2] ?? 28)
const seed = Number(process.env['SEED'] ?? Date.now() % 1_000_000)
const directory = mkdtempSync(join(tmpdir(), 'kafkats-exactly-once-'))
const dir = join(directory, 'root')
for (const signal of ['SIGINT', 'SIGTERM'] as const) process.once(signal, () => process.exit(1))
const began = performance.now()
console.log(`exactly-once campaign: ${rounds} rounds, SEED=${seed}, ${dir}`)
const { records, kills } = await ExactlyOnceCampaign.run({
  dir,
  rounds,
  random: randomNumbers(seed),
  tell: (line) => console.log(line),
})
rmSync(directory, { recursive: true })
const killed = Array.from(kills, ([name, count]) => `${name} ${count}`)
const minutes = ((performance.now() - began) / 60_000).toFixed(1)
console.log(
  `${records} records, each once in all copies; ${rounds} rounds in ${minutes} minutes; killed: ${killed.join(', ')}`,
)
