/**
 * The CPU time of whole programs that use the library once, beside one that puts a record into LMDB. The programs take turns, so
 * other work on the machine affects them alike.
 *
 *   node benchmarks/peers/starts.ts [--rounds N] [BUILD …]
 *
 * A build is a clone after `npm run build`, and by default this one.
 */
import { execFileSync } from 'node:child_process'
import { existsSync, mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { fileURLToPath } from 'node:url'
import { parseArgs } from 'node:util'
import { PEER_PACKAGES } from './embedded.ts'
import { median } from './statistics.ts'

const ROOT = fileURLToPath(new URL('../..', import.meta.url))
const PARTITION = join(ROOT, 'fixtures/broker-4.1.0/orders-none-0')

const LMDB = `
  import { open } from 'lmdb'
  const db = open({ path: 'events', overlappingSync: false })
  await db.put('ada', 'paid')
  for (const { key, value } of db.getRange()) console.log(key, value)
  await db.close()`

const PROGRAMS = {
  openLog: `
    import { openLog } from 'kafkats'
    const log = await openLog('events-0')
    await log.append({ key: 'ada', value: 'paid' })
    for await (const { offset, value } of log.read()) console.log(offset, String(value))
    await log.close()`,
  verify: `
    import { verify } from 'kafkats/operations'
    console.log((await verify(${JSON.stringify(PARTITION)})).ok)`,
  startBroker: `
    import { startBroker } from 'kafkats/server'
    const broker = await startBroker()
    console.log(broker.bootstrapServers)
    await broker.close()`,
}

const PRINT_CPU_MS = `
  process.on('exit', () => {
    const { user, system } = process.cpuUsage()
    console.log((user + system) / 1000)
  })`

interface Program {
  readonly title: string
  readonly file: string
  readonly cpuMs: number[]
}

function program(title: string, file: string, text: string): Program {
  writeFileSync(file, text + PRINT_CPU_MS)
  return { title, file, cpuMs: [] }
}

function programsOf(build: string, project: string): Program[] {
  if (!existsSync(join(build, 'dist')))
    throw new Error(`${build} has no dist: run "npm run build" there first`)
  mkdirSync(join(project, 'node_modules'))
  symlinkSync(resolve(build), join(project, 'node_modules/kafkats'), 'junction')
  return Object.entries(PROGRAMS).map(([name, text]) =>
    program(build === ROOT ? name : `${name} of ${build}`, join(project, `${name}.mjs`), text),
  )
}

const { values, positionals } = parseArgs({
  options: { rounds: { type: 'string', default: '15' } },
  allowPositionals: true,
})
if (!/^[1-9]\d*$/.test(values.rounds)) throw new Error('--rounds must be a positive whole number')
const work = mkdtempSync(join(tmpdir(), 'kafkats-starts-'))
const newDir = (): string => mkdtempSync(join(work, 'folder-'))
try {
  const builds = positionals.length > 0 ? positionals : [ROOT]
  const peer = program('LMDB', join(work, 'lmdb.mjs'), LMDB)
  const programs = [peer, ...builds.flatMap((build) => programsOf(build, newDir()))]
  execFileSync('npm', [
    'install',
    '--prefix',
    work,
    '--no-audit',
    '--loglevel=error',
    ...PEER_PACKAGES,
  ])
  // Round 0 fills the page cache.
  for (let round = 0; round <= Number(values.rounds); round++) {
    for (const { file, cpuMs } of programs) {
      // A variable such as NODE_EXTRA_CA_CERTS would add the same time to every program.
      const output = execFileSync(process.execPath, [file], {
        cwd: newDir(),
        env: {},
        encoding: 'utf8',
      })
      if (round > 0) cpuMs.push(Number(output.trimEnd().split('\n').at(-1)))
    }
  }
  console.log('| a program with | CPU time | times as long as with LMDB |\n| --- | --: | --: |')
  for (const { title, cpuMs } of programs) {
    const ratio = median(cpuMs) / median(peer.cpuMs)
    console.log(`| ${title} | ${median(cpuMs).toFixed(0)} ms | ${ratio.toFixed(1)} |`)
  }
} finally {
  rmSync(work, { recursive: true })
}
