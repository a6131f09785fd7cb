/** Runs one scenario in a process of its own, against the port that its parent sends. */
import { once } from 'node:events'
import { readdirSync } from 'node:fs'
import { constants, getPriority, setPriority } from 'node:os'
import { messageOf } from '../../../../src/base/platform/system-errors.ts'
import type { Scenario } from '../scenario.ts'

export interface ScenarioEnd {
  readonly outcome: string
  readonly hasFailed: boolean
}

const [catalogue = '', wanted, logDir = ''] = process.argv.slice(2)
const { SCENARIOS } = (await import(catalogue)) as { readonly SCENARIOS: readonly Scenario[] }
const scenario = SCENARIOS.find(({ name }) => name === wanted)
if (scenario === undefined) throw new Error(`there is no scenario ${wanted}`)
process.on('disconnect', () => process.exit())
process.send?.('ready')
const [[port, httpPort]] = (await once(process, 'message')) as [[number, number]]
const { PRIORITY_LOW } = constants.priority
const priority = Math.min(PRIORITY_LOW, getPriority() + PRIORITY_LOW)
// On Linux each thread has its own.
for (const thread of process.argv.includes('--low-priority')
  ? readdirSync('/proc/self/task')
  : []) {
  setPriority(Number(thread), priority)
}
const end = await scenario.run(port, logDir, httpPort).then(
  (outcome) => ({ outcome, hasFailed: false }),
  (error: unknown) => ({ outcome: messageOf(error), hasFailed: true }),
)
process.send?.(end satisfies ScenarioEnd)
