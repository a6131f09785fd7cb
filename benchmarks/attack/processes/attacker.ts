/**
 * Carries out one attack in a process of its own, at the port that its parent sends. It has a low priority: a real attacker does not
 * take the broker's cores.
 */
import { once } from 'node:events'
import { readdirSync } from 'node:fs'
import { constants, getPriority, setPriority } from 'node:os'
import { messageOf } from '../../../src/platform/system-errors.ts'
import { ALL_ATTACKS } from '../all.ts'

export interface AttackEnd {
  readonly outcome: string
  readonly hasFailed: boolean
}

const attack = ALL_ATTACKS.find(({ name }) => name === process.argv[2])
if (attack === undefined) throw new Error(`there is no attack ${process.argv[2]}`)
process.on('disconnect', () => process.exit())
process.send?.('ready')
const [port] = (await once(process, 'message')) as [number]
const { PRIORITY_LOW } = constants.priority
const priority = Math.min(PRIORITY_LOW, getPriority() + PRIORITY_LOW)
// On Linux each thread has its own.
for (const thread of attack.startsBrokers ? [] : readdirSync('/proc/self/task')) {
  setPriority(Number(thread), priority)
}
const end = await attack.run(port, process.argv[3] ?? '').then(
  (outcome) => ({ outcome, hasFailed: false }),
  (error: unknown) => ({ outcome: `failed: ${messageOf(error)}`, hasFailed: true }),
)
process.send?.(end satisfies AttackEnd)
