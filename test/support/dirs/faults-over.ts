import type { Command } from '@oclif/core'
import { execFileSync } from 'node:child_process'
import { cpSync, readdirSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { lookingLines, lookingLogDirLines } from '../command-lines.ts'
import { dirState } from './state.ts'
import { type CommandRun, runCommand } from '../run-command.ts'

const FIXTURES = fileURLToPath(new URL('../../../fixtures', import.meta.url))
const INTACT = join(FIXTURES, 'broker-4.1.0/keyed-0')

type CommandClass = abstract new (...args: never[]) => Command

async function run([id = '', ...argv]: readonly string[]): Promise<CommandRun> {
  const { default: command } = (await import(`../../../src/commands/${id}.ts`)) as {
    readonly default: CommandClass
  }
  return runCommand(command, argv)
}

/** The directories that hold partitions. */
export function rootsIn(dir: string): string[] {
  const names = readdirSync(dir, { recursive: true, encoding: 'utf8' })
  const logs = names.filter((name) => /-\d+\/[^/]*\.(log|index|swap)$/.test(name))
  return [...new Set(logs.map((name) => dirname(dirname(join(dir, name)))))].sort()
}

/** Unpacks the directories that people reported, and returns those that hold partitions. */
export function reportedLogDirs(unpacked: string): string[] {
  const cases = join(FIXTURES, 'cases')
  cpSync(cases, unpacked, { recursive: true })
  for (const name of readdirSync(cases).filter((each) => each.endsWith('.tar.gz'))) {
    execFileSync('tar', ['-xzf', join(cases, name), '-C', unpacked])
  }
  return rootsIn(unpacked)
}

function changedNames(
  before: ReadonlyMap<string, string>,
  after: ReadonlyMap<string, string>,
): string[] {
  return [...new Set([...before.keys(), ...after.keys()])].filter(
    (name) => before.get(name) !== after.get(name),
  )
}

/**
 * Lets some commands look at a log directory, and recovers one of its partitions. Returns what may not be: see
 * `test/campaigns/neighbour-campaign.ts`.
 */
export async function faultsOver(logDir: string, random: () => number): Promise<string[]> {
  const faults: string[] = []
  const partitions = readdirSync(logDir).filter((name) => /-\d+$/.test(name))
  const partition = join(logDir, partitions[Math.floor(random() * partitions.length)] ?? '')
  const ask = async (line: readonly string[]): Promise<CommandRun> => {
    const answer = await run(line)
    const told = answer.stderr.trim().split('\n')[0] ?? ''
    const isKnown = [0, 1, 2, 3, 4].includes(answer.exitStatus)
    const isUnexpected = answer.output.includes('This is unexpected')
    if (isUnexpected || !isKnown) faults.push(`${line.join(' ')}: ${answer.exitStatus} ${told}`)
    return answer
  }
  const before = dirState(logDir)
  const lines = [...lookingLines(partition, INTACT), ...lookingLogDirLines(logDir)]
  for (const line of lines) {
    if (random() > 0.4) continue
    await ask(line)
    const changed = changedNames(before, dirState(logDir))
    if (changed.length > 0) faults.push(`${line.join(' ')} changed ${changed.join(', ')}`)
  }
  const { exitStatus: verdict } = await ask(['verify', partition])
  const plan = await ask(['recover', partition, '--dry-run'])
  if (verdict === 0 && /valid records? would go/.test(plan.stdout)) {
    faults.push(`verify ${partition} finds nothing, and recovery removes valid records`)
  }
  const writers = writingLines(partition)
  const writer = writers[Math.floor(random() * writers.length)] ?? []
  const written = await ask(writer)
  if (written.exitStatus !== 0) {
    const changed = changedNames(before, dirState(logDir))
    // `reindex` rebuilds what it can, says so, and then exits with 3 for a log that needs another repair.
    const isReported = writer[0] === 'reindex' && /no record changed, only /.test(written.stdout)
    if (changed.length > 0 && !isReported) {
      faults.push(`a refused ${writer.join(' ')} changed ${changed.join(', ')}`)
    }
  } else if (writer[0] === 'recover') {
    // An index that belonged to a segment that was split has lost its log: Kafka, too, removes it at the start after that.
    if (written.stdout.includes('it was split at offset')) await ask(writer)
    const again = await ask(['recover', partition, '--dry-run'])
    if (again.exitStatus !== 0) faults.push(`recovery leaves work: ${again.output.trim()}`)
  }
  return faults
}

/** Command lines that change a partition directory; half of them recover it and no more. */
function writingLines(dir: string): readonly (readonly string[])[] {
  const lines = [
    ['truncate', dir, '--to-offset', '3'],
    ['truncate', dir, '--before-offset', '5'],
    ['retain', dir, '--config', 'retention.ms=1000'],
    ['compact', dir, '--config', 'cleanup.policy=compact'],
    ['reindex', dir],
    ['append', dir, join(INTACT, '00000000000000000000.log'), '--input', 'batches'],
  ]
  return [...lines, ...lines.map(() => ['recover', dir])]
}
