/**
 * Checks, after the `recover` command has repaired the partitions of a log directory, whether a
 * broker could start on it.
 */
import { basename } from 'node:path'
import { CorruptCheckpointError, type KafkatsError } from '../../base/errors.ts'
import { METADATA_DIR_NAME } from '../../kafka/internal-topics/metadata/metadata-log.ts'
import { shellQuoted } from '../../base/text/shell-quoted.ts'
import type { PartitionError } from '../../sources/error-json.ts'
import { strayProblem } from '../../sources/start-checks/strays.ts'
import type { Source } from '../../sources/locate/source.ts'
import { startProblems } from '../verify/run.ts'
import type { OneOrList } from '../repair/each-partition.ts'
import type { RepairResult } from '../repair/result.ts'

/**
 * Yields the problems that still keep a broker from starting on a log directory, or from serving
 * its partitions. Only the log directories that the user named as a whole are checked.
 */
export function* startErrors(
  { fs, paths, named, topic }: Source,
  results: OneOrList<RepairResult>,
): Generator<readonly [logDir: string, error: KafkatsError], void> {
  const logDirs = paths.filter((_, i) => topic === undefined && named[i]?.kind === 'data-root')
  for (const logDir of logDirs) {
    for (const { message, file, hint } of startProblems(fs, logDir, logDirs)) {
      const text = `${logDir} needs more than a recovery: ${message}`
      yield [logDir, new CorruptCheckpointError(text, { file, hint, kafkaError: undefined })]
    }
    const strays = strayProblem(fs, logDir)
    if (strays === undefined) continue
    const hint = `${strays.hint}${settingsHint([results].flat())}`
    yield [
      logDir,
      new CorruptCheckpointError(strays.message, { file: logDir, hint, kafkaError: undefined }),
    ]
  }
}

/**
 * Returns the advice to restore the backup of the metadata log, if the recovery has just truncated
 * it. The removed records still hold the configs of the topics.
 */
function settingsHint(results: readonly (RepairResult | PartitionError)[]): string {
  const metadata = results.find(({ partition }) => basename(partition) === METADATA_DIR_NAME)
  if (metadata === undefined || !('backup' in metadata) || metadata.backup === null) return ''
  return `. Run "kafkats restore ${shellQuoted(metadata.backup)}" first, because the removed records hold the topics' configs`
}
