import { readdirSync, readFileSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, it } from 'vitest'
import { parseJsonExact } from '../../../src/render/json.ts'
import Recover from '../../../src/commands/recover.ts'
import type { RepairResult } from '../../../src/operations/repair/result.ts'
import { copyFixture, DAMAGES, RECOVERY_NOW } from '../../support/fixtures.ts'
import { runCommand } from '../../support/run-command.ts'
import { dirBytes, restored } from '../../support/dirs/repaired.ts'

function flagsFor(config: Readonly<Record<string, string>>): string[] {
  const settings = Object.entries(config).flatMap(([name, value]) => [
    '--config',
    `${name}=${value}`,
  ])
  return ['--now', RECOVERY_NOW.toString(), ...settings]
}

describe('recover leaves the files that Kafka left', () => {
  it.each(DAMAGES)('$name', async ({ before, after, config, recovered }) => {
    const dir = copyFixture(before)
    const run = await runCommand(Recover, [
      dir,
      '--no-backup',
      '--accept-loss',
      ...flagsFor(config),
    ])
    expect(recovered).toMatchObject({ ok: true })
    expect(run.stderr).toBe('')
    expect(run.exitStatus).toBe(0)
    expect(dirBytes(dir)).toEqual(dirBytes(after))
  })
})

it('a log that Kafka cannot load is refused with and without a dry run, and stays as it is', async () => {
  const logDir = copyFixture('cases/first-batch-below-its-segment')
  const dir = join(logDir, 't-0')
  const [names, bytes] = [readdirSync(dir), dirBytes(dir)]
  for (const flags of [[], ['--json']]) {
    const dry = await runCommand(Recover, [dir, '--dry-run', ...flags])
    const real = await runCommand(Recover, [dir, ...flags])
    expect([dry.exitStatus, real.exitStatus]).toEqual([3, 3])
    expect(real.output).toContain('--salvage')
    expect(dry.output).toBe(real.output)
  }
  expect([readdirSync(dir), dirBytes(dir)]).toEqual([names, bytes])
})

describe('a dry run touches nothing and foretells every file and size', () => {
  it.each(DAMAGES)('$name', async ({ before, config }) => {
    const dir = copyFixture(before)
    const flags = ['--json', '--accept-loss', ...flagsFor(config)]
    const dry = await runCommand(Recover, [dir, '--dry-run', ...flags])
    expect(dirBytes(dir)).toEqual(dirBytes(before))
    const real = await runCommand(Recover, [dir, '--no-backup', ...flags])
    const foretold = parseJsonExact(dry.stdout) as RepairResult
    const done = parseJsonExact(real.stdout) as RepairResult
    const isRepair = done.filesChanged.some((change) => change.isRoutine !== true)
    expect(dry.exitStatus).toBe(isRepair ? 3 : 0)
    expect({ ...foretold, dryRun: undefined }).toEqual({ ...done, dryRun: undefined })
    expect(sizesOf(dir)).toEqual(sizesAfter(before, dir, foretold))
  })
})

/** Sizes by name as a dry run foretells them. */
function sizesAfter(before: string, dir: string, result: RepairResult): Record<string, number> {
  const sizes = new Map(Object.entries(sizesOf(before)))
  for (const { file, sizeAfter } of result.filesChanged) {
    const name = file.slice(dir.length + 1)
    if (sizeAfter === null) sizes.delete(name)
    else sizes.set(name, sizeAfter)
  }
  return Object.fromEntries([...sizes].sort())
}

function sizesOf(dir: string): Record<string, number> {
  return Object.fromEntries(
    readdirSync(dir)
      .sort()
      .map((name) => [name, statSync(join(dir, name)).size]),
  )
}

describe('what recovery takes away can be put back', () => {
  it.each(DAMAGES)('$name', async ({ before, after, config }) => {
    const dir = copyFixture(before)
    const run = await runCommand(Recover, [dir, '--json', '--accept-loss', ...flagsFor(config)])
    const { backup } = parseJsonExact(run.stdout) as RepairResult
    const files = dirBytes(dir)
    expect(files).toEqual(dirBytes(after))
    if (backup === null) return
    expect(backup).toBe(join(dir, 'kafkats-cut-20260101T000000Z'))
    const manifest = JSON.parse(readFileSync(join(backup, 'manifest.json'), 'utf8')) as unknown
    expect(manifest).toMatchObject({ version: 1, command: 'recover', partition: dir })
    expect(restored(dir, backup)).toEqual(dirBytes(before))
  })
})
