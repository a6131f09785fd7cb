import { execSync } from 'node:child_process'
import { existsSync } from 'node:fs'
import { fileURLToPath } from 'node:url'

const DIR = new URL('platformatic/', import.meta.url)

/** A module of `platformatic/`, whose package is installed on first use. */
export function platformaticModule(name: string): URL {
  if (!existsSync(new URL('node_modules/.package-lock.json', DIR))) {
    execSync('npm ci --no-audit --no-fund --loglevel error', { cwd: fileURLToPath(DIR) })
  }
  return new URL(name, DIR)
}
