import type { Finding } from '../../src/sources/finding.ts'
import { verifyPaths, type VerifyTotals } from '../../src/operations/verify/run.ts'
import { diskFileSystem } from '../../src/storage/files/disk.ts'
import type { FileSystem } from '../../src/storage/files/file-system.ts'

/** Runs `verify` to its end. */
export function verified(
  paths: readonly string[],
  options: {
    readonly deep?: boolean
    readonly load?: boolean
    readonly fileSystem?: FileSystem
  } = {},
): { readonly findings: readonly Finding[]; readonly totals: VerifyTotals } {
  const findings: Finding[] = []
  const walk = verifyPaths(paths, {
    fileSystem: options.fileSystem ?? diskFileSystem,
    deep: options.deep ?? false,
    load: options.load,
    onFinding: (finding) => findings.push(finding),
  })
  for (let step = walk.next(); ; step = walk.next()) {
    if (step.done === true) return { findings, totals: step.value }
  }
}
