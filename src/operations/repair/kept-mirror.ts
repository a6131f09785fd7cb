import { basename, dirname } from 'node:path'
import { keepsDeleted } from '../../internal-topics/placement/mirror-state.ts'
import { type FileSystem, parsePartitionFolder } from '../../storage/index.ts'
import type { RepairFinding, RepairTarget } from './result.ts'

/** A mirror has the configs of its cluster, and applying them removes just what the mirror is there to keep. */
export function keptMirrorFindings(fs: FileSystem, { dir, shown }: RepairTarget): RepairFinding[] {
  if (!keepsDeleted(fs, dirname(dir), parsePartitionFolder(basename(dir))?.topic)) return []
  const message =
    'this mirror keeps what its cluster has deleted, so it may have the only copy of the records that this command removes'
  return [{ file: shown, message }]
}
