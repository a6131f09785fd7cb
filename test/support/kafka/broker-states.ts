import type { BrokerState } from './broker-states/changes.ts'
import { FILE_NAMES, LOG_DIR_DIRS } from './broker-states/dir-entries.ts'
import { META_PROPERTIES, TWO_ROOTS } from './broker-states/identities.ts'
import { LOGS } from './broker-states/logs.ts'
import { CHECKPOINTS, SIDE_FILES } from './broker-states/side-files.ts'
import { METADATA_LOGS, METADATA_RECORDS } from './broker-states/metadata-log.ts'
import { SNAPSHOTS } from './broker-states/snapshots.ts'

export { type BrokerState, makeLogDir } from './broker-states/changes.ts'

export const BROKER_STATES: readonly BrokerState[] = [
  ...LOG_DIR_DIRS,
  ...FILE_NAMES,
  ...META_PROPERTIES,
  ...TWO_ROOTS,
  ...SIDE_FILES,
  ...SNAPSHOTS,
  ...METADATA_LOGS,
  ...METADATA_RECORDS,
  ...CHECKPOINTS,
  ...LOGS,
]

/** `count` of the states, chosen by `SEED`. */
export function someStates(states: readonly BrokerState[], count: number): readonly BrokerState[] {
  if (count >= states.length) return states
  const seed = Number(process.env['SEED'] ?? Date.now() % 2 ** 31)
  // Steps that share no factor with the number of states reach each of them once.
  let step = 1 + (seed % (states.length - 1))
  while (gcd(step, states.length) !== 1) step++
  return Array.from({ length: count }, (_, i) => states[(seed + i * step) % states.length]).filter(
    (state) => state !== undefined,
  )
}

function gcd(a: number, b: number): number {
  return b === 0 ? a : gcd(b, a % b)
}
