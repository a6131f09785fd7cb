import { join } from 'node:path'
import type { Steps } from '../../base/concurrency/steps.ts'
import { ifReadable } from '../../base/machine-failure.ts'
import { shellQuoted } from '../../base/text/shell-quoted.ts'
import { BatchScanner, diskFileSystem, logFileName, segmentBases } from '../../storage/index.ts'

/**
 * A note for each adopted partition that has a damaged batch. Opening a log checks only what
 * follows its recovery point, so the copy keeps earlier damage as the source has it.
 */
export function* wrongChecksumNotes(root: string, names: readonly string[]): Steps<string[]> {
  const notes: string[] = []
  for (const dir of names.map((name) => join(root, name))) {
    for (const base of segmentBases(diskFileSystem, dir)) {
      yield
      if (ifReadable(() => isIntact(join(dir, logFileName(base)))) === true) continue
      notes.push(
        `${logFileName(base)} is damaged in ${dir}, as it is in the source; "kafkats verify ${shellQuoted(dir)}" names the batches and the repair`,
      )
      break
    }
  }
  return notes
}

function isIntact(path: string): boolean {
  const file = diskFileSystem.open(path, 'read')
  const scanner = new BatchScanner(file, { read: 'buffered' })
  try {
    for (let batch = scanner.next(); batch !== undefined; batch = scanner.next())
      if (scanner.computeCrc(batch) !== batch.crc) return false
    return true
  } finally {
    scanner.close()
    file.close()
  }
}
