import { basename } from 'node:path'
import { ifReadable } from '../../base/machine-failure.ts'
import type { FileSystem } from '../../storage/index.ts'
import { shellQuoted } from '../../base/text/shell-quoted.ts'
import type { FindingReporter } from '../../sources/finding.ts'
import { logsAtOrBelow } from '../../sources/locate/below.ts'

/** Names a directory that lies in a checked one and is no part of it, because the verdict says nothing about what it holds. */
export function reportUnchecked(fs: FileSystem, dir: string, reporter: FindingReporter): void {
  const logs = ifReadable(() => logsAtOrBelow(fs, dir)) ?? []
  reporter.report(
    'N11-not-checked',
    { file: dir },
    `the directory ${basename(dir)} was not checked`,
    logs.length === 0
      ? undefined
      : `"kafkats verify ${logs.map(shellQuoted).join(' ')}" checks its logs`,
  )
}
