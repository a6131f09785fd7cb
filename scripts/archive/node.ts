import { existsSync, readFileSync, realpathSync, statSync } from 'node:fs'
import { dirname, join } from 'node:path'
import manifest from '../../package.json' with { type: 'json' }
import { InvalidArgumentError } from '../../src/base/errors.ts'
import { readElfProgram } from './elf.ts'
import { LIBATOMIC, libatomicFor, missingLibraries } from './libraries.ts'

/** `cpu` and `libc` are npm's words; `machine` and `loader` are those of a program's ELF headers; `triplet` is GCC's. */
export const TARGETS = [
  {
    name: 'linux-x64',
    cpu: 'x64',
    libc: 'glibc',
    machine: 62,
    loader: '/lib64/ld-linux-x86-64.so.2',
    triplet: 'x86_64-linux-gnu',
  },
  {
    name: 'linux-arm64',
    cpu: 'arm64',
    libc: 'glibc',
    machine: 183,
    loader: '/lib/ld-linux-aarch64.so.1',
    triplet: 'aarch64-linux-gnu',
  },
  {
    name: 'linux-x64-musl',
    cpu: 'x64',
    libc: 'musl',
    machine: 62,
    loader: '/lib/ld-musl-x86_64.so.1',
    triplet: 'x86_64-linux-musl',
  },
  {
    name: 'linux-arm64-musl',
    cpu: 'arm64',
    libc: 'musl',
    machine: 183,
    loader: '/lib/ld-musl-aarch64.so.1',
    triplet: 'aarch64-linux-musl',
  },
] as const
export type Target = (typeof TARGETS)[number]

/** A Node that runs kafkats on another host. */
export interface PortableNode {
  readonly path: string
  readonly version: string
  readonly target: Target
  readonly licencePath: string
  readonly glibcMinor: number
  /** It is undefined if the Node does not need that library. */
  readonly libatomicPath: string | undefined
}

/** Where downloads, images and system packages keep Node's licence, from the directory of the program. */
const LICENCES = [
  'LICENSE',
  '../LICENSE',
  '../share/doc/nodejs/LICENSE',
  '../share/doc/nodejs/copyright',
  '../share/doc/node/LICENSE',
  '../share/licenses/nodejs/LICENSE',
]
/** Node's inspector reports this text, followed by the version. */
const VERSION_PREFIX = 'node.js/v'
const DOWNLOAD_HINT = 'unpack a Linux build from nodejs.org, and name its bin/node with --node'

/**
 * Reads the program and does not run it, since it may be for another processor.
 *
 * @throws InvalidArgumentError if an archive with it would not work, or not on the target `wanted`
 */
export function portableNode(path: string, wanted?: string): PortableNode {
  const refusal = (cause: string, hint = DOWNLOAD_HINT): Error =>
    new InvalidArgumentError(`${path} ${cause}`, { hint })
  if (!existsSync(path)) throw refusal('does not exist')
  if (!statSync(path).isFile()) throw refusal('is not a file')
  const bytes = readFileSync(path)
  const program = readElfProgram(bytes)
  if (program === undefined || !TARGETS.some(({ machine }) => machine === program.machine))
    throw refusal('is not a complete program for Linux on x64 or arm64')
  if (program.loader === undefined)
    throw refusal('is linked statically, so it cannot load the codecs')
  const target = TARGETS.find(({ loader }) => loader === program.loader)
  if (target === undefined)
    throw refusal(`needs the loader ${program.loader}, which other hosts lack`)
  if (wanted !== undefined && wanted !== target.name)
    throw refusal(`is for ${target.name}, not ${wanted}`, `name a Node for ${wanted} with --node`)
  const shared = missingLibraries(program)
  if (shared.length > 0)
    throw refusal(`needs shared libraries that other hosts may lack: ${shared.join(', ')}`)

  const version = findVersion(bytes)
  if (version === undefined) throw refusal('does not name a version of Node')
  const oldest = manifest.engines.node.replace('>=', '')
  if (version.localeCompare(oldest, 'en', { numeric: true }) < 0)
    throw refusal(`is Node ${version}, and kafkats needs ${oldest} or newer`)

  const licencePath = licenceOf(path)
  const node = { path, version, target, licencePath, glibcMinor: program.glibcMinor }
  const libatomicPath = program.libraries.includes(LIBATOMIC) ? libatomicFor(node) : undefined
  return { ...node, libatomicPath }
}

/**
 * The path of the licence that an archive with this Node must hold. The Node's own file comes first, because it lists the
 * libraries of that very release. An image that copies only the binary has none, so this directory keeps that of Node 26.15.1.
 */
function licenceOf(nodePath: string): string {
  const dir = dirname(realpathSync(nodePath))
  const own = LICENCES.map((name) => join(dir, name)).find(
    (file) => existsSync(file) && readFileSync(file, 'utf8').includes('Node.js is licensed'),
  )
  return own ?? join(import.meta.dirname, 'LICENSE-node.txt')
}

function findVersion(program: Buffer): string | undefined {
  const at = program.indexOf(VERSION_PREFIX)
  if (at === -1) return undefined
  return /\d+\.\d+\.\d+/.exec(program.toString('latin1', at, program.indexOf(0, at)))?.[0]
}
