/**
 * Changes the directories that people reported (fixtures/cases) a little, lets commands look at what comes out, and one recover or
 * change it. Reports
 *
 * - an error that nobody raised on purpose, and an exit status that the README does not have;
 * - a command that only looks, and leaves other bytes, names or times;
 * - `verify` finding nothing wrong where recovery would remove valid records;
 * - a command that refuses to write, and has written;
 * - a recovery that leaves something to recover.
 *
 *   node test/campaigns/neighbour-campaign.ts [directories] [more cases ...]     1,000 directories unless given; SEED=n repeats a campaign
 *
 * ONLY=n runs the directory of that number alone and keeps it. It exits with 1 if something was reported.
 */
import { cpSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { seededRandom } from '../support/fault-file-system.ts'
import { faultsOver, reportedLogDirs, rootsIn } from '../support/dirs/faults-over.ts'
import { makeNeighbour } from '../support/dirs/neighbours.ts'

const DIRS = Number(process.argv[2] ?? 1000)
const SEED = Number(process.env['SEED'] ?? 1)
const ONLY = process.env['ONLY'] === undefined ? undefined : Number(process.env['ONLY'])

const dir = mkdtempSync(join(tmpdir(), 'kafkats-neighbours-'))
let reported = 0

const numbers = ONLY === undefined ? Array.from({ length: DIRS }, (_, i) => i) : [ONLY]
try {
  const sources = [
    ...reportedLogDirs(join(dir, 'cases')),
    ...process.argv.slice(3).flatMap(rootsIn),
  ]
  for (const n of numbers) {
    const random = seededRandom(SEED * 1_000_003 + n)
    const source = sources[Math.floor(random() * sources.length)] ?? ''
    const logDir = join(dir, String(n), 'root')
    cpSync(source, logDir, { recursive: true })
    const changes = makeNeighbour(logDir, random)
    const faults = await faultsOver(logDir, random)
    if (ONLY === undefined) rmSync(dirname(logDir), { recursive: true, force: true })
    if (faults.length === 0) continue
    reported++
    console.log(`${n}: ${source.slice(dir.length + 1)}\n  ${changes.join('\n  ')}`)
    for (const fault of faults) console.log(`  -> ${fault}`)
  }
} finally {
  if (ONLY === undefined) rmSync(dir, { recursive: true, force: true })
  else console.log(`kept: ${dir}`)
}
console.log(`neighbour campaign: SEED=${SEED}, ${numbers.length} directories, ${reported} reported`)
if (reported > 0) process.exitCode = 1
