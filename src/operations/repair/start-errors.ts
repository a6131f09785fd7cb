import { basename } from 'node:path'
import { CorruptCheckpointError, type KafkatsError } from '../../base/errors.ts'
import { METADATA_FOLDER } from '../../internal-topics/metadata/log.ts'
import { shellQuoted } from '../../base/text/shell-quoted.ts'
import type { PartitionError } from '../../sources/error-json.ts'
import { strayProblem } from '../../sources/start-checks/strays.ts'
import type { Source } from '../../sources/locate/source.ts'
import { startProblems } from '../verify/run.ts'
import type { OneOrList } from './each.ts'
import type { RepairResult } from './result.ts'

/** What still keeps a broker from starting on the log directories that are named as a whole, or from serving their partitions. */
export function* startErrors(
  { fs, paths, named, topic }: Source,
  results: OneOrList<RepairResult>,
): Generator<readonly [root: string, error: KafkatsError], void> {
  const roots = paths.filter((_, i) => topic === undefined && named[i]?.kind === 'data-root')
  for (const root of roots) {
    for (const { message, file, hint } of startProblems(fs, root, roots)) {
      const text = `${root} needs more than a recovery: ${message}`
      yield [root, new CorruptCheckpointError(text, { file, hint, kafkaError: undefined })]
    }
    const strays = strayProblem(fs, root)
    if (strays === undefined) continue
    const hint = `${strays.hint}${settingsHint([results].flat())}`
    yield [
      root,
      new CorruptCheckpointError(strays.message, { file: root, hint, kafkaError: undefined }),
    ]
  }
}

/** What was just cut from the metadata log still has settings of the topics. */
function settingsHint(results: readonly (RepairResult | PartitionError)[]): string {
  const metadata = results.find(({ partition }) => basename(partition) === METADATA_FOLDER)
  if (metadata === undefined || !('backup' in metadata) || metadata.backup === null) return ''
  return `. Run "kafkats restore ${shellQuoted(metadata.backup)}" first, because the removed records hold the topics' configs`
}
