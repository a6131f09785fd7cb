/**
 * Runs brokers through kills, compaction, failing disks, elections and restored copies, and checks that no acknowledged
 * record or offset is lost, and that no aborted or deleted one comes back. The scenarios are in `loss/`.
 *
 *   node test/campaigns/loss-campaign.ts [--list] [TEXT ...]      those whose name contains a TEXT; all unless given
 *
 * It needs Linux and prlimit, and strace for the system calls that fail. It exits with 1 if a scenario fails.
 */
import { parseArgs } from 'node:util'
import { measure } from './overload/measure.ts'
import { kafkats } from './overload/processes/targets.ts'
import { devBundle } from '../../scripts/dev-bundle.js'
import { SCENARIOS } from './loss/catalogue.ts'

const CATALOGUE = new URL('loss/catalogue.ts', import.meta.url)

const { values, positionals } = parseArgs({
  options: { list: { type: 'boolean' } },
  allowPositionals: true,
})
const chosen = SCENARIOS.filter(
  ({ name }) => positionals.length === 0 || positionals.some((text) => name.includes(text)),
)
const unknown = positionals.find((text) => !chosen.some(({ name }) => name.includes(text)))
if (unknown !== undefined) {
  console.error(`no scenario has "${unknown}" in its name; --list prints them`)
  process.exit(2)
}
for (const scenario of chosen) {
  console.log(scenario.name)
  if (values.list === true) continue
  const start = kafkats(devBundle(), { profile: false })
  const setup = { catalogue: CATALOGUE, start, judgesTimes: false }
  const { outcome, hasFailed } = await measure(scenario, setup)
  console.log(`  ${hasFailed ? 'FAILED: ' : ''}${outcome}`)
  if (hasFailed) process.exitCode = 1
}
