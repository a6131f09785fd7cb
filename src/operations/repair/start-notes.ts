import { basename } from 'node:path'
import { METADATA_FOLDER } from '../../internal-topics/metadata/log.ts'
import { shellQuoted } from '../../base/text/shell-quoted.ts'
import type { PartitionError } from '../../sources/error-json.ts'
import { strayProblem } from '../../sources/start-checks/strays.ts'
import type { Source } from '../../sources/locate/source.ts'
import { startProblems } from '../verify/run.ts'
import type { OneOrList } from './each.ts'
import type { RepairResult } from './result.ts'

/** What still keeps a broker from starting on the log directories among the paths. */
export function* startNotes(
  { fs, paths, named }: Source,
  results: OneOrList<RepairResult>,
): Generator<string, void> {
  const roots = paths.filter((_, i) => named[i]?.kind === 'data-root')
  for (const root of roots) {
    for (const { message, file, hint } of startProblems(fs, root, roots)) {
      const remedy = hint === undefined ? '' : `; ${hint}`
      yield `a broker still does not start on ${root}: ${message} (${file})${remedy}`
    }
    const strays = strayProblem(fs, root)
    if (strays !== undefined) yield `${strays}${settingsHint([results].flat())}`
  }
}

/** What was just cut from the metadata log still has settings of the topics. */
function settingsHint(results: readonly (RepairResult | PartitionError)[]): string {
  const metadata = results.find(({ partition }) => basename(partition) === METADATA_FOLDER)
  if (metadata === undefined || !('backup' in metadata) || metadata.backup === null) return ''
  return `. Run "kafkats restore ${shellQuoted(metadata.backup)}" first, because the removed records hold the topics' configs`
}
