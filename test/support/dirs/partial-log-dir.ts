import { cpSync, readdirSync } from 'node:fs'
import { join } from 'node:path'
import {
  diskFileSystem,
  readOffsetCheckpoint,
  writeOffsetCheckpoint,
} from '../../../src/storage/index.ts'
import { FIXTURES } from '../fixtures.ts'
import { temporaryDir } from './temporary.ts'

const ROOT = join(FIXTURES, 'broker-4.1.0')

/**
 * Copies the log directory `broker-4.1.0` with its metadata log and only the named partitions, and
 * returns the copy. The whole directory has 400 files, which take long to copy and to verify.
 */
export function partOfLogDir(...partitions: readonly string[]): string {
  const logDir = join(temporaryDir(), 'broker-4.1.0')
  const kept = new Set(['__cluster_metadata-0', ...partitions])
  for (const entry of readdirSync(ROOT, { withFileTypes: true })) {
    const [from, to] = [join(ROOT, entry.name), join(logDir, entry.name)]
    if (entry.isDirectory() && !kept.has(entry.name)) continue
    cpSync(from, to, { recursive: true, preserveTimestamps: true })
    if (!entry.name.endsWith('-offset-checkpoint')) continue
    // The lines of the other partitions would prove that they are lost.
    const lines = [...readOffsetCheckpoint(diskFileSystem, to)].filter(([name]) => kept.has(name))
    writeOffsetCheckpoint(diskFileSystem, to, new Map(lines))
  }
  return logDir
}
