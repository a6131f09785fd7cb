import type { TestProject } from 'vitest/node'
import { devBundle } from '../../scripts/dev-bundle.js'

/** A run of up to so many files leaves the bundling to those that import `run-bin.ts`. */
const FEW_FILES = 20

/** Bundles the command line before a long run, so that Vitest's workers do not each do it. */
export function setup(project: TestProject): void {
  if (project.vitest.state.getPaths().length > FEW_FILES)
    process.env['KAFKATS_DEV_BUNDLE'] = devBundle()
  project.onTestsRerun(() => void delete process.env['KAFKATS_DEV_BUNDLE'])
}
