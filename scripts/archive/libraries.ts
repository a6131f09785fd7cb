/** An archive takes only the runtimes of C and C++ from its host. Any other shared library is packed or refused. */
import { existsSync, globSync, readFileSync, realpathSync, statSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { InvalidArgumentError } from '../../src/base/errors.ts'
import { type ElfProgram, readElfProgram } from './elf.ts'
import type { Target } from './node.ts'

export const HOST_LIBRARY = /^(ld-linux|lib(c|m|dl|rt|pthread|gcc_s|stdc\+\+)\.)/
/** Node's own builds need this part of GCC, which the usual base images lack. It is the only one whose licence is here. */
export const LIBATOMIC = 'libatomic.so.1'

/** The Node that is packed, which sets the demands on a host. */
interface PackedNode {
  readonly path: string
  readonly target: Target
  readonly glibcMinor: number
}

/** Those libraries of a program or an addon that neither a host nor an archive has. */
export function missingLibraries({ libraries }: ElfProgram): string[] {
  return libraries.filter((name) => !HOST_LIBRARY.test(name) && name !== LIBATOMIC)
}

/**
 * Checks the addons below `dir` that the target can load, and returns whether one of them needs libatomic.
 *
 * @throws Error for an addon that needs a library which would be missing
 */
export function checkAddons(dir: string, target: Target): boolean {
  let needsLibatomic = false
  for (const name of globSync('**/*.node', { cwd: dir })) {
    const path = join(dir, name)
    const addon = statSync(path).isFile() ? readElfProgram(readFileSync(path)) : undefined
    if (addon?.machine !== target.machine) continue
    const missing = missingLibraries(addon).join(', ')
    if (missing !== '')
      throw new Error(`${name} needs shared libraries that other hosts may lack: ${missing}`)
    needsLibatomic ||= addon.libraries.includes(LIBATOMIC)
  }
  return needsLibatomic
}

/**
 * The path of a libatomic that loads wherever the Node does. One beside the Node comes first.
 *
 * @param systemDirs where to look next
 * @throws InvalidArgumentError if there is none
 */
export function libatomicFor(node: PackedNode, systemDirs = systemDirsOf(node.target)): string {
  const dir = dirname(realpathSync(node.path))
  const files = [dir, join(dir, '../lib'), ...systemDirs]
    .map((each) => join(each, LIBATOMIC))
    .filter((file) => existsSync(file))
  const unfit: string[] = []
  for (const file of files) {
    const reason = findUnfitness(readElfProgram(readFileSync(file)), node)
    if (reason === undefined) return realpathSync(file)
    unfit.push(`; ${file} ${reason}`)
  }
  throw new InvalidArgumentError(
    `the archive must hold a ${LIBATOMIC} for ${node.target.name}, and none was found${unfit.join('')}`,
    {
      hint: `copy it into ${dir}, from the package libatomic1 or libatomic of a Linux for ${node.target.name}`,
    },
  )
}

function findUnfitness(library: ElfProgram | undefined, node: PackedNode): string | undefined {
  if (library?.machine !== node.target.machine) return 'is not a library for that processor'
  const libc = library.libraries.find((name) => name.startsWith('libc.'))
  if (libc !== undefined && (libc === 'libc.so.6') !== (node.target.libc === 'glibc'))
    return `is not for ${node.target.libc}`
  if (library.glibcMinor > node.glibcMinor)
    return `needs glibc 2.${library.glibcMinor}, which is newer than what the Node needs`
  const missing = missingLibraries(library)
  return missing.length > 0 ? `needs ${missing.join(', ')}` : undefined
}

/** Those of Debian, of its packages for cross-compiling, of Red Hat and of Alpine, and the one that this process uses. */
function systemDirsOf({ triplet }: Target): string[] {
  const { sharedObjects } = process.report.getReport() as { sharedObjects: string[] }
  const loaded = sharedObjects.filter((path) => path.endsWith(`/${LIBATOMIC}`)).map(dirname)
  return [`/usr/lib/${triplet}`, `/usr/${triplet}/lib`, '/usr/lib64', '/usr/lib', ...loaded]
}
