// Bundles the command line from the sources as they are, unless that was done since they changed. bin/dev.js runs it.
import { spawnSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import {
  cpSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  symlinkSync,
} from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'

/** Some earlier bundles stay, because a running broker or test may still load files from one. */
const EARLIER_BUNDLES = 4
const root = fileURLToPath(new URL('..', import.meta.url))
// Below node_modules, so that packages are found there.
const cache = join(root, 'node_modules/.cache/kafkats')

function fingerprint() {
  const sources = readdirSync(join(root, 'src'), { recursive: true }).filter((name) =>
    name.endsWith('.ts'),
  )
  const files = [
    'bin/run.js',
    'package.json',
    'package-lock.json',
    'scripts/bundle.ts',
    'scripts/bundle-chunks.ts',
    'scripts/bundle-commonjs.ts',
  ]
  const hash = createHash('sha256')
  for (const name of [...files, ...sources.sort().map((source) => join('src', source))]) {
    const text = readFileSync(join(root, name))
    hash.update(`${name}\0${text.length}\0`).update(text)
  }
  return hash.digest('hex').slice(0, 20)
}

/** Whoever is first puts the whole folder there; others take it. */
function build(folder) {
  const own = `${folder}.${process.pid}`
  mkdirSync(join(own, 'bin'), { recursive: true })
  cpSync(join(root, 'bin/run.js'), join(own, 'bin/run.js'))
  cpSync(join(root, 'package.json'), join(own, 'package.json'))
  symlinkSync(join(root, 'packages'), join(own, 'packages'), 'junction')
  const argv = ['scripts/bundle.ts', own]
  const { status } = spawnSync(process.execPath, argv, {
    cwd: root,
    stdio: ['ignore', 'ignore', 'inherit'],
  })
  if (status !== 0) {
    rmSync(own, { recursive: true })
    process.exit(1)
  }
  try {
    renameSync(own, folder)
  } catch {
    rmSync(own, { recursive: true })
  }
  removeOldBundles(folder)
}

function removeOldBundles(current) {
  const timeOf = (path) => statSync(path, { throwIfNoEntry: false })?.mtimeMs ?? 0
  const earlier = readdirSync(cache)
    .map((name) => join(cache, name))
    .filter((path) => !path.startsWith(current))
    .sort((a, b) => timeOf(b) - timeOf(a))
  for (const path of earlier.slice(EARLIER_BUNDLES)) rmSync(path, { recursive: true, force: true })
}

/** The folder that holds the bundle. */
export function devBundle() {
  const folder = join(cache, fingerprint())
  if (!existsSync(folder)) build(folder)
  return folder
}
