/**
 * Makes every log directory of the fixtures unfit for work in each way of `test/support/dirs/unservable.ts`, lets every command that
 * writes, and a broker, work on a copy, and compares: one that refuses must leave every byte, name and time.
 *
 *   node test/campaigns/refusal-campaign.ts [root ...]      names below fixtures; all unless given
 *
 * It exits with 1 if something was touched.
 */
import { mkdtempSync, readdirSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { refusalsOf } from '../support/refusals.ts'
import { HARMS } from '../support/dirs/unservable.ts'

const FIXTURES = fileURLToPath(new URL('../../fixtures', import.meta.url))
const given = process.argv.slice(2)
const logDirs =
  given.length > 0
    ? given
    : [
        'broker-4.1.0',
        'cases/zeroed-first-segment',
        'cases/first-batch-below-its-segment',
        ...readdirSync(join(FIXTURES, 'releases')).map((name) => `releases/${name}`),
      ]

const dir = mkdtempSync(join(tmpdir(), 'kafkats-refusals-'))
let refusals = 0
let failures = 0
try {
  for (const logDir of logDirs) {
    const { touched, refused, worked } = await refusalsOf(join(FIXTURES, logDir), join(dir, 'root'))
    refusals += refused
    failures += touched.length
    console.log(`${logDir}: ${refused} refused, ${worked} worked, ${touched.length} touched`)
    for (const { harm, command, why, changed } of touched) {
      console.log(`  ${command} on ${harm} changed ${changed.join(', ')}\n    ${why.trim()}`)
    }
  }
} finally {
  rmSync(dir, { recursive: true, force: true })
}
console.log(
  `${HARMS.length} ways, ${logDirs.length} roots, ${refusals} refusals, ${failures} touched`,
)
if (failures > 0) process.exitCode = 1
