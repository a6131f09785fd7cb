import fs from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import { afterEach, expect, it, vi } from 'vitest'
import BenchWrite from '../../../src/commands/bench/write.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { runCommand } from '../../support/run-command.ts'

const [EXT4, TMPFS] = [0xef53, 0x01021994]
const MIB = 2 ** 20

afterEach(() => {
  vi.restoreAllMocks()
  syncBuiltinESMExports()
  vi.unstubAllEnvs()
})

/** Gives the benchmark a `TMPDIR` of its own, on a file system of this type and free space. */
function temporaryOn(type: number, freeBytes = 1024 * MIB): string {
  const dir = temporaryDir()
  for (const name of ['TMPDIR', 'TEMP']) vi.stubEnv(name, dir)
  const stats = { type, bsize: 1, bavail: freeBytes } as fs.StatsFs
  vi.spyOn(fs, 'statfsSync').mockImplementation(() => stats)
  syncBuiltinESMExports()
  return dir
}

const bench = (...flags: string[]): ReturnType<typeof runCommand> =>
  runCommand(BenchWrite, ['--size=64KiB', '--rounds=1', ...flags])

it.each(['batch', 'end', 'all'])('--fsync %s refuses a TMPDIR in memory', async (mode) => {
  const dir = temporaryOn(TMPFS)
  const { exitStatus, stderr } = await bench('--fsync', mode)
  expect(exitStatus).toBe(2)
  expect(stderr).toMatch(/would measure memory[^]*--dir/)
  expect(fs.readdirSync(dir)).toEqual([])
})

it('measures memory without fsync or if --dir names it, and says so', async () => {
  const dir = temporaryOn(TMPFS)
  for (const flags of [[], ['--fsync=batch', '--dir', dir]])
    expect((await bench(...flags)).stdout).toContain(`Directory: ${dir} (tmpfs, in memory)\n`)
})

it('names the directory and the file system in JSON', async () => {
  const directory = temporaryOn(EXT4)
  const { stdout } = await bench('--fsync=end', '--json')
  expect(JSON.parse(stdout)).toMatchObject({ directory, fileSystem: 'ext4' })
})

it('counts its reserve as needed, and a smaller size then runs', async () => {
  temporaryOn(EXT4, 2 * MIB)
  const { stderr } = await runCommand(BenchWrite, ['--size=1MiB'])
  const [, needed, free] = /(\d+) bytes are needed, (\d+) are free/.exec(stderr) ?? []
  expect(Number(needed)).toBeGreaterThan(Number(free))
  expect((await bench()).exitStatus).toBe(0)
})
