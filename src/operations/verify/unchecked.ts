import { basename } from 'node:path'
import type { FileSystem } from '../../storage/index.ts'
import type { FindingReporter } from '../../sources/finding.ts'
import {
  isReadableIfNamed,
  SkippedEntrySearch,
} from '../../sources/locate/skipped/skipped-entries.ts'
import { proposedCommandLine } from '../../sources/locate/skipped/skipped-entry-notes.ts'

/**
 * Reports a subdirectory that `verify` skips, because it is no part of the partition or log
 * directory that contains it. The finding is meant for programs. A person sees the source's note
 * about the same directory.
 */
export function reportUnchecked(fs: FileSystem, dir: string, reporter: FindingReporter): void {
  const search = new SkippedEntrySearch(fs, [])
  search.addDir(dir)
  const logs = search.found.filter(isReadableIfNamed)
  reporter.report(
    'N11-not-checked',
    { file: dir },
    `the directory ${basename(dir)} was not checked`,
    logs.length === 0 ? undefined : `${proposedCommandLine(fs, logs, 'verify')} checks its logs`,
  )
}
