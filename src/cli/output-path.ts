import { findDescriptor } from '../formats/output/direct-output.ts'
import { OutputPath } from '../formats/output/output-path.ts'
import { Inputs } from '../sources/locate/destinations/inputs.ts'
import type { OpenedSource } from '../sources/mount/open-source.ts'
import { STDOUT_NAME } from './output.ts'
import { STDOUT } from './terminal.ts'

/**
 * Resolves the output file that a flag such as `--output` names. The `OutputPath`
 * (formats/output/output-path.ts) refuses a file that the command also reads.
 *
 * Returns undefined if the output is stdout, whether the flag is absent, is `-` or is a path such
 * as /dev/stdout. The caller must then print no summary after the data.
 * @param otherInputs the files that the command reads besides its source, such as schemas
 */
export function outputPathOf(
  name: string | undefined,
  source: OpenedSource,
  otherInputs: readonly string[] = [],
): OutputPath | undefined {
  if (name === undefined || name === STDOUT_NAME) return undefined
  const output = new OutputPath(name, new Inputs([...source.inputPaths, ...otherInputs]), source)
  return findDescriptor(name) === STDOUT ? undefined : output
}
