import { findDescriptor } from '../formats/output/direct-output.ts'
import { OutputPath } from '../formats/output/output-path.ts'
import { Inputs } from '../sources/locate/inputs.ts'
import type { OpenedSource } from '../sources/mount/open-source.ts'
import { STDOUT_NAME } from './output.ts'
import { STDOUT } from './terminal.ts'

/** The output that a flag names. It is undefined for stdout by any name, where no summary may follow the data. */
export function outputPathOf(
  name: string | undefined,
  source: OpenedSource,
  otherInputs: readonly string[] = [],
): OutputPath | undefined {
  if (name === undefined || name === STDOUT_NAME) return undefined
  const output = new OutputPath(name, new Inputs([...source.inputPaths, ...otherInputs]), source)
  return findDescriptor(name) === STDOUT ? undefined : output
}
