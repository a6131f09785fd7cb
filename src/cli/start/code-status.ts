import { accessSync, constants, readdirSync } from 'node:fs'
import { basename } from 'node:path'
import { IS_BUNDLED, packagedFile } from '../../base/platform/packaged-files.ts'
import type { CodeStatus } from '../../render/version.ts'
import { BundleLoader } from './bundle-loader.ts'
import { CODE_SUFFIX, ownsBundle, readStoredCode } from './stored-code.ts'

/** Tries the stored code of every command as its start would. */
export function findCodeStatus(): CodeStatus {
  // The sources and a run with DEBUG go through Node's own loader.
  if (!IS_BUNDLED || process.env['DEBUG']) return { commands: [], canStore: false }
  const bundle = packagedFile('dist/bundle')
  const files = readdirSync(bundle).filter((name) => name.endsWith(CODE_SUFFIX))
  const commands = files.map((name) => basename(name, CODE_SUFFIX)).sort()
  return {
    commands: commands.filter((command) => fits(bundle, command)),
    canStore: ownsBundle(bundle) && succeeds(() => accessSync(bundle, constants.W_OK)),
  }
}

function fits(bundle: string, command: string): boolean {
  const stored = readStoredCode(bundle, command)
  const loader = new BundleLoader(bundle, stored)
  return stored.size > 0 && succeeds(() => stored.keys().every((name) => loader.fits(name)))
}

function succeeds(work: () => boolean | void): boolean {
  try {
    return work() !== false
  } catch {
    return false
  }
}
