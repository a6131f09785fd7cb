/**
 * Gives small hostile partition directories to every command that only looks, and to the dry runs of the others, each in its own
 * process, and reports what ends in a signal or an unexpected error, takes more than 256 MB, or needs more than 20 times the
 * CPU time of the same command on an intact directory:
 *
 *   node test/campaigns/fuzz-commands.ts [directories] [seed]      100 directories unless given
 *
 * Every second directory is one of `test/support/dirs/hostile.ts`, until each has had its turn. The others are those that people
 * reported (fixtures/cases) and others of the fixtures, changed at random.
 * It exits with 1 if something was reported.
 */
import { spawnSync } from 'node:child_process'
import { cpSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { basename, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { devBundle } from '../../scripts/dev-bundle.js'
import { lookingLines } from '../support/command-lines.ts'
import { seededRandom } from '../support/fault-file-system.ts'
import { reportedLogDirs } from '../support/dirs/faults-over.ts'
import { HOSTILE, makeHostile } from '../support/dirs/hostile.ts'
import { makeNeighbour } from '../support/dirs/neighbours.ts'

const DIRS = Number(process.argv[2] ?? 100)
const SEED = Number(process.argv[3] ?? 1)
const MAX_KIB = 256 * 1024
const MAX_TIMES = 20
const TIMEOUT_MS = 120_000

const PROGRAM = join(devBundle(), 'bin/run.js')
const FIXTURES = fileURLToPath(new URL('../../fixtures', import.meta.url))
const SOURCES = [
  'crash/ledger-0',
  'broker-4.1.0/keyed-0',
  'broker-4.1.0/trimmed-0',
  'legacy/v1-gzip-0',
]
const INTACT = join(FIXTURES, 'broker-4.1.0/keyed-0')

const dir = mkdtempSync(join(tmpdir(), 'kafkats-fuzz-commands-'))
const hook = join(dir, 'usage.cjs')
const usage = join(dir, 'usage.json')
writeFileSync(
  hook,
  `process.on('exit', () => require('fs').writeFileSync(${JSON.stringify(usage)}, JSON.stringify(process.resourceUsage())))`,
)

interface Run {
  readonly cpuMs: number
  readonly maxKib: number
  /** What may not be: a signal, an unexpected error. */
  readonly fault: string | undefined
}

function run(line: readonly string[]): Run {
  rmSync(usage, { force: true })
  const { status, signal, stderr } = spawnSync(
    process.execPath,
    ['--require', hook, PROGRAM, ...line],
    { timeout: TIMEOUT_MS, maxBuffer: 1024 * 1024 * 1024, encoding: 'utf8' },
  )
  if (signal !== null) return { cpuMs: 0, maxKib: 0, fault: `ended by ${signal}` }
  const used = JSON.parse(readFileSync(usage, 'utf8')) as NodeJS.ResourceUsage
  const isExpected = status !== null && status <= 4 && !stderr.includes('This is unexpected')
  return {
    cpuMs: (used.userCPUTime + used.systemCPUTime) / 1000,
    maxKib: used.maxRSS,
    fault: isExpected ? undefined : `status ${status}: ${stderr.trim().split('\n')[0]}`,
  }
}

/** Each of {@link SOURCES} alone in a log directory. */
function otherLogDirs(): string[] {
  return SOURCES.map((source, i) => {
    const logDir = join(dir, 'others', String(i))
    cpSync(join(FIXTURES, source), join(logDir, basename(source)), { recursive: true })
    return logDir
  })
}

let reported = 0
let runs = 0
let most = { kib: 0, times: 0 }
try {
  const usual = lookingLines(INTACT, INTACT).map((line) => run(line).cpuMs)
  const random = seededRandom(SEED)
  const hostile = Object.entries(HOSTILE)
  const logDir = join(dir, 'root')
  const sources = [...reportedLogDirs(join(dir, 'cases')), ...otherLogDirs()]
  for (let i = 0; i < DIRS; i++) {
    rmSync(logDir, { recursive: true, force: true })
    const isHostile = i % 2 === 0 && i / 2 < hostile.length
    const [name, make] = (isHostile ? hostile[(SEED + i / 2) % hostile.length] : undefined) ?? []
    let what = name ?? ''
    if (make !== undefined) makeHostile(join(logDir, 'orders-0'), make())
    else {
      cpSync(sources[Math.floor(random() * sources.length)] ?? '', logDir, { recursive: true })
      what = `random ${i} (${makeNeighbour(logDir, random).join('; ')})`
    }
    const partitions = readdirSync(logDir).filter((each) => /-\d+$/.test(each))
    const dir = join(logDir, partitions[Math.floor(random() * partitions.length)] ?? '')
    for (const [at, line] of lookingLines(dir, INTACT).entries()) {
      const { cpuMs, maxKib, fault } = run(line)
      runs++
      const times = cpuMs / (usual[at] ?? 1)
      most = { kib: Math.max(most.kib, maxKib), times: Math.max(most.times, times) }
      const why = [
        ...(fault === undefined ? [] : [fault]),
        ...(maxKib > MAX_KIB ? [`${Math.round(maxKib / 1024)} MB`] : []),
        ...(times > MAX_TIMES ? [`${times.toFixed(1)} times the usual CPU time`] : []),
      ]
      if (why.length === 0) continue
      reported++
      console.log(`${what}: kafkats ${line.join(' ')}: ${why.join(', ')}`)
    }
  }
} finally {
  rmSync(dir, { recursive: true, force: true })
}
console.log(
  `seed ${SEED}: ${DIRS} directories, ${runs} runs, ${reported} reported; at most ${Math.round(most.kib / 1024)} MB and ${most.times.toFixed(1)} times the usual CPU time`,
)
if (reported > 0) process.exitCode = 1
