/**
 * The directory in an archive:
 *
 *   bin/kafkats    the launcher
 *   libexec/node   not in bin, so that it hides no other Node when bin is on the PATH
 *   lib/kafkats    the package, with its dependencies in the versions of the lock file
 *   lib/shared     libatomic, if the Node or an addon needs it
 *   LICENSE, licenses/
 */
import { spawnSync } from 'node:child_process'
import * as fs from 'node:fs'
import { dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { extractSync } from 'tar'
import { licenceTexts, NOTICES } from '../licences.ts'
import { checkAddons, LIBATOMIC, libatomicFor } from './libraries.ts'
import type { PortableNode, Target } from './node.ts'

const ROOT = fileURLToPath(new URL('../..', import.meta.url))
const LOCK = 'package-lock.json'
export const LAUNCHER = 'bin/kafkats'
const NODE = 'libexec/node'
const PACKAGE = 'lib/kafkats'
export const PROGRAMS = [LAUNCHER, NODE]

interface LockedPackage {
  readonly dev?: boolean
  readonly optional?: boolean
  readonly os?: readonly string[]
  readonly cpu?: readonly string[]
  readonly libc?: readonly string[]
}

/** Builds and packs this clone into `dir`, and returns the path of the tarball. */
export function packClone(dir: string): string {
  const printed = npm(ROOT, 'pack', '--ignore-scripts=false', '--pack-destination', dir)
  return join(dir, printed.trim().split('\n').at(-1) ?? '')
}

export function writeContents(
  dir: string,
  { tarball, node }: { tarball: string; node: PortableNode },
): void {
  const own = join(dir, PACKAGE)
  fs.mkdirSync(own, { recursive: true })
  extractSync({ file: tarball, cwd: own, strip: 1 })
  const notices = join(own, 'dist/bundle', NOTICES)
  if (!fs.existsSync(notices)) throw new Error(`${tarball} is not a built package of kafkats`)
  fs.copyFileSync(join(ROOT, LOCK), join(own, LOCK))
  const { cpu, libc } = node.target
  npm(
    own,
    'ci',
    '--omit=dev',
    '--include=optional',
    '--os=linux',
    `--cpu=${cpu}`,
    `--libc=${libc}`,
    '--ignore-scripts',
    '--no-bin-links',
    '--prefer-offline',
    '--no-audit',
    '--no-fund',
  )
  // Scanners would report the development packages that the lock file names.
  fs.rmSync(join(own, LOCK))
  const dependencies = installedDependencies(own, node.target)
  const libatomic = checkAddons(own, node.target) ? libatomicFor(node) : node.libatomicPath

  for (const [name, source] of Object.entries({
    [LAUNCHER]: join(ROOT, 'scripts/archive/launcher.sh'),
    [NODE]: node.path,
    LICENSE: join(own, 'LICENSE'),
    'licenses/LICENSE-node.txt': node.licencePath,
    ...(libatomic !== undefined && {
      [`lib/shared/${LIBATOMIC}`]: libatomic,
      'licenses/LICENSE-libatomic.txt': join(ROOT, 'scripts/archive/LICENSE-libatomic.txt'),
    }),
  })) {
    fs.mkdirSync(dirname(join(dir, name)), { recursive: true })
    fs.copyFileSync(source, join(dir, name))
  }
  fs.writeFileSync(
    join(dir, 'licenses', NOTICES),
    `In lib/kafkats, node_modules holds the packages below.\n\n${licenceTexts(dependencies)}\n${fs.readFileSync(notices, 'utf8')}`,
  )
}

/**
 * The directories of the packages that the target needs. Throws if one is missing: the binaries of the codecs are optional
 * packages, so npm succeeds even if it cannot download them.
 */
export function installedDependencies(dir: string, target: Target): string[] {
  const { packages } = JSON.parse(fs.readFileSync(join(ROOT, LOCK), 'utf8')) as {
    packages: Record<string, LockedPackage>
  }
  const isNeeded = ({
    dev,
    optional,
    os = [],
    cpu = [],
    libc = [target.libc],
  }: LockedPackage): boolean =>
    dev !== true &&
    (optional !== true ||
      (os.includes('linux') && cpu.includes(target.cpu) && libc.includes(target.libc)))
  const paths = Object.entries(packages)
    .filter(([path, locked]) => path !== '' && isNeeded(locked))
    .map(([path]) => path)
  const missing = paths.filter((path) => !fs.existsSync(join(dir, path, 'package.json')))
  if (missing.length > 0) throw new Error(`npm did not install ${missing.join(', ')}`)
  return paths.map((path) => join(dir, path))
}

/** Starts the npm that runs this script, because on Windows `npm` is a batch file. */
function npm(dir: string, command: string, ...flags: string[]): string {
  const script = process.env['npm_execpath']
  if (script === undefined) throw new Error('start this script with "npm run archive"')
  const argv = [script, command, ...flags, '--prefix', dir, '--loglevel=error']
  const { error, status, signal, stdout, stderr } = spawnSync(process.execPath, argv, {
    cwd: dir,
    encoding: 'utf8',
  })
  if (error !== undefined) throw error
  if (status !== 0)
    throw new Error(
      `npm ${command} ended with ${signal ?? `status ${status}`}\n${stdout}${stderr}`.trim(),
    )
  return stdout
}
