import type { Scenario } from '../overload/scenario.ts'
import { COMPACTION } from './compaction.ts'
import { DISK_FAULTS } from './disk-faults.ts'
import { ELECTIONS } from './elections.ts'
import { KILLS } from './kills.ts'
import { LOG_DIRECTORIES } from './log-directories.ts'

/** Each name begins with that of its file. */
export const SCENARIOS: readonly Scenario[] = Object.entries({
  kills: KILLS,
  compaction: COMPACTION,
  'disk-faults': DISK_FAULTS,
  elections: ELECTIONS,
  'log-directories': LOG_DIRECTORIES,
}).flatMap(([subject, scenarios]) =>
  scenarios.map((scenario) => ({ ...scenario, name: `${subject}: ${scenario.name}` })),
)
