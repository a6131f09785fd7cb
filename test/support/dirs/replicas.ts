import { cpSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { METADATA_DIR_NAME } from '../../../src/kafka/internal-topics/metadata/metadata-log.ts'

/** Changes the `meta.properties` of a log directory. Null removes a property. */
export function setMeta(logDir: string, changes: Record<string, string | number | null>): void {
  const path = join(logDir, 'meta.properties')
  const kept = readFileSync(path, 'utf8')
    .split('\n')
    .filter((line) => !(line.replace(/=.*/, '') in changes))
  const added = Object.entries(changes).filter(([, value]) => value !== null)
  writeFileSync(path, [...kept, ...added.map((pair) => pair.join('=')), ''].join('\n'))
}

/** Copies the log directory of node 1 as that of a broker of the same cluster. Only node 1 keeps the metadata log. */
export function copyAsBroker(from: string, to: string, id: number): string {
  cpSync(from, to, { recursive: true })
  if (id === 1) return to
  rmSync(join(to, METADATA_DIR_NAME), { recursive: true, force: true })
  setMeta(to, { 'node.id': id, 'directory.id': `${id}`.padEnd(22, 'A') })
  return to
}
