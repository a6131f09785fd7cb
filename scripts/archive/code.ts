/** An archive is often unpacked where it cannot store V8's code, so it comes with that of the main commands. */
import { execFileSync, spawnSync } from 'node:child_process'
import { chmodSync, mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { LAUNCHER, PROGRAMS } from './contents.ts'

/** A command keeps the code of its first run, so each line takes the usual way through its command. */
const MAIN_COMMANDS = [
  'append data --topic orders --partitions 2 lines -K :',
  'read data/orders-0',
  'dump-index data/orders-0/0',
  'dump data/orders-0',
  'verify data',
  'info data',
  'topics data',
  'segments data/orders-0',
  'epochs data/orders-0',
  'offsets data',
  'stats data',
  'export data --topic orders --output orders.ndjson',
  'import data --topic again --partitions 2 orders.ndjson',
  'truncate data/orders-0 --to-offset 1 --yes',
  'recover data --yes',
  'bench write --size 1MiB --rounds 1',
  'help read',
]

/**
 * Runs the main commands with the launcher of an unpacked archive.
 *
 * @param cwd a path for their data
 * @returns false if its Node cannot run on this machine
 */
export function storeCodeOfMainCommands(dir: string, cwd: string): boolean {
  const kafkats = join(dir, LAUNCHER)
  for (const name of PROGRAMS) chmodSync(join(dir, name), 0o755)
  // The code fits only the flags that stored it, and NODE_OPTIONS may have some.
  const options = { cwd, env: { TMPDIR: cwd }, stdio: 'pipe' } as const
  mkdirSync(cwd)
  if (spawnSync(kafkats, ['--version'], options).status !== 0) return false
  const lines = Array.from({ length: 4000 }, (_, id) => `${id}:{"id":${id}}\n`)
  writeFileSync(join(cwd, 'lines'), lines.join(''))
  for (const line of MAIN_COMMANDS) execFileSync(kafkats, line.split(' '), options)
  return true
}
